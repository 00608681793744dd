/* A token without --history may not read the log. It gets what a follower gets, so its events are
 * the differences between two states. */
#ifndef QFS_FS_CMD_ENDPOINT_REQUEST_STATES_H
#define QFS_FS_CMD_ENDPOINT_REQUEST_STATES_H

#include "fs/cmd/endpoint/endpoint_internal.h"

extern const struct states_ops token_states_ops;

#endif
