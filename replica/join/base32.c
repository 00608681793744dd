#include "replica/join/base32.h"

#include <ctype.h>
#include <string.h>

static const char digits[] = "abcdefghijklmnopqrstuvwxyz234567";

int base32_put(const uint8_t *bytes, size_t n, struct buf *out)
{
    uint32_t bits = 0;
    unsigned have = 0;
    int err = 0;

    for (size_t i = 0; !err && i < n; i++) {
        bits = bits << 8 | bytes[i];
        have += 8;
        for (; !err && have >= 5; have -= 5)
            err = buf_append(out, &digits[bits >> (have - 5) & 31], 1);
    }
    return err || !have ? err : buf_append(out, &digits[bits << (5 - have) & 31], 1);
}

size_t base32_take(const char *text, uint8_t *out, size_t max)
{
    uint32_t bits = 0;
    unsigned have = 0;
    size_t n = 0;

    for (; *text; text++) {
        const char *digit =
            isalnum((unsigned char)*text) ? strchr(digits, tolower((unsigned char)*text)) : NULL;

        if (!isalnum((unsigned char)*text))
            continue;
        if (!digit || n == max)
            return 0;
        bits = bits << 5 | (uint32_t)(digit - digits);
        have += 5;
        if (have >= 8) {
            have -= 8;
            out[n++] = (uint8_t)(bits >> have);
        }
    }
    return n;
}
