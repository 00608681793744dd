/* What `quorumfs init --join` says when it has made the directory of a reader. */
#ifndef QFS_FS_JOINED_H
#define QFS_FS_JOINED_H

#include "fs/settings/opts.h"

void joined_tell_reader(const struct fs_options *o, uint32_t id);

#endif
