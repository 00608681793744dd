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

enum { RECENT_STAMPS = 4096, RECENT_ATTRS = 1024, RECENT_NAMES = 256 };

struct recent_stamps { /* the writer's; any thread reads them */
    _Atomic uint64_t committed;
    _Atomic uint64_t of[RECENT_STAMPS]; /* inodes that share a place are only read again in vain */
};

void recent_watch(struct recent_stamps *s, sqlite3 *writer); /* for each new connection */
void recent_committed(struct recent_stamps *s);              /* after each COMMIT */

struct recent { /* a reader's. All zeros: nothing is remembered */
    struct recent_attr {
        uint64_t note;
        struct store_attr attr;
    } attrs[RECENT_ATTRS];
    struct recent_name {
        uint64_t note, parent, ino;
        size_t len;
        uint8_t name[STORE_NAME_MAX];
    } names[RECENT_NAMES];
};

/* False: it is not remembered, or may have changed. */
bool recent_attr(const struct recent *r, const struct recent_stamps *s, uint64_t ino,
                 struct store_attr *out);
bool recent_lookup(const struct recent *r, const struct recent_stamps *s, uint64_t parent,
                   struct store_bytes name, struct store_attr *out);

/* `note`: what `committed` was before the transaction began that has read this. */
void recent_keep_attr(struct recent *r, uint64_t note, const struct store_attr *attr);
void recent_keep_name(struct recent *r, uint64_t note, uint64_t parent, struct store_bytes name,
                      uint64_t ino);

#endif
