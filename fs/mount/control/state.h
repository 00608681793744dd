/* What fs/mount/control remembers for one mount: struct control. Each struct in it belongs to the file
 * that is named beside it, and only that file uses it. control.c makes and frees the whole.
 *
 * All fields are 0 at first. They belong to the FUSE loop, except for atomic ones.
 *
 * struct control is made before the member starts, since the member's threads call leases_gone. It
 * is freed after the last waiting request, since the end of a request may change counters here. */
#ifndef QFS_FS_CONTROL_STATE_H
#define QFS_FS_CONTROL_STATE_H

#include "fs/mount/control/copy.h"
#include "fs/mount/control/nodes.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/host/usage.h"

struct watch_names { /* watch.c: the names in watch/ and since/ that the kernel knows */
    struct watch_node *by_number, *by_name; /* two hashes of the same nodes */
    struct usage *users;  /* number of nodes of each user */
    uint64_t last_number;
    bool sweeping;        /* a sweep is running (sweep.h) */
};

struct watch_streams { /* events.c */
    struct watch_stream *all;
    int64_t noted_ns;     /* when all their positions were last noted */
    bool interrupted;     /* the caller of a waiting read got a signal: for watch_look */
};

struct claims { /* claim.c */
    struct claim *all;
    struct lock_file *files; /* all open files of locks/ */
    struct usage *users;  /* number of open files of each user */
    size_t n_files;       /* open files */
    size_t n_waiting;     /* requests that wait for a lock */
    uint64_t last_owner;
    int64_t polled_ns;    /* when a holder has last polled */
    bool interrupted;     /* the caller of a waiting request got a signal: for claim_look */
};

struct lock_names { /* locks.c: the names in locks/ that the kernel knows */
    struct view_nodes nodes; /* the key is the name, with its NUL */
    uint64_t root_nlookup;   /* the kernel's lookup count of locks/ itself */
    bool sweeping;           /* a sweep is running (sweep.h) */
};

struct tars { /* tar/tar.c */
    struct view_nodes dirs;  /* keys are struct tar_key */
    struct copies archives;  /* the same keys */
};

struct alive_files { /* leases_alive.c */
    struct watched *leases;
    size_t n_kept;         /* files that are open for writing */
    _Atomic size_t n_open; /* all open files; any thread reads this */
};

/* View numbers of the trees of transactions. */
#define TXN_VIEW_FIRST UINT64_C(0x1000)
#define TXN_VIEW_LAST UINT64_C(0xffff)

struct txns { /* txn.c */
    struct txn *all;
    struct txn_file *files; /* txn_view.c: the open ones */
    uint64_t last_serial;
    uint64_t views;        /* counts the view numbers that were tried: the next one to try */
    uint64_t n_committed, n_conflicts; /* for metrics */
    uint64_t known[TXN_VIEW_LAST - TXN_VIEW_FIRST + 1]; /* the kernel's lookup counts, by view */
};

struct scrape { /* metrics.c: the series of the mount, on their way to another thread */
    pthread_mutex_t lock;
    pthread_cond_t answered;
    bool is_asked;
    struct buf text;
};

struct requests { /* request.c */
    struct call *calls;        /* the open files; owned */
    struct usage *users;       /* their bytes */
    _Atomic int64_t worked_ns; /* when any of them has last got on */
};

struct control {
    struct usage *unpackers;     /* txn/txn_tar.c: archives that each user writes */
    struct usage *users;         /* control.c: bytes of open files and listings of each user */
    struct control_file *files;  /* control.c: those that are open; owned */
    size_t open_bytes;           /* control.c: the same of all users */
    int64_t born_ns;             /* rows.c: the time of all files: when .quorum was first shown */
    struct text_node *texts;     /* text.c: small files that are open, by node */
    struct refusal *refusals;    /* why.c: the oldest first */
    struct proc_id clearing;     /* members.c: the last process that tried to unlink a file there */
    struct view_nodes at;        /* at.c: keys are struct at_key */
    struct view_nodes history;   /* past.c: keys are struct past_key */
    struct view_nodes bookmarks; /* bookmarks.c: keys are struct bookmark_key */
    struct view_nodes lease_keys; /* leases_keys.c: keys are struct keys_key */
    struct lease_tree *lease_tree; /* leases_tree.c: the newest; a reference */
    struct alive_files alive;
    struct watch_names watch_names;
    struct watch_streams streams;
    struct lock_names lock_names;
    struct claims claims;
    struct copies snapshots;     /* snapshot.c */
    struct tars tars;
    struct requests requests;
    struct scrape scrape;
    struct txns txns;
};

/* For control_end. */
void control__forget_refusals(struct control *c); /* why.c */
void control__end_requests(struct control *c);    /* request.c */
void leases__forget_tree(struct control *c);      /* leases_tree.c */

#endif
