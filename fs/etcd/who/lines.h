/* The text of the files .etcd-users and .etcd-roles: their lines, and words with odd bytes. */
#ifndef QFS_FS_ETCD_WHO_LINES_H
#define QFS_FS_ETCD_WHO_LINES_H

#include "store/store.h"

struct line_place { /* the bytes of a line in its file, with the newline */
    size_t at, len;
};

struct lines {
    char *copy; /* of the text; lines_next cuts it apart, and the caller frees it */
    size_t len;
    struct line_place place; /* of the line that was returned last */
    unsigned number;         /* likewise, from 1 */
};

/* 0, QE_NOMEM, or QE_INVAL with a sentence in `faults`: it is no text. */
int lines_open(struct lines *lines, const uint8_t *text, size_t len, struct buf *faults);
/* The next line, without blanks around it. Blank lines and comments are passed over. NULL: the end.
 */
char *lines_next(struct lines *lines);
/* Notes that the last line does not count, unless `faults` has a sentence already. */
void lines_refuse(const struct lines *lines, const char *fault, struct buf *faults);
char *lines_trim(char *text);

/* Appends a word. Bytes that would have a meaning in a line become %XX. 0 or QE_NOMEM. */
int lines_escape(struct store_bytes word, struct buf *out);
int lines_escape_name(const char *name, struct buf *out);
/* Undoes that in place, and puts a NUL behind the result. False: a % has no two hex digits. */
bool lines_unescape(char *word, size_t *len);
/* The same for a name, which has 1 to LINES_NAME_MAX bytes and no NUL. */
enum { LINES_NAME_MAX = 128 };
bool lines_unescape_name(char *word);

#endif
