/* Base32 (RFC 4648) in small letters, for lines that people copy. */
#ifndef QFS_REPLICA_BASE32_H
#define QFS_REPLICA_BASE32_H

#include "store/base/buf.h"

int base32_put(const uint8_t *bytes, size_t n, struct buf *out); /* 0 or QE_NOMEM */
/* Passes over all but letters and digits. Returns the number of bytes; 0: there is a letter in it
 * that cannot be, or too many. */
size_t base32_take(const char *text, uint8_t *out, size_t max);

#endif
