/* recent: what a reader has lately read of the newest revision.
 *
 * One system call asks for the same inode in several requests, and each SQLite transaction costs
 * more than the rest of a request. So a reader remembers attributes and names, and the writer says
 * which of them are old.
 *
 * The writer numbers its transactions. Before one commits, it has stamped each inode whose row it
 * changes with its number. A reader notes the number of the last committed one before it reads.
 * What it has read is still true while the stamp of that inode is not above its note. The name of
 * an inode is in its row, so that covers names, too. */
#ifndef QFS_STORE_RECENT_H
#define QFS_STORE_RECENT_H

#include <sqlite3.h>
#include <stdatomic.h>

#include "store/store.h"

enum {
    RECENT_STAMPS = 4096,
    RECENT_NAME_MAX = 79, /* longer names are read each time */
};

struct content_at;

struct recent_stamps { /* the writer's; any thread reads them */
    _Atomic uint64_t committed;
    _Atomic uint64_t of[RECENT_STAMPS]; /* inodes that share a place are only read again in vain */
};

void recent_watch(struct recent_stamps *s, sqlite3 *writer); /* for each new connection */
void recent_committed(struct recent_stamps *s);              /* after each COMMIT */

struct recent_inode {
    uint64_t note; /* of `attr` */
    struct store_attr attr;
    int64_t seq; /* these two complete its struct content_at */
    uint64_t chash;
    uint64_t name_note;
    uint8_t len; /* of `name`; 0: it is not remembered */
    uint8_t name[RECENT_NAME_MAX];
};

struct recent { /* a reader's */
    size_t places;
    struct recent_inode *inodes; /* so many, by their numbers */
    uint32_t *names;             /* by the hash of a name, a place in `inodes` that may have it */
};

/* Makes room for so many inodes, and forgets all. `r` is all zeros the first time. After QE_NOMEM it
 * is as before. */
int recent_resize(struct recent *r, size_t places);
void recent_forget(struct recent *r);
void recent_fini(struct recent *r);

/* False: it is not remembered, or may have changed. */
bool recent_attr(const struct recent *r, const struct recent_stamps *s, uint64_t ino,
                 struct store_attr *out);
bool recent_lookup(const struct recent *r, const struct recent_stamps *s, uint64_t parent,
                   struct store_bytes name, struct store_attr *out);
/* Where the content is, of an inode that recent_attr has just found. */
void recent_content(const struct recent *r, uint64_t ino, struct content_at *out);

/* `note`: what `committed` was before the transaction began that has read this. */
void recent_keep_attr(struct recent *r, uint64_t note, const struct store_attr *attr,
                      const struct content_at *where);
/* The name of the inode whose attributes were kept or found last. They have its parent. */
void recent_keep_name(struct recent *r, uint64_t note, struct store_bytes name, uint64_t ino);

#endif
