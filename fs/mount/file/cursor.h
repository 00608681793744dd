/* What an open file reads: one version of the file, with the open file's own edits on top.
 *
 * The result is made when it is needed (`view`). As long as the open file that has made a file is
 * open, readers of its session are shown its edits, too (`peeks`). So are the descendants of any
 * other writer, if they open the file after its first write.
 *
 * An open file without edits is "clean". It moves to a newer version
 *   - after its own commit,
 *   - when its program is told that version's attributes (asker.h), unless the next read shows that
 *     the program needs an earlier version (pinned.h),
 *   - when it is read from the start again, and at the end of the file.
 * One with edits moves at each use, and so does every open file under a lock:
 * commit/locked_content.h.
 *
 * Only cursor.c changes a cursor. Functions that return an int give 0 or QE_*. FUSE loop only. */
#ifndef QFS_FS_CURSOR_H
#define QFS_FS_CURSOR_H

#include "fs/mount/file/pinned.h"

struct handle;
struct note;

struct cursor {
    struct content *base; /* a reference; NULL: the file cannot be read, or had no version yet */
    int64_t size;         /* of that version; the quota counts growth from there */
    struct buf view;      /* has_view: `base` with the edits applied */
    size_t view_counted;  /* what content_count knows of it */
    bool has_view;
    int64_t writer_ns; /* peeks: opened_ns of the writer; 0: that has made the file */
    bool peeks;        /* it is shown the edits of another open file */
    bool base_old;     /* the next read begins with the newest version */
    bool follows;      /* every read does, since its script has written by another open file */
    bool has_last;     /* the file is deleted, and the store has nothing newer for it */

    bool began;        /* the start of this version was read */
    bool in_middle;    /* the last read ended before the end of the file */
    bool at_end;       /* the last read found nothing */
    bool was_read;     /* in any version */
    bool rereads;      /* it was read from the start more than once */
    int64_t chosen_ns; /* when a stat chose the version of the next read; or 0 */

    struct content *offer; /* a reference, or NULL: cursor_offer */
    pid_t offered_to;
    struct pinned pinned;
    struct content *paged; /* a reference; what a mapping was given last, or NULL */
};

/* ---- Versions ---- */

/* Loads the newest version: its size, and the content if the open file can read. */
int cursor_load(struct handle *h);
/* Goes on as the note of the last daemon says. QE_STALE: that version is gone. */
int cursor_revive(struct handle *h, const struct note *n);
void cursor_fini(struct handle *h);

int cursor_catch_up(struct handle *h); /* moves to the newest version; edits stay on top */
int64_t cursor_newest_size(const struct handle *h); /* what it would show after cursor_catch_up */
/* The size of the newest version with all edits on top. */
int64_t cursor_edited_size(const struct handle *h);
void cursor_outdate(struct handle *h); /* the next read begins with the newest version */
void cursor_follow(struct handle *h);  /* every read does from now on */
/* Whether it is clean and shows an older content than that of `attr`. */
bool cursor_is_behind(const struct handle *h, const struct store_attr *attr);

/* ---- A stat chooses the version of the next read ---- */

/* The next read of a clean reader is of the version `c`. The caller keeps its reference. */
void cursor_choose(struct handle *h, struct content *c);
/* The same for the last version of a deleted file. After a failure it goes on with what it has. */
void cursor_choose_last(struct handle *h);
/* Its process was told the size of `c`, but probably for another open file. */
void cursor_pin_size(struct handle *h, struct content *c);
/* Has to be called before each read(2). The choice lasts only for a moment. Later, only a read of
 * just the size that stat returned still gets that version. */
void cursor_end_choice(struct handle *h, size_t size);
/* As cursor_choose, if the next read goes by that size: it is by the thread `tid`, or asks for just
 * so much. A read that asks for just the size of what is shown now declines the offer. */
void cursor_offer(struct handle *h, pid_t tid, struct content *c);
/* Offers the newest version with the edits of `writer`. */
int cursor_offer_edits(struct handle *h, pid_t tid, const struct handle *writer);
void cursor_take_offer(struct handle *h, pid_t tid, size_t size);  /* before each read(2) */
void cursor_take_pinned(struct handle *h, size_t size, off_t off); /* after that */

/* ---- Reading ---- */

/* For a new reader, after cursor_load: it is shown the edits of handle_overwriter or handle_maker.
 */
int cursor_peek(struct handle *h, pid_t tid);
/* `data` is borrowed until the next call. */
int cursor_read(struct handle *h, size_t size, off_t off, const void **data, size_t *len);
/* Its two halves, for a request that may yet be refused, or use only a part of the bytes. */
int cursor_get(struct handle *h, size_t size, off_t off, const void **data, size_t *len);
void cursor_note_read(struct handle *h, off_t off, size_t len);
/* As cursor_get, for the page of a splice. That may begin before the call's offset, so the start of
 * the file is no new beginning. `is_repeated`: the caller has not taken the page that it got last.
 */
int cursor_get_spliced(struct handle *h, size_t size, off_t off, bool is_repeated,
                       const void **data, size_t *len);
/* As cursor_read, for a page. All mappings of a file share its pages, so they show the newest
 * content. */
int cursor_read_page(struct handle *h, size_t size, off_t off, const void **data, size_t *len);
/* Whether a read at `off` asks for a newer version: it is of the start, or the end, once more. */
bool cursor_reads_anew(const struct handle *h, off_t off);
/* Notes a read(2) at `off`. True: it is the first one that goes back to the start. */
bool cursor_begins_again(struct handle *h, off_t off);

/* ---- The view follows the draft ---- */

/* Has to be called before an edit that leaves `size` bytes. */
int cursor_make_room(struct handle *h, int64_t size);
void cursor_write(struct handle *h, const void *data, size_t size, off_t off, bool appends);
void cursor_truncate(struct handle *h, int64_t size);
void cursor_drop_edits(struct handle *h);
void cursor_settled(struct handle *h); /* a commit of `h` has succeeded or failed */

#endif
