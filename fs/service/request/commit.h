/* Commands of a request. All functions wait. */
#ifndef QFS_FS_SERVICE_REQUEST_COMMIT_H
#define QFS_FS_SERVICE_REQUEST_COMMIT_H

#include "fs/service/request/request.h"
#include "fs/service/txn/txn.h"

/* `as` has who makes the command. `rev` gets its revision. QE_CANCELED: a conflict, whose path is
 * in t->reason. */
int commit_txn(struct request *r, const struct store_command *as, struct txn *t, int64_t *rev);

/* The leases of `put --ttl`. Each serves one version of one file. */
int commit_grant_lease(struct request *r, const struct store_command *as, int64_t ttl_ms,
                       uint64_t *id);
/* Renews such a lease, if this caller has granted it for that time, and it has only one file.
 * QE_NOENT: it is another one, or its time is over. */
int commit_renew_lease(struct request *r, const struct store_command *as, int64_t ttl_ms,
                       uint64_t id);
/* Ends such a lease early if it has no file. If that fails, it ends when its time is over. */
void commit_drop_lease(struct request *r, const struct store_command *as, uint64_t id);

int commit_await_ino(struct request *r);

#endif
