/* What `quorumfs join` says when it has made the directory of a reader. */
#ifndef QFS_FS_JOINED_H
#define QFS_FS_JOINED_H

#include "fs/common/settings/opts.h"
#include "replica/replica.h"

struct replica_join joined_request(const struct fs_options *o); /* it borrows from `o` */
/* Notes the settings that the join token brings along. 0 or QE_NOMEM. */
int joined_take_carried(struct fs_options *o);
/* Saves the settings in DIR, and calls `make`. If that fails, the former settings are put back. */
int joined_with_settings(struct fs_options *o, int (*make)(void *data, struct buf *why), void *data,
                         struct buf *why);
void joined_tell_reader(const struct fs_options *o, uint32_t id);

#endif
