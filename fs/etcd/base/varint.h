/* Protobuf's numbers of variable length. */
#ifndef QFS_FS_ETCD_BASE_VARINT_H
#define QFS_FS_ETCD_BASE_VARINT_H

#include <stddef.h>
#include <stdint.h>

enum { VARINT_MAX = 10 };

/* `to` has room for VARINT_MAX bytes. Returns how many were written. */
static inline size_t varint_put(uint8_t *to, uint64_t number)
{
    size_t len = 0;

    for (; number >= 0x80; number >>= 7)
        to[len++] = (uint8_t)(number | 0x80);
    to[len++] = (uint8_t)number;
    return len;
}

/* Moves `at` behind the number. False: it is cut off, or too long. */
static inline bool varint_get(const uint8_t **at, const uint8_t *end, uint64_t *out)
{
    *out = 0;
    for (unsigned shift = 0; *at < end && shift < 64; shift += 7) {
        const uint8_t byte = *(*at)++;

        *out |= (uint64_t)(byte & 0x7f) << shift;
        if (!(byte & 0x80))
            return true;
    }
    return false;
}

#endif
