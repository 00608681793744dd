/* The parser of the command line. A person types `quorumfs COMMAND ...`. mount(8) calls
 * `mount.fuse.quorumfs DIR MNT -o ...`, or its helper mount.fuse calls `quorumfs DIR MNT -o ...`.
 */
#ifndef QFS_FS_CMDLINE_H
#define QFS_FS_CMDLINE_H

#include "fs/cmd/cli/commands.h"

/* Fills in `c`, of which only `why` is set, and finds the command to run. After --help or --version
 * that is `help` or `version`. Returns 0 or an exit status. */
int cmdline_parse(struct client *c, int argc, char *const argv[], const struct command **command);

#endif
