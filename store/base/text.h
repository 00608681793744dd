/* Makes text that a user or another machine has chosen safe for a line, a column or a terminal. */
#ifndef QFS_BASE_TEXT_H
#define QFS_BASE_TEXT_H

#include <stddef.h>

#include "store/base/buf.h"

/* Which bytes may stay. */
enum text_kind {
    TEXT_LINE,  /* all but control characters */
    TEXT_ASCII, /* printable ASCII */
    TEXT_WORD,  /* printable ASCII without the blank */
};

/* Replaces each other byte by a question mark. text_mask_string returns `text`. */
void text_mask(char *text, size_t len, enum text_kind kind);
char *text_mask_string(char *text, enum text_kind kind);

/* The length of the UTF-8 character at `text`, if a terminal just shows it. 0 for invalid UTF-8,
 * control characters, and marks that break a line or change the direction of writing. */
size_t text_harmless_length(const char *text, size_t left);
/* Replaces each byte that is no part of a harmless character by a question mark. */
void text_mask_harmful(char *text, size_t len);

/* Appends the bytes to `out`. It writes each other byte as %HH, and also each that is in `also`.
 * 0 or the error of the buffer. */
int text_escape(struct buf *out, const void *bytes, size_t len, enum text_kind kind,
                const char *also);

char *text_unescape(char *text); /* turns each %HH into its byte, in place */

#define TEXT_BOM "\xEF\xBB\xBF"
/* How many bytes to skip for the byte order mark that an editor has put in front: 3 or 0. */
size_t text_bom_length(const void *text, size_t len);

#endif
