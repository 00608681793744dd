/* The rows of the table of commands, and what several files of them share. */
#ifndef QFS_FS_CMD_ROWS_H
#define QFS_FS_CMD_ROWS_H

#include "fs/cmd/cli/commands.h"

/* Each ends with a row that has no name. */
extern const struct command rows_machine[], rows_cluster[], rows_files[];

#define NAME_FLAGS (COMMAND_USES_MOUNT | COMMAND_TAKES_NAMES)
#define JSON_OPTION CLIENT_JSON, 0, "json", NULL, "prints JSON"
#define DRY_RUN_OPTION \
    CLIENT_DRY_RUN, 'n', "dry-run", NULL, "says what would be done, and changes nothing"
#define DIR_NOTE "For a member of quorumfs serve, give its data directory as MOUNTPOINT.\n"
#define REV_NOTE \
    "REV is a revision (1042), head, head-N, a time as date -Is prints it, a local time " \
    "(\"2026-11-22 10:00\"), \"10m ago\", \"2 days ago\" or yesterday (24 hours ago).\n"

#endif
