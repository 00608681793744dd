/* The files that a rollback can do without, if its user may not read them. Any other such file
 * makes it fail. */
#ifndef QFS_FS_CMD_FILES_UNREADABLE_H
#define QFS_FS_CMD_FILES_UNREADABLE_H

#include "fs/cmd/files/copy.h"

struct unreadable {
    struct copy *copy;
    struct patch touched; /* since the revision of the source; read when it is first needed */
};

/* Spares editors' swap files, each with a warning. To a user who may not read one, the log cannot
 * say that it belongs to a save, so it names a revision that has it. */
void unreadable_spare_swap_files(struct copy *p);
/* Spares a file that both sides have, or fails if it may have changed. Returns
 * 0 or an exit status. */
int unreadable_spare_unchanged(struct unreadable *u, struct change *x);
void unreadable_fini(struct unreadable *u);

#endif
