/* Makes `listen` and `advertise` such that the other members reach this one. */
#ifndef QFS_FS_REACH_H
#define QFS_FS_REACH_H

#include "fs/common/settings/opts.h"

/* For init: fills in `listen` and `advertise`. `address` is this member's in the list of --cluster,
 * or "". QE_INVAL with a sentence, QE_NOMEM. */
int reach_settle(struct fs_options *o, const char *address, struct buf *why);

/* For a mount: writes `listen` = `wider` to quorumfs.conf, and the old `listen` as `advertise`.
 * False: `listen` comes from elsewhere, or the file cannot be written. */
bool reach_widen(const struct fs_options *o, const char *listen, const char *wider);

/* Whether a new cluster of one is closed: --closed says so, or its address is reached from other
 * machines and `insecure` is not set. */
bool reach_is_closed(const struct fs_options *o);
/* Whether the new member or reader has TLS, for that reason, by --key or by a join token. */
bool reach_has_tls(const struct fs_options *o);
/* Whether the new member may speak with other machines: sealed, or in the clear if that is wanted. */
bool reach_goes_out(const struct fs_options *o);

#endif
