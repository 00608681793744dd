/* Reservations in the quota.
 *
 * The store checks the quota at a commit, but many programs miss the error of a close. So each
 * change that comes through a mount reserves the bytes that it adds, until it has its result, and
 * an open file does so at each write (fs/mount/file/quota.h). A mount has one counter of them, from
 * which a caller subtracts its bytes in the end. Other members know nothing of it, so the store
 * lets the commit of an open file exceed the quota (STORE_RESERVED). Any thread. */
#ifndef QFS_FS_SERVICE_RESERVE_H
#define QFS_FS_SERVICE_RESERVE_H

#include "replica/replica.h"

/* Adds `bytes` to the counter, if the quota has room for the sum. 0 or QE_NOSPC. */
int reserve_for_write(struct replica *replica, _Atomic int64_t *counter, int64_t bytes);
/* The same for a command whose caller hears the result. While nothing else is reserved, this
 * succeeds, and the store decides. */
int reserve_for_command(struct replica *replica, _Atomic int64_t *counter, int64_t bytes);
/* The most bytes that the command of a single system call adds to the tree; at least 0. */
int64_t reserve_growth(struct store_reader *reader, const struct store_command *cmd);

#endif
