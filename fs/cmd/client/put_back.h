/* What a rollback puts back after its archive. An archive removes no attribute, and sets a group
 * only for root. */
#ifndef QFS_FS_CLIENT_PUT_BACK_H
#define QFS_FS_CLIENT_PUT_BACK_H

#include "fs/cmd/client/txn.h"

/* k->changes are staged in `t`. `before` is the revision that `t` has seen. 0 or an exit status. */
int put_back_all(struct client_txn *t, struct comparison *k, struct side *before);

#endif
