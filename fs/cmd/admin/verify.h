/* Verifies a backup by restoring it into a scratch directory. That checks all that `restore`
 * checks, and leaves the file as it is. */
#ifndef QFS_FS_CMD_ADMIN_VERIFY_H
#define QFS_FS_CMD_ADMIN_VERIFY_H

#include "fs/cmd/base/client.h"

struct verified {
    int64_t rev;
    int64_t time_ns; /* of the last entry of the log that it has; 0: unknown */
    int64_t n_files;
};

/* The scratch directory is made in `scratch_in`. Returns 0 or an exit status. */
int verify_backup(struct client *c, const char *file, const char *scratch_in, struct verified *out);
/* Prints "revision 12 of 2026-11-22T10:00:00+00:00, 3 files" and a newline. */
void verify_print(const struct verified *v);

/* `quorumfs check FILE`. Returns the exit status. */
int verify_run(struct client *c, const char *file);

#endif
