/* Tells how near a cluster is to losing its majority, and which voters do not answer. */
#ifndef QFS_FS_MAJORITY_H
#define QFS_FS_MAJORITY_H

#include "replica/replica.h"

/* Whether too few voters answer. If so, appends a sentence that names the others. `self`: the id of
 * this member. */
bool majority_lacks(const struct replica_member *all, size_t n, uint32_t self, struct buf *out);
/* How many more voters may fail before too few are left that can carry the cluster. -1: no majority
 * answers. */
int majority_spare(const struct replica_member *all, size_t n, uint32_t self);
int majority_spare_of(size_t voters, size_t there); /* the same, if `there` of them answer */

/* How that sentence ends if one of those voters runs. */
#define MAJORITY_ONE_WAY \
    "connections work in one direction only: check the firewalls, and behind NAT the setting advertise"

#endif
