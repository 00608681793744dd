/* disk: what the disk of DIR has room for. doc/disk.md tells the whole story. */
#ifndef QFS_REPLICA_DISK_H
#define QFS_REPLICA_DISK_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "store/base/buf.h"

struct replica;
struct store_glance;

struct disk_use { /* in bytes; any thread reads them */
    /* The loop sets these. */
    int64_t looked_ns, probed_ns;
    _Atomic int64_t quota; /* what DIR may take by a quota that statvfs hides; 0: none was met */
    _Atomic int64_t size, free;    /* of the disk; free is -1 if it is not known */
    _Atomic int64_t own;           /* the log, SQLite's WAL and the ballast; 0 while much is free */
    _Atomic int64_t file;          /* the database file */
    _Atomic int64_t writable;      /* what the cluster can take: replica_room */
    _Atomic bool majority_is_full; /* the disks of the others alone refuse writes */
    _Atomic bool history_must_go;  /* this member leads, and the disks of a majority need that */
    _Atomic int64_t short_ceiling; /* of the budget, while history can make room; else 0 */
    /* The store thread sets these. */
    _Atomic bool is_freeing;        /* it has upkeep left, such as forgotten history to delete */
    _Atomic int64_t used, reusable; /* of the database */
    _Atomic int64_t used_before;    /* `used` when the room for a copy was last not in danger */
    _Atomic int64_t offset;         /* store_glance.written less `used`, both of one moment */

    _Atomic int64_t passing;    /* of files that come and go: replica_passing, */
    _Atomic int64_t passed;     /* and of those that went since `free` was looked at */
    _Atomic int copies_waiting; /* so many copies wait until history has made room for them */
    _Atomic bool rewrite_waits; /* likewise: rewrite.h */
};

#define DISK_PLENTY (INT64_MAX / 4)

struct disk_room {         /* what a member tells the others, in bytes */
    int64_t ceiling, most; /* as in store_allowance. `most` is 0 if it has no room at all */
    int64_t capacity;      /* the largest database that it can write to */
    int64_t comfort; /* a larger database should lose history; not positive: that is no help */
    int64_t used;    /* its database; 0: it has not said */
    bool copy_waits; /* until history has made room for it */
};

/* The loop. */
void disk_prepare(struct replica *r);               /* at the start, before anything is written */
bool disk_admits(struct replica *r, bool internal); /* is there room to propose another entry? */
bool disk_lets_start(struct replica *r); /* is there room for a session and inode numbers? */
bool disk_follows(struct replica *r, size_t unwritten); /* for more entries, beside those bytes? */
void disk_measure(struct replica *r, int64_t now_ns);   /* a reader only looks how much is free */
void disk_look(struct replica *r);                      /* notices room that came back */

void disk_note_database(struct replica *r); /* the store thread measures it */

/* Any thread. */
int64_t disk_free_bytes(struct replica *r, int64_t *size); /* as dir_free_bytes, within the quota */
int64_t disk_history_margin(struct replica *r); /* history goes when less of the budget is left */
bool disk_threatens_history(struct replica *r); /* on such disks it would soon have to go */
/* The history that can make room: also what quiet paths keep beyond their least budget. */
int64_t disk_history_bytes(const struct store_glance *g);
struct disk_room disk_room(struct replica *r);
int64_t disk_writable(const struct disk_room *room, int64_t written); /* as replica_room */
int64_t disk_tree_bytes(struct replica *r);  /* a database without history, at most about */
bool disk_has_room(struct replica *r);       /* would it take writes, as a follower or leader? */
bool disk_is_tight(struct replica *r);       /* little of the budget is left */
bool disk_room_is_coming(struct replica *r); /* it is tight, but history is about to go */
bool disk_could_hold(struct replica *r, int64_t bytes); /* such a database, in place of its own */
bool disk_lacks_copy(struct replica *r); /* no copy of the database fits, even without history */
bool disk_is_wasted(struct replica *r); /* little is free, and the database file is mostly unused */
bool disk_low(struct replica *r);       /* the log has to be short */
bool disk_short(struct replica *r);     /* there is little more than what writes need */
bool disk_has_long_log(struct replica *r);
bool disk_takes_marker(struct replica *r);
/* For a new member: 0, or QE_DISKFULL with a sentence. */
int disk_suffices(const char *dir, struct buf *why);

#endif
