/* recent: the newest entries of a reader, for children that are a little behind. They are in two
 * files, DIR/recent.0 and DIR/recent.1, so that a reader can feed again after a restart. One grows
 * until it has RECENT_BYTES; then the other one is emptied and goes on. Nothing is flushed: what a
 * power cut has damaged is left out at the next start. One thread. */
#ifndef QFS_REPLICA_RECENT_H
#define QFS_REPLICA_RECENT_H

#include "replica/relay/relay.h"

enum { RECENT_BYTES = 4 << 20, RECENT_FILES = 2 };

struct recent_file {
    int fd;         /* -1: not open */
    uint64_t after; /* the index of the entry before its first one */
    uint32_t size;
    struct recent_place {
        uint64_t index, term;
        uint32_t offset, len; /* of the entry's bytes */
    } * places;               /* ascending; owned */
    size_t n, cap;
};

struct recent_entries {
    struct recent_file older, newer;
    uint64_t last; /* the index of the entry that was added last */
};

void recent_init(struct recent_entries *c);
/* Keeps what the files have up to the entry that the store has applied last, if they have that one.
 * 0, QE_IO or QE_NOMEM. */
int recent_open(struct recent_entries *c, const char *dir, const struct store_position *applied);
void recent_close(struct recent_entries *c);
void recent_reset(struct recent_entries *c,
                  uint64_t last); /* forgets all: the next entry follows `last` */
/* Empties the older file, which takes the next entries. If the files are not open, removes them. */
void recent_turn(struct recent_entries *c, const char *dir);
int recent_add(struct recent_entries *c,
               const struct relay_entry *e); /* QE_DISKFULL, QE_NOMEM: not added */
/* As `first` and `next` of struct relay_host. */
uint64_t recent_first(const struct recent_entries *c);
int recent_next(const struct recent_entries *c, uint64_t after, struct relay_entry *out,
                struct buf *bytes);

#endif
