/* Fills in c->member for the commands that take settings. Paths stay as they were typed, and
 * opts_load checks the values later. What returns an int returns 0 or an exit status. */
#ifndef QFS_FS_MEMBER_OPTIONS_H
#define QFS_FS_MEMBER_OPTIONS_H

#include "fs/cmd/base/client.h"

void member_options_begin(struct client *c, bool from_mount8);
/* `where` is for messages, as "--timeout". */
int member_options_take_setting(struct client *c, const char *name, const char *value,
                                const char *where);
/* Takes the value of one -o. */
int member_options_take_list(struct client *c, const char *list);
/* Takes the words and the other options, when all are parsed. */
int member_options_finish(struct client *c);

/* Prints a line for each word of -o that has an effect: `prefix`, and the word. */
void member_options_print(const char *prefix);

#endif
