/* Checkpoints of the open database. All of these are for the store's thread.
 *
 * Writers wait for a checkpoint. So under load another thread first copies most frames, beside the
 * commits. That is a *round*. */
#ifndef QFS_STORE_CHECKPOINT_H
#define QFS_STORE_CHECKPOINT_H

#include "store/internal.h"

/* Waits for the round, and makes a checkpoint. `mode` is one of SQLITE_CHECKPOINT_*.
 * QE_AGAIN: a reader is on old frames. */
int checkpoint_now(struct store *s, int mode);
/* Begins a round, or lets one go on. False: it is time for checkpoint_now. */
bool checkpoint_ahead(struct store *s);
/* Whether a round has ended, and no checkpoint has followed it yet. */
bool checkpoint_is_prepared(const struct store *s);
/* Waits for the round, and closes the database. */
void checkpoint_close(struct store *s);

#endif
