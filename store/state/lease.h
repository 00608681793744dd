/* How a lease ends, and its row: for the files of leases. */
#ifndef QFS_STORE_LEASE_H
#define QFS_STORE_LEASE_H

#include "store/internal.h"

enum { LEASE_ENDING = 1 }; /* ns that are left of a lease whose files are being deleted in parts */
#define LEASE_FIRST_NUMBERED (UINT64_C(1) << 44) /* the id of the first GRANT_NUMBERED: no revision is so high */

int lease_by_name(struct conn *c, struct store_bytes name, struct store_lease *out); /* QE_NOENT */
int64_t lease_number_in(struct store_bytes name); /* kv_name.c: the number that the name spells; 0: none */
/* `was` NULL: it comes; `is` NULL: it goes. Row, hash, counter. */
int lease_put(struct store *s, const struct store_lease *was, const struct store_lease *is);
/* Deletes attached files, at most STORE_LEASE_FILES_MAX, and the lease when none is left;
 * `left`: how many are. */
int lease_end(struct store *s, struct txn *t, const struct store_lease *l, const char *why, uint64_t *left);

#endif
