/* `etcdctl lock /a` puts the key /a/LEASE, so the file `a` steps aside to `a/.value`. In etcd a
 * released lock leaves nothing behind. So this part of the sweep moves such a file back, by an
 * ordinary command with conditions. If several members try that, the first one wins.
 *
 * It learns of released locks from the events of the tree, where it also finds each step aside, and
 * logs it. When it may have missed events, as after a start, it reads all inodes. */
#ifndef QFS_FS_ETCD_KEYS_ASIDE_H
#define QFS_FS_ETCD_KEYS_ASIDE_H

#include "fs/etcd/keys/keys_parts.h"

struct aside_sweep {
    struct task task;
    struct api_job job;
    const atomic_bool *stopped;
    bool is_busy;
    int64_t seen;        /* the events up to this revision have been read */
    bool needs_scan;     /* of all inodes, */
    int ticks_to_scan;   /* but not before so many ticks */
    struct aside *found; /* owned while it is busy: the files that are to come back */
    size_t n_found, cap_found;
};

void aside_init(struct aside_sweep *s, struct api_server *server, const atomic_bool *stopped);
void aside_tick(struct aside_sweep *s); /* about once a second */

#endif
