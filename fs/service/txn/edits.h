/* What was written through an open file and is not committed yet: truncations, writes and appends,
 * in order.
 *
 * The list is kept short. Writes that touch or overlap become one; a truncation to 0 drops all that
 * came before; of several truncations in a row at most two are left. There may be EDITS_MAX edits,
 * far fewer than the store takes in one command. */
#ifndef QFS_FS_EDITS_H
#define QFS_FS_EDITS_H

#include <stddef.h>
#include <stdint.h>

#include "store/base/buf.h"
#include "store/store.h"

struct edit {
    enum store_edit_kind kind;
    uint64_t off;     /* TRUNCATE: the new size; WRITE: where */
    struct buf bytes; /* WRITE, APPEND */
};

enum { EDITS_MAX = 1 << 16 };

struct edits { /* {0} is empty */
    struct edit *list;
    size_t n, cap;
    size_t bytes; /* of all edits */
    size_t run;       /* the writes at the end of the list begin here; none of them touches another */
    uint64_t run_end; /* the end of the one that ends last: a write that begins behind it touches none */
};
/* Memory that they take, about. */
static inline size_t edits_cost(const struct edits *e) { return e->bytes + e->n * 2 * sizeof *e->list; }

/* 0 or QE_NOMEM, also when there are too many edits. */
int edits_truncate(struct edits *e, uint64_t size); /* after an error unchanged */
int edits_write(struct edits *e, uint64_t off, const void *data, size_t len);
int edits_append(struct edits *e, const void *data, size_t len);
/* Makes one write of them. They have to be a whole content, and not empty. QE_NOMEM: unchanged. */
int edits_fold(struct edits *e);
/* Whether they make a new content, whatever was in the file before. */
bool edits_are_whole(const struct edits *e);
/* The size of a content of `size` bytes after them. */
int64_t edits_size(const struct edits *e, int64_t size);
/* Turns appends into writes, for a content of `size` bytes. Applying the edits twice is then the
 * same as applying them once. No edit may be added afterwards. */
void edits_place(struct edits *e, int64_t size);
void edits_fini(struct edits *e);
/* Applies them to `content`, which is undefined after QE_NOMEM. */
int edits_apply(const struct edits *e, struct buf *content);
/* As the store wants them; their bytes are borrowed from `e`. `out` has room for e->n. */
void edits_export(const struct edits *e, struct store_edit *out);

#endif
