/* The option --owner of publish and follow, and their warnings about owners and modes. */
#ifndef QFS_FS_CMD_FILES_OWNER_H
#define QFS_FS_CMD_FILES_OWNER_H

#include "fs/cmd/endpoint/compare.h"

/* Takes USER:GROUP, USER or :GROUP, by this machine's names or by numbers. What is not named, and
 * all of `keep`, is OWNER_ANY. 0 or an exit status. */
int owner_parse(struct client *c, const char *text, struct owner *out);

/* Warns if the changes give names another owner than they have in `before`. For a new name, that of
 * `top` counts. */
void owner_warn_of_changes(struct comparison *k, struct side *before, const char *top);

/* Whether the new mode and group of a file or directory let users read who could not before. */
bool owner_has_more_readers(const struct stat *was, const struct stat *is);
/* Warns of `n` such names, by one of them. */
void owner_warn_of_file(struct client *c, const char *path, const struct stat *was,
                        const struct stat *is, size_t n, const char *advice);
/* Warns of those among the changes. */
void owner_warn_of_readers(struct comparison *k, struct side *before, const char *advice);
/* Such a warning names the first file, or else the first directory. */
bool owner_is_better_example(const struct stat *st, const struct stat *chosen);

#endif
