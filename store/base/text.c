#include "store/base/text.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static bool may_stay(unsigned char c, enum text_kind kind)
{
    if (kind == TEXT_LINE)
        return c >= ' ' && c != 0x7F;
    return c <= '~' && (c > ' ' || (c == ' ' && kind == TEXT_ASCII));
}

void text_mask(char *text, size_t len, enum text_kind kind)
{
    for (size_t i = 0; i < len; i++)
        if (!may_stay((unsigned char)text[i], kind))
            text[i] = '?';
}

char *text_mask_string(char *text, enum text_kind kind)
{
    text_mask(text, strlen(text), kind);
    return text;
}

int text_escape(struct buf *out, const void *bytes, size_t len, enum text_kind kind,
                const char *also)
{
    const unsigned char *from = bytes;
    int err = 0;

    for (size_t i = 0; !err && i < len; i++)
        err = may_stay(from[i], kind) && !strchr(also, from[i])
                  ? buf_append(out, &from[i], 1)
                  : buf_printf(out, "%%%02X", from[i]);
    return err;
}

char *text_unescape(char *text)
{
    char *to = text;

    for (const char *p = text; *p; p++) {
        if (*p == '%' && strspn(p + 1, "0123456789ABCDEF") >= 2) {
            *to++ = (char)strtol((char[]){p[1], p[2], 0}, NULL, 16);
            p += 2;
        } else {
            *to++ = *p;
        }
    }
    *to = 0;
    return text;
}
