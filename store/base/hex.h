/* hex: bytes as text, two letters for each. */
#ifndef QFS_BASE_HEX_H
#define QFS_BASE_HEX_H

#include <stddef.h>

#define HEX_SIZE(n) (2 * (n) + 1) /* the text of n bytes, with its NUL */

void hex_put(const void *bytes, size_t n, char *out); /* HEX_SIZE(n) of them; small letters */
/* Takes n bytes from the begin of a text, in letters of any size. False: there are others, or fewer. */
bool hex_take(const char *text, void *bytes, size_t n);

#endif
