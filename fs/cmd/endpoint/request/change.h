/* An update without a mount collects one Change of request.proto. Only what is not `same` is sent,
 * and the other names become conditions. If the answer is lost, the Change is sent again. */
#ifndef QFS_FS_CMD_ENDPOINT_REQUEST_CHANGE_H
#define QFS_FS_CMD_ENDPOINT_REQUEST_CHANGE_H

#include "fs/cmd/endpoint/endpoint_internal.h"

extern const struct update_ops request_update_ops;

#endif
