/* Open files: each reader sees one version of the file, each writer keeps its edits to itself.
 *
 * An open file shows `base`, the content of one version, with its own `edits` applied to it. The
 * result is made when it is needed (`view`). The edits are nobody else's business until commit.c
 * sends them. There is one exception: as long as the open file that has made a file is open,
 * readers of the same session are shown what was written through it ("made", "peek").
 *
 * An open file without edits is "clean". It moves to a newer version
 *   - after its own commit,
 *   - when its program is told that version's attributes (asker.h),
 *   - when it is read from the begin again, and at the end of the file.
 * One with edits moves at each use, and so does every open file under a lock: commit/locked.h.
 *
 * FUSE loop only. */
#ifndef QFS_FS_HANDLE_H
#define QFS_FS_HANDLE_H

#include "fs/mount/file/content.h"
#include "fs/mount/file/edits.h"
#include "fs/mount/file/inode.h"
#include "fs/mount/file/rights.h"

/* The edits of a commit under a lock or with pages, while it is on its way. Pages of mappings cannot wait for it,
 * and have to show these edits on top of the newest version, which may have them already. */
struct sent_edits {
    struct sent_edits *next;
    struct edits edits; /* without appends: edits_place */
};

struct handle {
    struct fs *fs;
    struct inode *in;
    struct handle *prev, *next; /* of the inode */
    size_t refs;                /* one until what RELEASE commits is settled; and one for each commit or request that is on its way */
    struct note *note;          /* noted.h; or NULL */
    bool released;              /* no process has it open any more */
    bool left;                  /* a close of it was answered whose commit is left to RELEASE */
    bool late;                  /* released with edits, whose commit is on its way: late.c */

    /* The open call. */
    bool readable, writable, append;
    bool truncates; /* O_TRUNC of an empty file: no reason for a commit, but the first one begins with it */
    bool own_trunc; /* it was opened with O_TRUNC */
    bool apart;     /* so was another open file of its process, which has several threads: order.h */
    bool sync;      /* O_SYNC or O_DSYNC: each write commits */
    pid_t tid, tgid; /* the opener: thread and process; 0: of another pid namespace */
    pid_t session;   /* of the opener */
    uid_t uid;
    int64_t opened_ns;
    uint64_t number; /* st_ino, which stays the same while the file is open: handle_number */
    bool moved;      /* the file was renamed since: the kernel may tell of the close by the old name */
    bool makes;      /* this open(2) has made the file: readers of the session see its edits */
    bool peeks;      /* a reader that is shown them */

    /* What is read. */
    struct content *base;  /* a reference; NULL: it cannot read, or there was no version yet */
    bool base_old;         /* the next read begins with the newest version */
    bool has_last;         /* the file is deleted, and the store has nothing newer for it */
    bool follows;          /* every read does: its script has written by another open file (order.h) */
    bool began;            /* the begin of this version was read; who reads it again gets the newest one */
    bool in_middle;        /* the last read ended before the end of the file */
    bool was_read;         /* at all, in whichever version */
    bool was_counted;      /* by reread.c */
    bool rereads;          /* it was read from the begin more than once */
    int64_t chosen_ns;     /* when a stat has chosen the version of the next read; 0: none has */
    bool at_end;           /* the last read found nothing */
    struct content *offer; /* a reference, or NULL: handle_offer */
    pid_t offered_to;
    struct content *paged; /* a reference; what a mapping was given last, or NULL */
    struct buf view;       /* has_view: base with the edits applied */
    bool has_view;
    size_t view_counted;   /* what content_count knows of the view */

    /* What is to be committed. */
    struct edits edits;
    int64_t size;       /* of the file as this open file shows it */
    int64_t store_size; /* of the version that it shows; the quota counts growth from there */
    bool dirty;         /* there is something to commit: edits, or a new file */
    bool dirty_counted; /* what dirty_note knows of `dirty` and of the memory for edits */
    size_t edits_counted;
    size_t in_flight;   /* commits on their way */
    struct sent_edits *sent; /* borrowed from those of them that were made under a lock or with pages; the oldest first */
    size_t unasked;     /* those of them that hold up its next commit, as when the writer does not wait for them */
    int64_t dirty_ns;   /* since when it has the edits, by clock_boottime_ns */
    int64_t bare;       /* not 0: its only edit is the O_TRUNC of its open(2), which found version `bare` - 1 */
    bool size_crossed;  /* since it was emptied, the kernel was told another size than its own: size.c */
    uint64_t line;      /* not 0: open files with the same number write one content: order.h */
    bool cuts;          /* a truncation may be among its edits, or in its commits on their way */
    bool wrote;         /* a WRITE since the last commit */
    bool has_pages;     /* its edits, or commits on their way, have pages of a shared mapping */
    bool lent;          /* since the last commit another process than the opener has written */
    bool flushed;       /* some process has closed a descriptor of it, so some process had one */
    int failed;         /* edits that were acknowledged are lost: what writes, unlocks and closes return */
    int broken;         /* the commit of a new content failed: what writes return until the file is emptied again */
    int64_t written_ns; /* last write, by clock_boottime_ns */
    int64_t mtime_ns;   /* last write, by the wall clock; or what utimens has set since */
    int64_t ctime_ns;   /* last change, by the wall clock */
    struct rights rights; /* they take effect with its next commit */
    size_t whole_in_flight; /* commits of a new content on their way */
    bool replaced;      /* since its last write another thread has begun and committed a new content */
    bool kills_priv;    /* suid and sgid fall with the commit: somebody other than root has written since the last chmod */

