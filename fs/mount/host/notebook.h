/* The notebook: what the kernel refers to and the next daemon cannot derive. It lies in a memfd,
 * which the keeper holds together with the mount (fs/mount/linger/README.md).
 *
 * A fact is noted before the kernel is answered. So a crash can leave a count too high or an open
 * file wrongly lost, but never the reverse. fs->notebook is NULL if the mount does not linger.
 * FUSE loop only. */
#ifndef QFS_FS_NOTEBOOK_H
#define QFS_FS_NOTEBOOK_H

#include <linux/fuse.h>

#include "fs/mount/fs.h"

/* Other releases read this format. A new field takes spare room, and 0 must mean "as before". Any
 * other change needs a new version. So does a change of the reply to INIT, or of the node numbers
 * of .quorum. */
enum { NOTEBOOK_VERSION = 1 };
enum {
    NOTES_MAX = 1 << 22,
    NOTEBOOK_WORKERS = 64,
    NOTEBOOK_LOOKUPS = 4096,
    NOTEBOOK_LOCKS = 1024,
    NOTEBOOK_VIEWS = 1 << 16,
};

enum note_kind {
    NOTE_FREE,
    NOTE_NODE,
    NOTE_TRANSACTION,
    NOTE_FILE, /* this one and the next two are open files */
    NOTE_DIRECTORY,
    NOTE_CONTROL,
    NOTE_LOSS,
};
enum note_bit {
    NOTE_ASKED = 1 << 0, /* these two are as in struct inode */
    NOTE_STANDS_IN = 1 << 1,
    NOTE_WROTE = 1 << 2,  /* the open file may have writes that are not committed */
    NOTE_LOCKED = 1 << 3, /* it holds a lock, or has lost one */
    NOTE_MAPPED = 1 << 4, /* the others are as in struct inode and struct cursor */
    NOTE_RUNS = 1 << 5,
    NOTE_BEGAN = 1 << 6,
    NOTE_IN_MIDDLE = 1 << 7,
    NOTE_AT_END = 1 << 8,
    NOTE_WAS_READ = 1 << 9,
    NOTE_FOLLOWS = 1 << 10,
    NOTE_SERVED = 1 << 11,   /* the present daemon has `object` */
    NOTE_LOST = 1 << 12,     /* no daemon can go on with the open file */
    NOTE_IN_PLACE = 1 << 13, /* its writes are no new content */
    NOTE_MARKED = 1 << 14,   /* their loss has its mark already */
    NOTE_RELEASED = 1 << 15, /* no process has it open, but its commit is on its way */
    NOTE_PAGED = 1 << 16,    /* as in struct handle */
};

/* The mark of lost writes: file/loss.h. */
struct loss_facts {
    uint64_t ino;
    uint64_t name;        /* store_name_hash, if the file was in the making; else 0 */
    int64_t version, rev; /* of the content that has stayed; 0: unknown */
    uint32_t uid;
    int32_t session;
    uint32_t calls; /* enum loss_call: those that have not failed yet */
    int32_t error;  /* the errno for fsync */
};

/* A node of the live tree, a transaction, an open file or directory, or a mark. */
struct note {
    uint32_t kind, bits;
    uint64_t node;
    uint64_t object;   /* what the handlers take for fh */
    uint64_t poll;     /* the kernel's handle of a poll(2); or 0 */
    int64_t opened_ns; /* by clock_boottime_ns */
    union {
        struct {
            uint64_t ino, nlookup, heir;
        } inode;
        struct {
            int64_t rev, content; /* of the version that it shows */
            uint64_t number;
            int32_t flags, tid, tgid, session;
            uint32_t uid;
            uint64_t name;     /* as in struct loss_facts */
            int64_t chosen_ns; /* as in struct cursor */
        } file;
        struct loss_facts loss;
        struct {
            uint64_t n, hash; /* of the names that are being listed */
            uint32_t uid;
        } dir;
        struct {
            uint32_t uid, gid;
            char name[65];
        } txn;
        uint32_t next_free;
        uint8_t spare[88];
    };
};

/* The next daemon takes the mount over only if it would have written the same. */
struct notebook_mount {
    uint8_t cluster[STORE_CLUSTER_ID_SIZE];
    char dev[32];
    uint64_t options;
    uint32_t member, uid;
};

/* An open file or directory that outlives its cluster: linger/remains.h. */
struct remain {
    uint64_t fh, node;
    uint64_t at, len; /* its content in the notebook's file; of a directory, struct fuse_dirent */
    struct fuse_attr attr;
};

struct notebook {
    uint32_t version;
    uint32_t generation; /* so many daemons have had the mount before */
    struct notebook_mount mount;
    uint32_t n_notes, free_note; /* the first NOTE_FIRST are not used */
    uint32_t is_full;            /* a node has no note */
    uint32_t n_lookups;
    int64_t told;         /* watchers know of all changes up to this revision */
    uint64_t last_unique; /* of the newest request that was read */
    uint64_t init[32];    /* the kernel's INIT request */
    struct {
        uint64_t ms;    /* so long they are served; 0: the last daemon has left none */
        uint64_t at, n; /* a table of struct remain, in the file behind this struct */
    } remains;
    uint8_t spare[3712];
    int32_t workers[NOTEBOOK_WORKERS];  /* pids of replayers; 0: free */
    uint64_t lookups[NOTEBOOK_LOOKUPS]; /* a ring with the uniques of the last LOOKUPs */
    char locks[NOTEBOOK_LOCKS][STORE_NAME_MAX + 1]; /* names in locks/ that may be watched */
    uint64_t txn_views[NOTEBOOK_VIEWS];             /* the kernel's lookup counts, by view */
    struct note notes[NOTES_MAX];
};
enum { NOTE_FIRST = 2 }; /* an open file's fh is the number of its note; 1 is REPLAY_FH */

/* Makes an empty notebook. Returns its descriptor, or -1 with errno. */
int notebook_create(void);
/* NULL: it cannot be mapped, or has another version. */
struct notebook *notebook_map(int fd);
void notebook_unmap(struct notebook *book); /* NULL is fine */
/* From now on this process changes only a private copy. */
void notebook_freeze(struct notebook *book, int fd);
/* For assertions: whether no note of that copy has changed. */
bool notebook_is_as_frozen(const struct notebook *book, int fd);

/* A zeroed note that counts as free until note_publish. NULL: there is no room. */
struct note *note_new(struct notebook *book);
void note_publish(struct note *n, enum note_kind kind);
void note_free(struct notebook *book, struct note *n);
struct note *note_of(struct notebook *book, uint64_t fh); /* NULL: no open file has that number */

/* Notes that a worker has come (`old` is 0) or gone (`pid` is 0). `book` may be NULL. */
void notebook_set_worker(struct notebook *book, pid_t old, pid_t pid);
/* Each daemon adds this to its counters of nodes, so that an old node never gets a new meaning. */
uint64_t notebook_first_number(const struct fs *fs);

#endif
