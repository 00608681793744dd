/* Cuts a control file down to what concerns the paths of a token. */
#ifndef QFS_FS_SERVICE_REQUEST_FILTER_H
#define QFS_FS_SERVICE_REQUEST_FILTER_H

#include "fs/service/request/request.h"

/* Appends what the token may see of a line, which it may overwrite. 0 or QE_NOMEM. */
typedef int (*filter_line_cb)(const struct request *r, char *line, struct buf *out);

int filter_lines(struct request *r, filter_line_cb filter); /* those of r->content */

int filter_status(const struct request *r, char *line, struct buf *out);
int filter_follower(const struct request *r, char *line, struct buf *out);
int filter_token(const struct request *r, char *line, struct buf *out);

#endif
