/* Reads UTF-8. Overlong forms and surrogates are not characters. */
#ifndef QFS_BASE_UTF8_H
#define QFS_BASE_UTF8_H

#include <stddef.h>
#include <stdint.h>

/* The length of the UTF-8 character at `text`, which is put into `code`. 0: there is none.
 * `left` is the number of bytes at `text`, and at least 1. */
static inline size_t utf8_decode(const void *text, size_t left, uint32_t *code)
{
    static const uint32_t lowest[] = {0, 0, 0x80, 0x800, 0x10000};
    const unsigned char *p = text;
    const size_t len = *p < 0x80 ? 1 : *p < 0xC0 ? 0 : *p < 0xE0 ? 2 : *p < 0xF0 ? 3 : 4;

    if (len == 0 || len > left || *p >= 0xF8)
        return 0;
    *code = len == 1 ? *p : *p & (0x7FU >> len);
    for (size_t i = 1; i < len; i++) {
        if ((p[i] & 0xC0) != 0x80)
            return 0;
        *code = *code << 6 | (p[i] & 0x3FU);
    }
    if (*code < lowest[len] || *code > 0x10FFFF || (*code >= 0xD800 && *code <= 0xDFFF))
        return 0;
    return len;
}

/* Where the character begins to which the byte text[at] belongs, so a text may be cut there. */
static inline size_t utf8_start(const void *text, size_t at)
{
    const unsigned char *p = text;

    for (int i = 0; i < 3 && at > 0 && (p[at] & 0xC0) == 0x80; i++)
        at--;
    return at;
}

#endif
