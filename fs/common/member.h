/* What `mount` and `serve` do alike to run their member. */
#ifndef QFS_FS_MEMBER_H
#define QFS_FS_MEMBER_H

#include <sys/signalfd.h>

#include "fs/common/settings/opts.h"
#include "replica/replica.h"

/* Blocks the signals that stop a member, and returns a signalfd for them, or -1. Call it before
 * there are threads. */
int member_signals(bool has_children); /* then SIGCHLD comes there too */
/* Logs a signal from there, other than SIGCHLD. `sender` is the name of its process. */
void member_log_signal(const char *area, const struct signalfd_siginfo *info, const char *sender);
/* Starts the member with the settings of `opt`, and with the hooks and data that `options` has.
 * Tells the user if it has no majority or no network. `*out` may be set after an error, too. */
int member_start(struct fs_options *opt, struct replica_options *options, struct replica **out,
                 struct buf *why);
/* The exit status of a member that could not start, or has failed while it ran. */
int member_exit_status(int err);

#endif