    /* Locks: flock.c. */
    uint64_t lock_owner; /* its number as owner of a flock; 0: it has never asked for one */
    struct file_lock *flocks; /* the calls of flock(2) that are not decided; they take turns */
    size_t n_locks;      /* held through it, by flock(2) and fcntl(2) */
    bool lock_lost;      /* one of them was lost: each use is ESTALE */
    struct fuse_pollhandle *poll; /* owned; somebody polls for that; or NULL */
};

/* `flags` are those of open(2). NULL: out of memory. */
struct handle *handle_new(struct fs *fs, struct inode *in, int flags, const struct fuse_ctx *ctx);
void handle_ref(struct handle *h);
void handle_unref(struct handle *h); /* the last reference frees it */
/* All open files of a file, by whichever node they were opened (inode.h). NULL: no more. */
struct handle *handle_first(const struct inode *in);
struct handle *handle_next(const struct handle *h);
/* The inode number to tell the thread. A descriptor keeps the number of the node by which it was
 * opened, also when that becomes an alias. Its process is told the same by the name of the file:
 * programs compare the two, to learn whether the file was replaced. */
uint64_t handle_number(const struct inode *in, pid_t tid);
/* Loads the newest version: its size, and the content if the open file can read. 0 or QE_*. */
int handle_load(struct handle *h);

/* Moves to the newest version. Edits stay, on top of it. 0 or QE_*. */
int handle_catch_up(struct handle *h);
/* The same for a deleted file: moves once, to the version that it had last. */
int handle_show_last(struct handle *h);
/* The size that it would show after handle_catch_up. */
int64_t handle_newest_size(const struct handle *h);
/* Notes the edits of the commit that was counted in `in_flight` last. They are borrowed until
 * handle_settled. */
void handle_sent(struct handle *h, struct sent_edits *sent);
/* A commit is settled. `sent` need not have been noted. */
void handle_settled(struct handle *h, struct sent_edits *sent);
/* Whether a read at `off` asks for a newer version: it is of the begin, or of the end, once more. */
bool handle_reads_anew(const struct handle *h, off_t off);
/* Has to be called before each read(2). A stat chooses the version of another read from the begin only
 * for a moment. Later, only a read of just the size that was told still gets that version. */
void handle_end_choice(struct handle *h, size_t size);

/* A new reader, after handle_load: if the open file that has made the file is of the thread's
 * session, its edits are shown. 0 or QE_NOMEM. */
int handle_peek(struct handle *h, pid_t tid);
/* The open file whose edits the thread's session is shown; NULL: it is shown what is committed. */
const struct handle *handle_made(const struct inode *in, pid_t tid);

/* 0 or QE_FBIG, QE_NOSPC, QE_NOMEM. `paged`: from a shared mapping, so at `off` even with
 * O_APPEND. */
int handle_write(struct handle *h, const void *data, size_t size, off_t off, bool paged);
int handle_truncate(struct handle *h, int64_t size);
/* `data` is borrowed until the next call. */
int handle_read(struct handle *h, size_t size, off_t off, const void **data, size_t *len);
/* The same for a page of a mapping. All processes that have mapped a file share its pages, so they
 * show the newest content. */
int handle_read_page(struct handle *h, size_t size, off_t off, const void **data, size_t *len);
bool handle_has_pages(const struct handle *h); /* of a shared mapping, which are not committed */
bool handle_has_other_pages(const struct handle *h); /* another open file of its node has such pages */
/* Whether it can read, and shows nothing but a committed version. */
bool handle_is_clean_reader(const struct handle *h);
/* The next read of such a reader is of the version `attr`. If there is a newer one by now, it is of
 * that one, and `attr` gets its attributes. 0 or QE_*. */
int handle_choose(struct handle *h, struct store_attr *attr);
/* The same, if the next read goes by that size: it is by the thread `tid`, or asks for just so much.
 * A read that asks for just the size of what is shown now declines the offer. */
int handle_offer(struct handle *h, pid_t tid, struct store_attr *attr);
int handle_offer_edits(struct handle *h, pid_t tid, const struct handle *writer); /* of the newest version with those edits */
void handle_take_offer(struct handle *h, pid_t tid, size_t size);                 /* before each read(2) */
/* Whether it is clean and shows an older content than that of `attr`. */
bool handle_is_behind(const struct handle *h, const struct store_attr *attr);
void handle_attr(const struct handle *h, struct store_attr *attr); /* puts its size and times into `attr` */
/* Whether what it has not committed yet begins with a truncation to 0. */
bool handle_has_new_content(const struct handle *h);
/* A write has failed. A new content that is not complete is dropped, and writes fail until the file
 * is closed or emptied. Appends and changes within an old content stay. */
void handle_fail(struct handle *h, int err);
/* What was written is lost, and its writer does not know yet: further writes, unlocks and closes fail. */
void handle_lose_edits(struct handle *h, int err);
/* Moves the edits to `out`, which is empty. */
void handle_give_edits(struct handle *h, struct edits *out);
void handle_drop_edits(struct handle *h);
/* Drops edits that a later truncation has made void. It goes on with the newest version. */
void handle_void_edits(struct handle *h);

/* Notes who opens, or who is the first to write. */
void handle_opener(struct handle *h, pid_t tid);

/* An open file of the thread's session that has edits, or commits on their way; or NULL. */
struct handle *handle_dirty_of(struct inode *in, pid_t tid);
/* Of two open files with edits, or with commits on their way: whether those of `a` come later. */
bool handle_wrote_later(const struct handle *a, const struct handle *b);

#endif
