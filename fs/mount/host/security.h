/* What users have to know about SELinux and AppArmor, whose refusals name no cause. */
#ifndef QFS_FS_SECURITY_H
#define QFS_FS_SECURITY_H

#include "fs/common/settings/opts.h"

/* Warns if SELinux enforces its policy, and the mount has no label. */
void security_check_label(const struct fs_options *opt);
/* These append to the message about a refused mount: by mount(2) with `error`, or by fusermount3.
 */
void security_explain_mount(const struct fs_options *opt, int error, struct buf *why);
void security_explain_fusermount(struct buf *why);

#endif
