/* Hands a new secret to the user: in the file of -o, or on standard output. The file is written
 * before the secret takes effect, and gets its name afterwards. So a failure leaves the old file
 * and the old secret in use. */
#ifndef QFS_FS_CMD_ADMIN_SECRET_FILE_H
#define QFS_FS_CMD_ADMIN_SECRET_FILE_H

#include "fs/cmd/base/client.h"

struct secret_file {
    const char *text;
    const char *path; /* NULL: standard output */
    char *temporary;
};

/* These return 0 or an exit status. */
int secret_file_prepare(struct client *c, const char *text, struct secret_file *out);
int secret_file_deliver(struct client *c, const struct secret_file *f);

#endif
