/* Cuts a control file down to what concerns the paths of a token. */
#ifndef QFS_FS_SERVICE_REQUEST_FILTER_H
#define QFS_FS_SERVICE_REQUEST_FILTER_H

#include "fs/service/request/request.h"

/* These replace r->content. 0 or QE_NOMEM. */
int filter_status(struct request *r);
int filter_followers(struct request *r);
int filter_tokens(struct request *r);

#endif
