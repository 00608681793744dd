/* One request of a command that has no mount. It comes by the socket or with an access token, and
 * its thread may wait for the cluster. fs/common/served_socket.h has the protocol. */
#ifndef QFS_FS_SERVICE_REQUEST_REQUEST_H
#define QFS_FS_SERVICE_REQUEST_REQUEST_H

#include "fs/service/service.h"

struct request {
    struct service sv;
    struct cancel cancel; /* the client has gone, or the member stops */

    /* The answer. */
    struct buf content, why;
    int file; /* a copy of the database that follows `content`, if file_bytes is not 0 */
    int64_t file_bytes;
};

/* A NUL has to follow the text. r->content gets the whole answer, with its first line. 0 or
 * QE_NOMEM. */
int request_answer(struct request *r, char *text, size_t len);

/* ---- files.c: `path` is below .quorum ---- */

int request_read_file(struct request *r, const char *path);
int request_write_file(struct request *r, const char *path, const char *text, size_t len);

#endif
