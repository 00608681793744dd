/* The writers that leave files unfinished (STORE_UNFINISHED). It is a part of store.h.
 *
 * The caller decides what the rows say, and the store only keeps them. They are not hashed, and no
 * command depends on them. They change in the transaction of the entries that they are about, so
 * they fit the position after a crash, and in each copy of the database. */
#ifndef QFS_STORE_WRITING_H
#define QFS_STORE_WRITING_H

#include <stdint.h>

struct store;

enum { STORE_WRITING_LEVEL = 9 };

struct store_writing {    /* what one writer has done to a file */
    uint64_t ino;         /* with `first`, it names the row */
    uint64_t session;     /* of its last commit */
    int64_t first;        /* the revision of its first commit */
    int64_t content;      /* from this revision on, the file is as the writer has left it */
    int64_t last;         /* the revision of the file's last event */
    int64_t done;         /* the newest revision when the writer was done; 0: it goes on */
    int64_t began_ns;     /* by clock_boottime_ns, and never 0. The table has the store's time */
    uint32_t origin_kind; /* what the file was before: replica/common/origin.h */
    uint64_t origin_size;
};

/* False below STORE_WRITING_LEVEL. Then there are no rows, and none may be put or removed. */
bool store_keeps_writing(const struct store *s);
/* These two are for the sink's `committing`. */
int store_writing_put(struct store *s, const struct store_writing *w);
int store_writing_remove(struct store *s, const struct store_writing *w);

/* Calls back for each row by ascending `done`, until the callback returns an error.
 * QE_CORRUPT: store_damage tells. */
typedef int (*store_writing_cb)(void *data, const struct store_writing *w);
int store_writings(struct store *s, store_writing_cb cb, void *data);

#endif
