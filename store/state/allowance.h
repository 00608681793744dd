/* What an entry of the log may write: allowance.c tells the rule. */
#ifndef QFS_STORE_ALLOWANCE_H
#define QFS_STORE_ALLOWANCE_H

#include "store/internal.h"

void allowance_begin_entry(struct store *s); /* without limits */
/* True: the command is the leader's word about the limits of this entry. It has no result. */
bool allowance_take(struct store *s, const struct store_command *cmd);
int64_t allowance_row(size_t names_len, int64_t content_len); /* what such a row counts */
void allowance_spend(struct store *s, int64_t bytes);
/* QE_NOROOM if the command, with so many more bytes, passes the limits. The caller has not written
 * anything yet, or has a savepoint. */
int allowance_check(const struct store *s, const struct txn *t, int64_t more);

#endif
