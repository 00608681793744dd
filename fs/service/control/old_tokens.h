/* Finds the tokens that may stop working when a member drops its oldest key. */
#ifndef QFS_FS_SERVICE_CONTROL_OLD_TOKENS_H
#define QFS_FS_SERVICE_CONTROL_OLD_TOKENS_H

#include "fs/service/service.h"

/* A replica_key_check, whose `data` points to a pointer to the service. QE_BUSY: there are such
 * tokens, and `why` has their names and the remedy. */
int old_tokens_check(void *data, int64_t rev, struct buf *why);

#endif
