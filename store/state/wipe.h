/* The operation that wipes one path (../wipe.h). */
#ifndef QFS_STORE_STATE_WIPE_H
#define QFS_STORE_STATE_WIPE_H

#include "store/internal.h"

int wipe_path(struct store *s, struct txn *t, struct store_bytes path);

#endif
