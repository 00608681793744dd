/* What inotify is still to be told: a queue of items, and which of them may run now.
 *
 * An item touches up to four nodes: one or two directories, what the change is about, and what it
 * replaced. Each node has a line of its items. An item may run when it is the first in all its
 * lines, so items with a node in common run in the order of their revisions, others in any order.
 *
 * New contents of one revision became visible at once, so their order means nothing. If they follow
 * each other in the line of their directory, the first REPLAY_SHARED_MAX of them all count as its
 * first. None of them passes any other item, and no other item passes one of them.
 *
 * A local operation that waits for its command has a directory or file locked in the kernel. A
 * worker of the replayer would wait for that lock. So the operation holds the node, and no item of
 * the node runs meanwhile. Operations that overlap, as closes do, have no such lock. So the end of
 * any one ends the hold, and a stream of them cannot keep an item back. FUSE loop only. */
#ifndef QFS_FS_REPLAY_QUEUE_H
#define QFS_FS_REPLAY_QUEUE_H

#include <stddef.h>
#include <stdint.h>

#include "fs/common/hash.h"

enum replay_kind {
    REPLAY_FILE,     /* a file with its content */
    REPLAY_NAME,     /* the name of a file alone */
    REPLAY_CONTENT,
    REPLAY_MKDIR,
    REPLAY_SYMLINK,
    REPLAY_UNLINK,
    REPLAY_RMDIR,
    REPLAY_RENAME,
    REPLAY_EXCHANGE,
    REPLAY_ATTRIB,
    REPLAY_MODIFY,   /* a content whose IN_CLOSE_WRITE comes later */
    REPLAY_CLOSE,    /* that event alone */
    REPLAY_END,      /* a rename has replaced the file, and the kernel still counts its link */
    REPLAY_GAP,      /* changes in a directory that are to be read from history: replay_busy.c */
    REPLAY_SIZE,     /* never in the queue: replay_size.c */
    REPLAY_TOUCH,    /* only in a plan: the time of a file was set */
};

struct replay_key;
struct replay_item;

struct replay_link { /* an item's place in the line of one node */
    struct replay_item *item;
    struct replay_key *key;
    struct replay_link *prev, *next;
    bool ends;                               /* the item takes a name away from the node */
    struct replay_link *prev_end, *next_end; /* other links of the line with `ends` */
};

enum { REPLAY_KEYS_MAX = 4 };
enum { REPLAY_SHARED_MAX = 3 }; /* items of one directory that may run at once */
struct replay_item {
    int64_t rev;
    int64_t last_rev;         /* GAP: it stands for the revisions up to this one */
    int64_t applied_ns;       /* when the store had it */
    enum replay_kind kind;
    uint64_t ino;             /* what was changed; CONTENT: may be the node of a control file */
    uint64_t other;           /* RENAME: the inode that was replaced, or 0; EXCHANGE: the other one */
    uint64_t parent;          /* directory of the name that was made, removed or changed */
    uint64_t old_parent;      /* RENAME, EXCHANGE: the directory of the old name */
    const char *row;          /* of a control file: its directory in .quorum; else NULL */
    char *name, *old_name;    /* in the item's own memory */
    size_t bytes;             /* of memory */
    unsigned tries;           /* how often it has failed and was planned again */
    bool running;             /* replay_queue_take has given it out */
    bool is_unfinished;       /* ATTRIB: its author still writes the file */
    bool is_ended;            /* GAP: later revisions cannot join it */
    bool is_merged;           /* CONTENT: it stands for an earlier one, too */
    bool done;                /* the kernel has been answered, and tells inotify */
    int64_t rests_ns;         /* since when it has had to wait for something else; 0: it has not */

    /* The queue's own. */
    bool listed;              /* in `ready` */
    struct replay_item *prev_ready, *next_ready; /* there; next: also in `resting` */
    size_t n_links;
    struct replay_link links[REPLAY_KEYS_MAX];
};

struct replay_key {
    uint64_t node; /* key */
    struct replay_link *line;
    struct replay_link *ends; /* those of the line with `ends`: few, while a line may be long */
    size_t n;                 /* links in the line */
    bool held;                /* by a local operation */
    UT_hash_handle hh;
};

struct replay_queue {
    struct replay_key *keys;
    struct replay_item *ready; /* may run, as far as is known: replay_queue_take looks again */
    size_t n, bytes;
    size_t n_names; /* of n: those that change names */
    size_t n_moves; /* of n: those that move directories to other directories */
};

void replay_queue_init(struct replay_queue *q);
void replay_queue_fini(struct replay_queue *q); /* frees all items */

/* A copy of `from` with the names, in no queue yet. NULL: out of memory. */
struct replay_item *replay_item_new(const struct replay_item *from, const void *name, size_t len, const void *old_name, size_t old_len);
void replay_item_free(struct replay_item *item); /* NULL is fine */
bool replay_item_changes_names(const struct replay_item *item);
/* Whether the item moves directory `dir` (0: any) to another directory. */
bool replay_item_moves(const struct replay_item *item, uint64_t dir);

/* Adds the item behind all others, and owns it. QE_NOMEM: the caller still owns it. */
int replay_queue_add(struct replay_queue *q, struct replay_item *item);
/* The same in front of all others. */
int replay_queue_add_first(struct replay_queue *q, struct replay_item *item);
/* Gives out an item that may run, or NULL. The item keeps its place in its lines until it is
 * returned or removed. */
struct replay_item *replay_queue_take(struct replay_queue *q);
/* The item has to run again. */
void replay_queue_return(struct replay_queue *q, struct replay_item *item);
/* Frees the item. */
void replay_queue_remove(struct replay_queue *q, struct replay_item *item);
/* The first and the last link in the line of a node, or NULL. */
struct replay_link *replay_queue_line(struct replay_queue *q, uint64_t node);
struct replay_link *replay_queue_last(struct replay_queue *q, uint64_t node);
/* The first item behind this one in the line of its `parent` that does not run, or NULL. */
const struct replay_item *replay_queue_behind(const struct replay_item *item);
/* The first item that takes a name away from the node, by a removal or a rename, or NULL. Others
 * follow by next_end. */
struct replay_link *replay_queue_ends(struct replay_queue *q, uint64_t node);
/* A local operation holds the node, or lets go of it. Out of memory: the node is not held. */
void replay_queue_hold(struct replay_queue *q, uint64_t node);
void replay_queue_let_go(struct replay_queue *q, uint64_t node);

#endif
