/* The table of commands. Completion reads the options from the help, so each stands there. */
#include <string.h>

#include "fs/cmd/client/client.h"

#define TAKES(option) (UINT64_C(1) << CLIENT_##option)

#define JSON_HELP "  --json          prints JSON\n"
#define DRY_RUN_HELP "  -n, --dry-run   says what would be done, and changes nothing\n"
#define MESSAGE_HELP \
    "  -m, --message WHY\n                  is kept with the revision, and quorumfs log shows " \
    "it\n"
#define LEASED_HELP \
    "  --leased        treats files with a lease like all others; default: leaves them\n"
#define MOUNT_HELP \
    "  --mount MOUNTPOINT\n" \
    "                  default: the mount of the working directory, or the only one\n"
#define DIR_HELP "\nFor a member of quorumfs serve, give its data directory as MOUNTPOINT.\n"
#define PATH_HELP \
    "\nOutside of a mount, a relative path in the tree begins at the root of the tree.\n"
#define REV_HELP \
    "\nREV is a revision (1042), head, head-N, a time as date -Is prints it, a local time\n" \
    "(\"2026-11-22 10:00\"), \"10m ago\", \"2 days ago\" or yesterday (24 hours ago)."

static const struct client_command commands[] = {
    {.name = "status",
     .run = client_status,
     .max_words = 1,
     .options = TAKES(JSON) | TAKES(WAIT) | TAKES(TIMEOUT) | TAKES(READERS) | TAKES(READER),
     .usage = "[MOUNTPOINT] [--readers | --reader NAME] [--json] [--wait [--timeout TIME]]",
     .summary = "Shows the members of the cluster, who leads, who lags, and what is wrong.",
     .text = "Without MOUNTPOINT: of each mount of this machine.\n"
             "Exit status 1 if something is wrong.\n"
             "  --readers       asks all readers, and lists them; for root, on a member\n"
             "  --reader NAME   the same for one, by name or id; exit status 1 unless it is ok\n"
             "  --json          prints a line of JSON for each mount\n"
             "  --wait          waits until the tree is mounted and the cluster is healthy\n"
             "  --timeout TIME  gives up waiting after that time, as 30s\n" DIR_HELP},
    {.name = "publish",
     .run = client_publish,
     .needed = {"SRC", "DEST"},
     .max_words = 2,
     .options = TAKES(MOUNT) | TAKES(DRY_RUN) | TAKES(JSON) | TAKES(MESSAGE) | TAKES(EXCLUDE) |
                TAKES(WAIT) | TAKES(UNDO) | TAKES(TIMEOUT) | TAKES(MAX_DELETE) | TAKES(LEASED),
     .usage = "SRC DEST [-m WHY] [--exclude PATTERN]... [--max-delete N] [--wait [--undo]] [-n] "
              "[--json]",
     .summary = "Makes DEST in the tree a copy of the directory or file SRC, in one revision.",
     .text = "What SRC does not have is removed from DEST. A file that is the same is not "
             "written.\n"
             "  --wait          waits until the followers without a delay run it; fails if one "
             "refuses,\n"
             "                  or if nobody runs it\n"
             "  --timeout TIME  how long to wait for them; default 1m\n"
             "  --undo          rolls back if the wait fails or is interrupted\n"
             "  --exclude PATTERN\n"
             "                  neither copies nor removes names that match, such as .git or '*~'\n"
             "  --max-delete N  changes nothing if more than N names would be removed\n" LEASED_HELP
                 MESSAGE_HELP DRY_RUN_HELP JSON_HELP MOUNT_HELP PATH_HELP},
    {.name = "follow",
     .run = client_follow,
     .needed = {"PATH", "DIR"},
     .max_words = 2,
     .options =
         TAKES(MOUNT) | TAKES(CHECK) | TAKES(RELOAD) | TAKES(DELAY) | TAKES(ONCE) | TAKES(TIMEOUT),
     .usage = "PATH DIR [--check COMMAND] [--reload COMMAND] [--delay TIME] [--once]",
     .summary = "Keeps the local directory DIR a copy of PATH, and switches only to what works.",
     .text = "If the check or the reload fails, the last good revision stays or comes back.\n"
             "  --check COMMAND\n"
             "                  runs in the new copy, before the switch\n"
             "  --reload COMMAND\n"
             "                  runs in DIR, after the switch\n"
             "  --timeout TIME  how long each of them may take; default 30s\n"
             "  --delay TIME    takes a revision only when it has been the newest for so long\n"
             "  --once          ends after one round, with status 1 if it has refused\n" MOUNT_HELP
                 PATH_HELP},
    {.name = "rollout",
     .run = client_rollout,
     .needed = {"PATH"},
     .max_words = 1,
     .options = TAKES(MOUNT) | TAKES(JSON),
     .usage = "PATH [--json]",
     .summary = "Shows how many followers run the newest revision of PATH, and who has refused it.",
     .text =
         "For root, on a member. Exit status 1 if one has refused, or does not answer.\n" JSON_HELP
             MOUNT_HELP PATH_HELP},
    {.name = "log",
     .run = client_log,
     .max_words = 1,
     .options =
         TAKES(MOUNT) | TAKES(JSON) | TAKES(FOLLOW) | TAKES(PATCH) | TAKES(LAST) | TAKES(SINCE),
     .usage = "[PATH] [-f] [-p] [--last N] [--since REV] [--json]",
     .summary = "Shows who changed what and when, newest first.",
     .text = "Without PATH: in the whole tree.\n"
             "  -f, --follow    shows the last 10 revisions, oldest first, and then each new one\n"
             "  -p, --patch     shows the differences, too\n"
             "  --last N        shows N revisions at most\n"
             "  --since REV     shows only what came after REV\n"
             "  --json          prints a line of JSON for each revision\n" MOUNT_HELP REV_HELP
                 PATH_HELP},
    {.name = "diff",
     .run = client_diff,
     .needed = {"REV"},
     .max_words = 2,
     .options = TAKES(MOUNT) | TAKES(JSON),
     .usage = "REV[..REV] [PATH] [--json]",
     .summary = "Shows what has changed since a revision, or between two, as a unified diff.",
     .text = "Without PATH: in the whole tree.\n"
             "  --json          prints only the names that differ, as JSON\n" MOUNT_HELP REV_HELP
                 PATH_HELP},
    {.name = "rollback",
     .run = client_rollback,
     .needed = {"PATH", "REV"},
     .max_words = 2,
     .options = TAKES(MOUNT) | TAKES(DRY_RUN) | TAKES(JSON) | TAKES(MESSAGE) | TAKES(LEASED),
     .usage = "PATH REV [-m WHY] [-n] [--json]",
     .summary = "Puts a file or directory back as it was at REV, in one revision.",
     .text =
         "PATH may have been removed since. A rollback is a new revision, so it can be "
         "undone.\n" LEASED_HELP MESSAGE_HELP DRY_RUN_HELP JSON_HELP MOUNT_HELP REV_HELP PATH_HELP},
    {.name = "lock",
     .run = client_lock,
     .needed = {"NAME"},
     .max_words = 1,
     .runs = true,
     .options = TAKES(MOUNT) | TAKES(LIMIT) | TAKES(VALUE) | TAKES(TIMEOUT),
     .usage = "NAME [--limit N] [--value TEXT] [--timeout TIME] -- COMMAND...",
     .summary = "Runs COMMAND while it holds a lock of the whole cluster.",
     .text = "COMMAND finds the fencing token in QUORUMFS_TOKEN. The exit status is that of "
             "COMMAND.\n"
             "The lock is held until all that COMMAND has started has ended.\n"
             "If the lock is lost, COMMAND is ended, and the exit status is 1.\n"
             "  --limit N       lets N commands run at once; all of them give the same N\n"
             "  --value TEXT    is what others read in .quorum/locks/NAME meanwhile\n"
             "  --timeout TIME  gives up waiting after that time, with exit status 75; 0 does not "
             "wait\n" MOUNT_HELP},
    {.name = "announce",
     .run = client_announce,
     .needed = {"PATH", "VALUE"},
     .max_words = 2,
     .runs = true,
     .options = TAKES(MOUNT) | TAKES(TTL),
     .usage = "PATH VALUE [--ttl TIME] -- COMMAND...",
     .summary = "Runs COMMAND, and keeps a file with the line VALUE in the tree while it runs.",
     .text = "The exit status is that of COMMAND. Missing directories of PATH are made.\n"
             "  --ttl TIME      how long the file stays when this machine dies; default "
             "10s\n" MOUNT_HELP PATH_HELP},
    {.name = "backup",
     .run = client_backup,
     .needed = {"FILE"},
     .max_words = 2,
     .options = TAKES(JSON),
     .usage = "[MOUNTPOINT] FILE [--json]",
     .summary = "Writes a verified copy of the tree and its history to FILE.",
     .text = "If FILE is a directory, the copy gets a name with the date and the revision.\n"
             "To restore it: quorumfs init DIR --from FILE\n" JSON_HELP DIR_HELP},
    {.name = "remove",
     .run = client_remove,
     .max_words = 1,
     .options = TAKES(MOUNT) | TAKES(DRY_RUN) | TAKES(AWAY_FOR),
     .usage = "MEMBER|--away-for TIME [-n]",
     .summary = "Takes a member or a reader out of the cluster for good.",
     .text = "MEMBER is a number, a host name or an address, as quorumfs status shows them.\n"
             "A reader is given by its number or name.\n"
             "It is refused if the other members would have no majority.\n"
             "  --away-for TIME  removes all readers that have been away for so long\n" DRY_RUN_HELP
                 MOUNT_HELP DIR_HELP},
    {.name = "config",
     .run = client_config,
     .max_words = 2,
     .options = TAKES(MOUNT),
     .usage = "[NAME [VALUE]]",
     .summary = "Shows the settings, or changes one of the cluster.",
     .text = "Without NAME it shows all, and without VALUE one.\n" MOUNT_HELP DIR_HELP},
    {.name = "control",
     .run = client_control,
     .needed = {"FILE"},
     .max_words = 2,
     .options = TAKES(MOUNT),
     .usage = "FILE [LINE]",
     .summary = "Shows a control file, or writes a line to it.",
     .text = "FILE is a path below .quorum, like health or members/2/role.\n" MOUNT_HELP DIR_HELP},
    {.name = "migrate",
     .run = client_migrate,
     .needed = {"OLD", "NEW"},
     .max_words = 2,
     .options = TAKES(CACERT) | TAKES(CERT) | TAKES(KEY) | TAKES(USER) | TAKES(TO_CACERT) |
                TAKES(TO_CERT) | TAKES(TO_KEY) | TAKES(TO_USER) | TAKES(ONCE) | TAKES(REPLACE),
     .usage = "OLD NEW [--once] [--replace] [OPTION]...",
     .summary = "Moves the keys, leases, users and roles of an etcd into a new cluster.",
     .text = "OLD is a list of URLs, or a file of etcdctl snapshot save. It is only read.\n"
             "NEW is a list of URLs at which members serve etcd's API.\n"
             "It follows a running etcd until Ctrl-C, and ends by comparing both sides.\n"
             "  --once          does not follow\n"
             "  --replace       takes a NEW that has keys, and deletes what OLD lacks\n"
             "  --cacert FILE, --cert FILE, --key FILE, --user NAME[:PASSWORD]\n"
             "                  for OLD, as with etcdctl\n"
             "  --to-cacert FILE, --to-cert FILE, --to-key FILE, --to-user NAME[:PASSWORD]\n"
             "                  the same for NEW\n"},
    {.name = "stop",
     .run = client_stop,
     .options = TAKES(KEEP_MOUNT),
     .max_words = 1,
     .usage = "[--keep-mount] [MOUNTPOINT]",
     .summary = "Ends the member and unmounts its tree, also if the tree is in use.",
     .text =
         "It returns when the member has ended. The member stays in the cluster.\n"
         "  --keep-mount  leaves the mount to the next quorumfs mount; needs the setting linger\n"
         "Without MOUNTPOINT: the mount of the working directory, or the only one.\n" DIR_HELP},
    {0},
};

const struct client_command *client_commands(void)
{
    return commands;
}

const struct client_command *client_find(const char *name)
{
    for (const struct client_command *command = commands; command->name; command++)
        if (!strcmp(command->name, name))
            return command;
    return NULL;
}
