/* Output for a person at a terminal: its width, and colour. A pipe or a file gets neither, so
 * scripts always read the same text. */
#ifndef QFS_FS_CMD_BASE_TERMINAL_H
#define QFS_FS_CMD_BASE_TERMINAL_H

#include <stdio.h>

#include "fs/cmd/base/client.h"

enum terminal_colour {
    TERMINAL_PLAIN = 0,
    TERMINAL_BOLD = 1,
    TERMINAL_RED = 31,
    TERMINAL_GREEN = 32,
    TERMINAL_YELLOW = 33,
    TERMINAL_CYAN = 36,
};

/* 0: it is no terminal. */
size_t terminal_width(int fd);
/* Sets c->columns and c->has_colour. They stay when a pager or a pipe takes the place of stdout. */
void terminal_detect(struct client *c);
void terminal_set_colour(const struct client *c, enum terminal_colour colour);
/* Whether a person is there to answer a question. */
bool terminal_can_ask(void);
/* Ends the line that has been begun with a question. 0, or an exit status unless the answer is yes.
 */
int terminal_confirm(struct client *c);
/* Appends a text with its lines broken at spaces, so that they fit `width`. The text begins at the
 * column `indent`, and so does the rest of a broken line. A word that is too long stays whole. */
void terminal_fold(struct buf *out, const char *text, size_t indent, size_t width);
/* Prints lines. What goes beyond `width`, unless that is 0, is indented below its line. */
void terminal_write(FILE *to, const char *lines, size_t width);
/* How many columns so many bytes of UTF-8 take, if no character is wide. */
size_t terminal_columns_of(const char *text, size_t len);

#endif
