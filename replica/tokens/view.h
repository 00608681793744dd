/* A view is the listing of one path, shared by all its followers. An event of the store wakes the
 * views that it may concern, and these read again what it names, or else all. They belong to the
 * token server's thread.
 */
#ifndef QFS_REPLICA_TOKENS_VIEW_H
#define QFS_REPLICA_TOKENS_VIEW_H

#include <uthash.h>

#include "replica/replica.h"
#include "replica/tokens/listing.h"
#include "store/store.h"

enum {
    VIEW_REMOVED_MAX = 1000,
    VIEW_TOUCHED_MAX = 128,        /* with more changed names in a round, all are read */
    VIEW_INLINE_MAX = 4096,        /* of a file that comes with its entry */
    VIEW_INLINE_BYTES = 64 << 10,  /* of all such files in one change */
    VIEW_BYTES_MAX = 32 << 20,     /* of the paths and links of one view */
    VIEWS_NAMES_MAX = 2 * 1000000, /* of all views */
    VIEWS_BYTES_MAX = 256 << 20,
};

struct view {
    UT_hash_handle hh;
    unsigned n_users;
    struct path_listing listing;
    struct path_listing above;      /* the directories on the way to it */
    struct path_listing unfinished; /* those of its files */
    uint64_t unfinished_sum;        /* of their paths */
    size_t bytes;

    int64_t walked_rev; /* at which it was last read, since an event had woken it */
    int64_t
        changed_rev; /* at which something last differed; written under the token server's lock */
    int64_t before_rev; /* at which something differed before that */
    size_t *changed;    /* owned; the indexes of the entries that differed at changed_rev */
    size_t n_changed;
    struct view_removed {
        char *path; /* owned */
        int64_t rev;
    } * removed; /* owned; oldest first */
    size_t n_removed;
    int64_t whole_rev;   /* a follower that is further behind needs all again */
    int64_t last_rev;    /* of the last event in it, whether or not anything differed */
    bool is_hurried;     /* that revision was published with --now */
    int64_t hurried_rev; /* the last `changed_rev` that has brought such a revision */
    bool is_removal;     /* it was a plain removal, and nothing else differed */

    bool is_woken;
    bool needs_full_scan;
    struct path_listing touched; /* the names of the events; `ino` is that of the directory */
    bool woke_by_removal;
    bool woke_by_hurry; /* a revision with --now has changed a name in it */
    int err;            /* of the last walk: it is of no use any more. QE_2BIG: it is too large */
    int64_t
        kept_until_ns; /* a view that is too large stays without users, so it is not walked again */
    struct view_bell *bells; /* owned */
    size_t n_bells;
    char path[];
};

struct views {
    struct replica *replica;
    struct store_reader *reader;
    struct view *all;
    struct view_rope *ropes;
    size_t n_names, bytes;
};

/* The view of a path, which is walked at `rev` if it is new. */
int views_use(struct views *vs, const char *path, int64_t rev, struct view **out);
void views_leave(struct views *vs, struct view *v);
/* Frees the views without users whose time is over. */
void views_forget(struct views *vs, int64_t now_ns);
/* `e` NULL: all of them. `hurries`: its revision was published with --now. */
void views_wake(struct views *vs, const struct store_event *e, bool hurries);
/* Walks a view that is woken. `differs`: its followers have to be told. QE_STALE: `rev` is
 * compacted, and it stays woken. */
int view_walk(struct views *vs, struct view *v, int64_t rev, bool *differs);
/* Drops the unfinished files whose writers are done. That makes no event. */
void view_look_at_writers(struct views *vs, struct view *v, int64_t rev);

bool view_is_hurried(struct store_reader *reader, int64_t rev); /* it was published with --now */

/* Goes name by name from the root, and follows no link. `steps` (may be NULL) gets a number for
 * each step that was tried. */
int view_find(struct store_reader *reader, int64_t rev, const char *path, struct buf *steps,
              struct store_attr *out);

/* ---- scan.c ---- */

struct scan {
    struct replica *replica;
    struct store_reader *reader;
    int64_t rev;
    const struct path_listing *old; /* its hashes spare the reading of contents */
    struct path_listing listing;
    struct path_listing above;
    bool is_behind;  /* a directory has changed again, so `last_rev` may be too old */
    struct buf keys; /* numbers of 64 bits, for the steps to the path and each directory in it */
    size_t bytes, inline_bytes;
    int64_t last_rev;
    struct buf path, content;
};

int scan(struct scan *s, const char *path); /* a path that is missing has no entries */
/* Reads only the names of view.touched. QE_ISDIR: one of them is a directory. */
int scan_touched(struct scan *s, const struct path_listing *touched);
void scan_fini(struct scan *s);

#endif
