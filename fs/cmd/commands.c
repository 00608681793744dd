#include "fs/cmd/commands.h"

#include <string.h>

#include "fs/cmd/check.h"
#include "fs/cmd/help.h"
#include "fs/cmd/init.h"
#include "fs/cmd/start.h"

#define JSON_OPTION CLIENT_JSON, 0, "json", NULL, "prints JSON"
#define DRY_RUN_OPTION \
    CLIENT_DRY_RUN, 'n', "dry-run", NULL, "says what would be done, and changes nothing"
#define MESSAGE_OPTION \
    CLIENT_MESSAGE, 'm', "message", "WHY", "is kept with the revision, and quorumfs log shows it"
#define LINE_OPTION CLIENT_LINE, 0, "line", "FILE", "is the same as --token-file"
#define NOW_OPTION CLIENT_NOW, 0, "now", NULL, "followers take it without their delay"
#define WAIT_OPTION \
    CLIENT_WAIT, 0, "wait", NULL, \
        "waits until the followers without a delay run it; fails if one refuses, or if nobody " \
        "runs it"
#define WAIT_TIMEOUT_OPTION \
    CLIENT_TIMEOUT, 0, "timeout", "TIME", "how long to wait for them; default 1m"
#define TRUST_OPTION \
    CLIENT_TRUST, 0, "trust", "USER", \
        "also waits for this user's followers; default: only for those of root, system " \
        "accounts, the path's owner and yourself"
#define LEASED_OPTION \
    CLIENT_LEASED, 0, "leased", NULL, \
        "treats files with a lease like all others; default: leaves them"

#define OUTPUT_OPTION \
    CLIENT_OUTPUT, 'o', "output", "FILE", \
        "gets the token, with the mode 0600; default: standard output"
#define KEY_FLAGS (COMMAND_USES_MOUNT | COMMAND_TAKES_TOKEN | COMMAND_TELLS_OUTAGE)
#define AT_OPTION CLIENT_AT, 0, "at", "REV", "as it was at that revision"
#define IF_REVISION_OPTION \
    CLIENT_IF_REVISION, 0, "if-revision", "N", \
        "only if revision N has changed it last, as get --json shows; 0: only if it is absent"
#define KEY_NOTE \
    "Exit status 3: the token is not known; 4: PATH is missing; 5: the condition has\nfailed; 6: " \
    "the cluster cannot be reached.\n"
#define DIR_NOTE "For a member of quorumfs serve, give its data directory as MOUNTPOINT.\n"
#define PATH_NOTE \
    "Outside of a mount, a relative path in the tree begins at the root of the tree.\n"
#define REV_NOTE \
    "REV is a revision (1042), head, head-N, a time as date -Is prints it, a local time\n" \
    "(\"2026-11-22 10:00\"), \"10m ago\", \"2 days ago\" or yesterday (24 hours ago).\n"

static const struct command commands[] = {
    {.name = "mount",
     .run = start_mount,
     .task = TASK_RUN,
     .flags = COMMAND_SETTINGS | COMMAND_HELP_FIRST,
     .max_words = 2,
     .needed = {"DIR", "MOUNTPOINT"},
     .completes = "DIR",
     .usage = "DIR MOUNTPOINT [-f] [-o OPT,...] [--NAME VALUE]...",
     .summary = "Mounts the tree of the data directory DIR.",
     .text =
         "Makes a cluster of one if DIR is empty or missing, and MOUNTPOINT if it is missing.\n",
     .options = {{CLIENT_FOREGROUND, 'f', NULL, NULL, "stays in the foreground and logs to stderr"},
                 {CLIENT_MOUNT_OPTIONS, 'o', NULL, "OPT,...",
                  "nocreate: makes neither; create: makes both, also for mount(8)\n"
                  "protect: makes MOUNTPOINT immutable, so that nothing is written into it while "
                  "the member is down\n"
                  "also show-control, ro, allow_other, default_permissions, noexec, noatime, the "
                  "generic ones of mount(8), and every NAME=VALUE of the settings below"}}},

    {.name = COMMAND_MOUNT_HELPER,
     .run = start_mount,
     .flags = COMMAND_SETTINGS | COMMAND_HELP_FIRST | COMMAND_HIDDEN,
     .max_words = 2,
     .needed = {"DIR", "MOUNTPOINT"},
     .usage = "DIR MOUNTPOINT [-sfnv] [-N FILE] [-o OPT,...]",
     .summary = "Mounts for mount(8).",
     .options = {{CLIENT_MOUNT_OPTIONS, 'o', NULL, "OPT,...", "as for quorumfs mount"},
                 {CLIENT_FAKE, 'f', NULL, NULL, "checks the arguments, and mounts nothing"},
                 {CLIENT_NAMESPACE, 'N', NULL, "FILE", "mounts in that mount namespace"},
                 {CLIENT_IGNORED, 't', NULL, "TYPE", "is ignored"},
                 {CLIENT_IGNORED, 's', NULL, NULL, "is ignored"},
                 {CLIENT_IGNORED, 'n', NULL, NULL, "is ignored"},
                 {CLIENT_IGNORED, 'v', NULL, NULL, "is ignored"}}},

    {.name = "serve",
     .run = start_serve,
     .task = TASK_RUN,
     .flags = COMMAND_SETTINGS | COMMAND_HELP_FIRST,
     .max_words = 1,
     .needed = {"DIR"},
     .completes = "DIR",
     .usage = "DIR [-o OPT,...] [--NAME VALUE]...",
     .summary = "Runs the member of DIR without a mount, and serves etcd's API.",
     .text = "The API is at --etcd, by default " SERVE_DEFAULT_URL ".\n"
             "Needs neither FUSE nor root. Stays in the foreground.\n"
             "Makes a cluster of one if DIR is empty or missing.\n",
     .options = {{CLIENT_MOUNT_OPTIONS, 'o', NULL, "OPT,...",
                  "nocreate, ro, allow_other, and every NAME=VALUE of the settings below"}}},

    {.name = "protect",
     .run = start_protect,
     .task = TASK_RUN,
     .max_words = 1,
     .needed = {"MOUNTPOINT"},
     .completes = "DIR",
     .usage = "MOUNTPOINT",
     .summary = "Makes all calls below MOUNTPOINT fail whenever no tree is mounted there.",
     .text = "This lasts until umount or a reboot. It is for root.\n"},

    {.name = "init",
     .run = init_run,
     .task = TASK_RUN,
     .flags = COMMAND_SETTINGS | COMMAND_HELP_FIRST,
     .max_words = 1,
     .needed = {"DIR"},
     .completes = "DIR",
     .usage = "DIR [--NAME VALUE]...\n"
              "DIR --cluster HOST,HOST,... --key FILE [--id N] [--NAME VALUE]...\n"
              "DIR --id N --cluster 1=HOST:PORT,2=HOST:PORT,... [--token TEXT] [--NAME VALUE]...\n"
              "DIR --join INVITATION|HOST:PORT [--listen HOST:PORT] [--NAME VALUE]...\n"
              "DIR --join-file FILE [--replace] [--listen HOST:PORT] [--NAME VALUE]...\n"
              "DIR --from SNAPSHOT.db|OLDDIR [--bump-revision N] [--NAME VALUE]...",
     .summary = "Makes the data directory DIR of a member or a reader.",
     .text = "Without options, it is that of a new cluster of one.\n",
     .options = {{CLIENT_CLUSTER, 0, "cluster", "LIST",
                  "makes one member of a new cluster; the list is the same on every member"},
                 {CLIENT_TOKEN, 0, "token", "TEXT",
                  "tells such a cluster from others; it is the same on every member"},
                 {CLIENT_KEY, 0, "key", "FILE",
                  "closes such a cluster; FILE is the same on every member. The first one of the "
                  "list makes it"},
                 {CLIENT_JOIN, 0, "join", "INVITATION",
                  "joins a running cluster by the line that quorumfs invite has printed there, or, "
                  "if the cluster is open, by the HOST:PORT of any member"},
                 {CLIENT_JOIN_FILE, 0, "join-file", "FILE",
                  "the same with the line in a file, where other users do not see it; --join - "
                  "reads standard input"},
                 {CLIENT_REPLACE, 0, "replace", NULL,
                  "with a line for readers: a reader that is in DIR joins anew if it has to, as "
                  "after a restore"},
                 {CLIENT_CLOSED, 0, "closed", "yes|no",
                  "yes: members speak TLS, and only who is invited can join. The default where "
                  "other machines can reach it, unless insecure = yes"},
                 {CLIENT_OWNER, 0, "owner", "UID:GID",
                  "of the root directory of a new tree; default: the user of this command"},
                 {CLIENT_FROM, 0, "from", "FILE",
                  "takes the tree and the history of a snapshot, or of the data directory of a "
                  "member that is not running"},
                 {CLIENT_BUMP_REVISION, 0, "bump-revision", "N",
                  "the revision jumps ahead by N, so that no fencing token comes twice; default "
                  "with --from: 1000000000"}}},

    {.name = "invite",
     .run = client_invite,
     .task = TASK_CLUSTER,
     .flags = COMMAND_USES_MOUNT | COMMAND_MOUNT_WORD | COMMAND_HELP_FIRST,
     .max_words = 1,
     .completes = "MOUNTPOINT",
     .usage =
         "[MOUNTPOINT] [--for TIME] [--uses N]\n"
         "[MOUNTPOINT] --reader [--leaf] [--read-only] [--reads local] [--forget-after TIME] ...\n"
         "[MOUNTPOINT] --name NAME [--only PATH]... [--write PATH]... [--for TIME]\n"
         "[MOUNTPOINT] --members",
     .summary = "Prints a line with which another machine joins the cluster, or gets a part of it.",
     .options = {{CLIENT_NAME, 0, "name", "NAME",
                  "of a line for follow and announce, which need no mount then"},
                 {CLIENT_ONLY, 0, "only", "PATH", "that line may read this; %h stands for NAME"},
                 {CLIENT_WRITE, 0, "write", "PATH",
                  "that line may announce there; a reader may write only there"},
                 {CLIENT_MEMBERS, 0, "members", NULL,
                  "prints today's members, for the file of a line"},
                 {CLIENT_READER, 0, "reader", NULL,
                  "as a reader: it mounts the tree and does not vote, so there can be thousands. "
                  "Root of its machine can read and change the whole tree"},
                 {CLIENT_LEAF, 0, "leaf", NULL, "the reader feeds no other readers"},
                 {CLIENT_READ_ONLY, 0, "read-only", NULL,
                  "the reader changes nothing, and takes no locks"},
                 {CLIENT_READS, 0, "reads", "local",
                  "the reader goes on serving while it is cut off, however old its files are"},
                 {CLIENT_FORGET_AFTER, 0, "forget-after",
                  "TIME", "the members remove the reader when it has been away for so long"},
                 {CLIENT_FOR, 0, "for",
                  "TIME", "how long it can be used; default 1h, and for ever with --name"},
                 {CLIENT_USES, 0, "uses", "N", "by how many machines; default 1"},
                 {OUTPUT_OPTION}},
     .notes = DIR_NOTE},

    {.name = "token",
     .run = client_token,
     .task = TASK_CLUSTER,
     .flags = COMMAND_USES_MOUNT,
     .max_words = 2,
     .needed = {"create, list, update, rotate or revoke"},
     .usage = "create NAME RIGHT... [--for TIME] [--via HOST:PORT] [-o FILE]\n"
              "list [--json]\n"
              "update NAME [RIGHT]... [--for TIME]\n"
              "rotate NAME [--grace TIME] [--for TIME] [-o FILE]\n"
              "revoke NAME",
     .summary = "Manages access tokens, with which commands need neither a mount nor root.",
     .text = "update replaces the rights, and keeps the secret. rotate does the opposite.\n"
             "In a PATH, %h stands for NAME. Each right with a PATH may be repeated.\n",
     .options = {{CLIENT_ONLY, 0, "read", "PATH",
                  "allows follow, get, ls and watch, for the present state"},
                 {CLIENT_WRITE, 0, "announce", "PATH", "allows announce"},
                 {CLIENT_HISTORY, 0, "history", "PATH",
                  "allows what --read does, and log, diff, rollout and --at"},
                 {CLIENT_PUBLISH, 0, "publish", "PATH",
                  "allows what --history does, and publish, rollback, put and rm"},
                 {CLIENT_BACKUP, 0, "backup", NULL,
                  "allows backup, and so shows every secret in the tree"},
                 {CLIENT_SINCE, 0, "since", "REV",
                  "the oldest revision that it may see; default: the present one"},
                 {CLIENT_FOR, 0, "for",
                  "TIME", "until it expires, or forever, which is the default"},
                 {CLIENT_VIA, 0, "via", "HOST:PORT",
                  "a lasting address of the members, such as a load balancer"},
                 {CLIENT_GRACE, 0, "grace",
                  "TIME", "how long the old secret still works; default 1h"},
                 {OUTPUT_OPTION},
                 {JSON_OPTION}},
     .notes = DIR_NOTE},
    {.name = "get",
     .run = client_get,
     .task = TASK_KEYS,
     .flags = KEY_FLAGS,
     .max_words = 1,
     .needed = {"PATH"},
     .usage = "PATH [--at REV] [--json]",
     .summary = "Prints the content of a file.",
     .options = {{AT_OPTION}, {JSON_OPTION}},
     .notes = KEY_NOTE REV_NOTE PATH_NOTE},
    {.name = "ls",
     .run = client_ls,
     .task = TASK_KEYS,
     .flags = KEY_FLAGS,
     .max_words = 1,
     .usage = "[-r] [PATH] [--at REV] [--json]",
     .summary = "Lists the paths in a directory.",
     .options = {{CLIENT_RECURSIVE, 'r', "recursive", NULL, "and in all directories below it"},
                 {AT_OPTION},
                 {JSON_OPTION}},
     .notes = KEY_NOTE REV_NOTE PATH_NOTE},
    {.name = "put",
     .run = client_put,
     .task = TASK_KEYS,
     .flags = KEY_FLAGS,
     .max_words = 2,
     .needed = {"PATH"},
     .usage = "PATH [VALUE] [--ttl TIME] [--if-revision N] [-m WHY] [--json]",
     .summary = "Writes a file, and makes the missing directories above it.",
     .text = "Without VALUE it reads standard input. It adds no newline.\n",
     .options = {{CLIENT_TTL, 0, "ttl", "TIME",
                  "the file is removed after that time, unless it is put again"},
                 {IF_REVISION_OPTION},
                 {MESSAGE_OPTION},
                 {JSON_OPTION}},
     .notes = KEY_NOTE PATH_NOTE},
    {.name = "rm",
     .run = client_rm,
     .task = TASK_KEYS,
     .flags = KEY_FLAGS,
     .max_words = 1,
     .needed = {"PATH"},
     .usage = "[-r] PATH [--if-revision N] [-m WHY] [--json]",
     .summary = "Removes a file or a directory, in one revision.",
     .options = {{CLIENT_RECURSIVE, 'r', "recursive", NULL, "is needed for a directory"},
                 {IF_REVISION_OPTION},
                 {MESSAGE_OPTION},
                 {JSON_OPTION}},
     .notes = KEY_NOTE PATH_NOTE},
    {.name = "watch",
     .run = client_watch,
     .task = TASK_KEYS,
     .flags = KEY_FLAGS,
     .max_words = 1,
     .needed = {"PATH"},
     .usage = "PATH [--since REV] [--json]",
     .summary = "Prints a line for each change at or below PATH, until it is stopped.",
     .options = {{CLIENT_SINCE, 0, "since", "REV", "begins with what came after REV"},
                 {CLIENT_JSON, 0, "json", NULL, "prints a line of JSON for each change"}},
     .notes = KEY_NOTE REV_NOTE PATH_NOTE},
    {.name = "check",
     .run = check_run,
     .task = TASK_DATA,
     .flags = COMMAND_HELP_FIRST,
     .max_words = 1,
     .needed = {"DIR or FILE"},
     .usage = "DIR|FILE | --settings DIR",
     .summary = "Names all damage in the unused data directory DIR, or verifies the backup FILE "
                "by a copy in TMPDIR.",
     .options = {{CLIENT_SETTINGS, 0, "settings", NULL,
                  "checks only DIR/quorumfs.conf, also while the member runs"}}},

    {.name = "status",
     .run = client_status,
     .task = TASK_CLUSTER,
     .flags = COMMAND_USES_MOUNT | COMMAND_MOUNT_WORD,
     .max_words = 1,
     .completes = "MOUNTPOINT",
     .usage = "[MOUNTPOINT] [--locks] [--parts] [--readers|--reader NAME] [--json]\n"
              "[MOUNTPOINT] [--majority] [--wait [--timeout TIME]]",
     .summary = "Shows the members of the cluster, who leads, who lags, and what is wrong.",
     .text = "Without MOUNTPOINT: of each mount of this machine.\n"
             "Exit status 1 if something is wrong.\n",
     .options = {{CLIENT_LOCKS, 0, "locks", NULL,
                  "lists who holds each lock, and who waits for it"},
                 {CLIENT_PARTS, 0, "parts", NULL,
                  "lists the lines, and who is connected; for root, on a member"},
                 {CLIENT_READERS, 0, "readers", NULL,
                  "asks all readers, and lists them; for root, on a member"},
                 {CLIENT_READER, 0, "reader", "READER",
                  "the same for one, by name or id; exit status 1 unless it is ok"},
                 {CLIENT_JSON, 0, "json", NULL, "prints a line of JSON for each mount"},
                 {CLIENT_MAJORITY, 0, "majority", NULL,
                  "is content with a tree that can be used, although it is not healthy"},
                 {CLIENT_WAIT, 0, "wait", NULL,
                  "waits until the tree is mounted and the cluster is healthy"},
                 {CLIENT_TIMEOUT, 0, "timeout",
                  "TIME", "gives up waiting after that time, as 30s"}},
     .notes = DIR_NOTE},

    {.name = "publish",
     .run = client_publish,
     .task = TASK_FILES,
     .flags = COMMAND_USES_MOUNT | COMMAND_TAKES_TOKEN,
     .max_words = 2,
     .needed = {"SRC", "DEST"},
     .usage = "SRC DEST [-m WHY] [--exclude PATTERN]... [--now] [--wait [--undo]] [-n] [--json]",
     .summary = "Makes DEST in the tree a copy of the directory or file SRC, in one revision.",
     .text = "What SRC does not have is removed from DEST.\n"
             "A file that is the same is not written.\n",
     .options = {{NOW_OPTION},
                 {WAIT_OPTION},
                 {WAIT_TIMEOUT_OPTION},
                 {TRUST_OPTION},
                 {CLIENT_UNDO, 0, "undo", NULL, "rolls back if the wait fails or is interrupted"},
                 {CLIENT_EXCLUDE, 0, "exclude", "PATTERN",
                  "neither copies nor removes names that match, such as .git or '*~'"},
                 {CLIENT_FILE_OWNER, 0, "owner", "USER:GROUP",
                  "of all names, or keep: the owners in DEST stay. Default: those of SRC for root "
                  "on a mount, and else keep"},
                 {CLIENT_MAX_DELETE, 0, "max-delete", "N",
                  "changes nothing if more than N names would be removed"},
                 {LEASED_OPTION},
                 {MESSAGE_OPTION},
                 {DRY_RUN_OPTION},
                 {JSON_OPTION}},
     .notes = PATH_NOTE},

    {.name = "follow",
     .run = client_follow,
     .task = TASK_FLEET,
     .flags = COMMAND_USES_MOUNT | COMMAND_TAKES_TOKEN,
     .max_words = 2,
     .usage = "PATH DIR [--plain] [--check COMMAND] [--reload COMMAND] [--delay TIME] [--once]\n"
              "--file FILE",
     .summary = "Keeps the local directory DIR a copy of PATH, and switches only to what works.",
     .text = "If the check or the reload fails, the last good revision stays or comes back.\n",
     .options =
         {{CLIENT_PLAIN, 0, "plain", NULL,
           "writes ordinary files, as rsync does. DIR may hold other files, and PATH may be one "
           "file"},
          {CLIENT_FILE_OWNER, 0, "owner", "USER:GROUP",
           "of the files, by local names, or keep: as in the tree"},
          {CLIENT_MODE, 0, "mode", "MODE", "of the files, like 640; default: as in the tree"},
          {CLIENT_STATE, 0, "state", "DIR",
           "has the copies that are not in use; default: below /var/lib/quorumfs-follow or "
           "~/.local/state"},
          {CLIENT_CHECK, 0, "check", "COMMAND", "runs in the new copy, before the switch"},
          {CLIENT_RELOAD, 0, "reload", "COMMAND", "runs in DIR, after the switch"},
          {CLIENT_TIMEOUT, 0, "timeout", "TIME", "how long each of them may take; default 30s"},
          {CLIENT_DELAY, 0, "delay", "TIME",
           "takes a revision only when it has been the newest for so long; with 1m..10m each "
           "machine has its own time in that span"},
          {LINE_OPTION},
          {CLIENT_FILE, 0, "file", "FILE", "has FROM, TO, CHECK and so on, as for the unit"},
          {CLIENT_ONCE, 0, "once", NULL, "ends after one round, with status 1 if it has refused"}},
     .notes = PATH_NOTE},

    {.name = "rollout",
     .run = client_rollout,
     .task = TASK_FLEET,
     .flags = COMMAND_USES_MOUNT | COMMAND_TAKES_TOKEN,
     .max_words = 1,
     .needed = {"PATH"},
     .usage = "PATH [--forget] [--json]",
     .summary = "Shows how many followers run the newest revision of PATH, and who has refused it.",
     .text = "On a mount it is for root. Exit status 1 if one has refused, or does not answer.\n",
     .options = {{CLIENT_FORGET, 0, "forget", NULL,
                  "forgets the lost followers with a token now, and not after a day"},
                 {JSON_OPTION}},
     .notes = PATH_NOTE},

    {.name = "log",
     .run = client_log,
     .task = TASK_FILES,
     .flags = COMMAND_USES_MOUNT | COMMAND_TAKES_TOKEN,
     .max_words = 1,
     .usage = "[PATH] [-f] [-p] [--last N] [--since REV] [--json]",
     .summary = "Shows who changed what and when, newest first.",
     .text = "Without PATH: in the whole tree.\n",
     .options = {{CLIENT_FOLLOW, 'f', "follow", NULL,
                  "shows the last 10 revisions, oldest first, and then each new one"},
                 {CLIENT_PATCH, 'p', "patch", NULL, "shows the differences, too"},
                 {CLIENT_LAST, 0, "last", "N", "shows N revisions at most"},
                 {CLIENT_SINCE, 0, "since", "REV", "shows only what came after REV"},
                 {CLIENT_JSON, 0, "json", NULL, "prints a line of JSON for each revision"}},
     .notes = REV_NOTE PATH_NOTE},

    {.name = "diff",
     .run = client_diff,
     .task = TASK_FILES,
     .flags = COMMAND_USES_MOUNT | COMMAND_TAKES_TOKEN,
     .max_words = 2,
     .needed = {"REV"},
     .usage = "REV[..REV] [PATH] [--json]",
     .summary = "Shows what has changed since a revision, or between two, as a unified diff.",
     .text = "Without PATH: in the whole tree.\n",
     .options = {{CLIENT_JSON, 0, "json", NULL, "prints only the names that differ, as JSON"}},
     .notes = REV_NOTE PATH_NOTE},

    {.name = "rollback",
     .run = client_rollback,
     .task = TASK_FILES,
     .flags = COMMAND_USES_MOUNT | COMMAND_TAKES_TOKEN,
     .max_words = 2,
     .needed = {"PATH"},
     .usage = "PATH [REV] [-m WHY] [--now] [--wait] [-n] [--json]",
     .summary = "Puts a file or directory back as it was at REV, in one revision.",
     .text = "Without REV it undoes the last change of PATH. PATH may have been removed since.\n"
             "A rollback is a new revision, so it can be undone.\n",
     .options = {{NOW_OPTION},
                 {WAIT_OPTION},
                 {WAIT_TIMEOUT_OPTION},
                 {TRUST_OPTION},
                 {LEASED_OPTION},
                 {MESSAGE_OPTION},
                 {DRY_RUN_OPTION},
                 {JSON_OPTION}},
     .notes = REV_NOTE PATH_NOTE},

    {.name = "lock",
     .run = client_lock,
     .task = TASK_JOBS,
     .flags = COMMAND_USES_MOUNT | COMMAND_RUNS,
     .max_words = 1,
     .needed = {"NAME"},
     .completes = "LOCK",
     .usage = "NAME [--limit N] [--value TEXT] [--timeout TIME] -- COMMAND...",
     .summary = "Runs COMMAND while it holds a lock of the whole cluster.",
     .text = "COMMAND finds the fencing token in QUORUMFS_TOKEN.\n"
             "The exit status is that of COMMAND.\n"
             "The lock is held until all that COMMAND has started has ended.\n"
             "If the lock is lost, COMMAND is ended, and the exit status is 1.\n",
     .options =
         {{CLIENT_LIMIT, 0, "limit", "N",
           "lets N commands run at once; all of them give the same N"},
          {CLIENT_VALUE, 0, "value", "TEXT", "is what others read in .quorum/locks/NAME meanwhile"},
          {CLIENT_TIMEOUT, 0, "timeout", "TIME",
           "gives up waiting after that time, with exit status 75; 0 does not wait"}}},

    {.name = "announce",
     .run = client_announce,
     .task = TASK_JOBS,
     .flags = COMMAND_USES_MOUNT | COMMAND_TAKES_TOKEN | COMMAND_RUNS,
     .max_words = 2,
     .needed = {"PATH", "VALUE"},
     .usage = "PATH VALUE [--ttl TIME] -- COMMAND...",
     .summary = "Runs COMMAND, and keeps a file with the line VALUE in the tree while it runs.",
     .text = "The exit status is that of COMMAND. Missing directories of PATH are made.\n",
     .options = {{CLIENT_TTL, 0, "ttl", "TIME",
                  "how long the file stays when this machine dies; default 10s, with a token 30s"},
                 {LINE_OPTION}},
     .notes = PATH_NOTE},

    {.name = "backup",
     .run = client_backup,
     .task = TASK_DATA,
     .flags = COMMAND_USES_MOUNT | COMMAND_TAKES_TOKEN | COMMAND_MOUNT_WORD,
     .max_words = 2,
     .needed = {"FILE"},
     .usage = "[MOUNTPOINT] FILE [--json]",
     .summary = "Writes a verified copy of the tree and its history to FILE.",
     .text = "If FILE is a directory, the copy gets a name with the date and the revision.\n"
             "To restore it: quorumfs init DIR --from FILE\n",
     .options = {{JSON_OPTION}},
     .notes = DIR_NOTE},

    {.name = "remove",
     .run = client_remove,
     .task = TASK_CLUSTER,
     .flags = COMMAND_USES_MOUNT,
     .max_words = 1,
     .completes = "MEMBER",
     .usage = "MEMBER|--away-for TIME [-n]",
     .summary = "Takes a member or a reader out of the cluster for good.",
     .text = "MEMBER is a number, a host name or an address, as quorumfs status shows them.\n"
             "A reader is given by its number or name.\n"
             "It is refused if the other members would have no majority.\n",
     .options = {{CLIENT_AWAY_FOR, 0, "away-for", "TIME",
                  "removes all readers that have been away for so long"},
                 {DRY_RUN_OPTION}},
     .notes = DIR_NOTE},

    {.name = "config",
     .run = client_config,
     .task = TASK_CLUSTER,
     .flags = COMMAND_USES_MOUNT,
     .max_words = 2,
     .completes = "SETTING",
     .usage = "[NAME [VALUE]]",
     .summary = "Shows the settings, or changes one of the cluster.",
     .text = "Without NAME it shows all, and without VALUE one.\n",
     .notes = DIR_NOTE},

    {.name = "control",
     .run = client_control,
     .task = TASK_CLUSTER,
     .flags = COMMAND_USES_MOUNT,
     .max_words = 2,
     .needed = {"FILE"},
     .usage = "FILE [LINE]",
     .summary = "Shows a control file, or writes a line to it.",
     .text = "FILE is a path below .quorum, like health or members/2/role.\n",
     .notes = DIR_NOTE},

    {.name = "migrate",
     .run = client_migrate,
     .task = TASK_DATA,
     .max_words = 2,
     .needed = {"OLD", "NEW"},
     .usage = "OLD NEW [--once] [--replace] [--to-etcd] [OPTION]...",
     .summary = "Moves the keys, leases, users and roles of an etcd into a new cluster.",
     .text = "OLD is a list of URLs, or a file of etcdctl snapshot save. It is only read.\n"
             "NEW is a list of URLs at which members serve etcd's API.\n"
             "It follows a running etcd until Ctrl-C, and ends by comparing both sides.\n",
     .options = {{CLIENT_ONCE, 0, "once", NULL, "does not follow"},
                 {CLIENT_REPLACE, 0, "replace", NULL,
                  "takes a NEW that has keys, and deletes what OLD lacks"},
                 {CLIENT_TO_ETCD, 0, "to-etcd", NULL, "NEW is a real etcd: this is the way back"},
                 {CLIENT_CACERT, 0, "cacert", "FILE",
                  "the CA that has signed the certificate of OLD"},
                 {CLIENT_CERT, 0, "cert", "FILE", "the client certificate for OLD"},
                 {CLIENT_KEY, 0, "key", "FILE", "the key of that certificate"},
                 {CLIENT_USER, 0, "user", "NAME[:PASSWORD]", "the user at OLD"},
                 {CLIENT_TO_CACERT, 0, "to-cacert",
                  "FILE", "the CA that has signed the certificate of NEW"},
                 {CLIENT_TO_CERT, 0, "to-cert", "FILE", "the client certificate for NEW"},
                 {CLIENT_TO_KEY, 0, "to-key", "FILE", "the key of that certificate"},
                 {CLIENT_TO_USER, 0, "to-user", "NAME[:PASSWORD]", "the user at NEW"}}},

    {.name = "stop",
     .run = client_stop,
     .task = TASK_RUN,
     .flags = COMMAND_USES_MOUNT | COMMAND_MOUNT_WORD,
     .max_words = 1,
     .completes = "MOUNTPOINT",
     .usage = "[--keep-mount] [MOUNTPOINT]",
     .summary = "Ends the member and unmounts its tree, also if the tree is in use.",
     .text = "It returns when the member has ended. The member stays in the cluster.\n"
             "Without MOUNTPOINT: the mount of the working directory, or the only one.\n",
     .options = {{CLIENT_KEEP_MOUNT, 0, "keep-mount", NULL,
                  "leaves the mount to the next quorumfs mount; needs the setting linger"}},
     .notes = DIR_NOTE},

    {.name = "help",
     .run = help_run,
     .task = TASK_LEARN,
     .flags = COMMAND_ANY_WORDS,
     .max_words = 1,
     .completes = "SUBCOMMAND",
     .usage = "[COMMAND|settings]",
     .summary = "Says more about a command, or lists the settings."},

    {.name = "version",
     .run = help_version,
     .task = TASK_LEARN,
     .flags = COMMAND_ANY_WORDS,
     .usage = "",
     .summary = "Prints the version."},

    {.name = "__complete",
     .run = help_complete,
     .flags = COMMAND_ANY_WORDS | COMMAND_HIDDEN,
     .max_words = 1,
     .usage = "[COMMAND]",
     .summary = "Lists the commands, or what one of them takes, for the completion of a shell."},
};
enum { N_COMMANDS = sizeof commands / sizeof *commands };

const struct command *commands_find(const char *name)
{
    for (size_t i = 0; i < N_COMMANDS; i++)
        if (!strcmp(commands[i].name, name))
            return &commands[i];
    return NULL;
}

const struct command *commands_next(const struct command *command)
{
    for (command = command ? command + 1 : commands; command < commands + N_COMMANDS; command++)
        if (!(command->flags & COMMAND_HIDDEN))
            return command;
    return NULL;
}

const struct command_option *commands_option(const struct command *command, size_t i)
{
    static const struct command_option mount = {
        CLIENT_MOUNT, 0, "mount", "MOUNTPOINT",
        "default: the mount of the working directory, or the only one"};
    static const struct command_option mount_word = {CLIENT_MOUNT, 0, "mount", "MOUNTPOINT",
                                                     "is another way to give MOUNTPOINT"};
    static const struct command_option of_token[] = {
        {CLIENT_TOKEN_FILE, 0, "token-file", "FILE",
         "has an access token, so no mount is needed; default: $QUORUMFS_TOKEN_FILE"},
        {CLIENT_VIA, 0, "via", "HOST:PORT",
         "uses the token at this address alone; default: $QUORUMFS_VIA"}};
    const size_t n_of_token = command->flags & COMMAND_TAKES_TOKEN ? 2 : 0;
    size_t n = 0;

    while (n < COMMAND_OPTIONS_MAX && command->options[n].help)
        n++;
    if (i < n)
        return &command->options[i];
    if (i < n + n_of_token)
        return &of_token[i - n];
    if (i > n + n_of_token || !(command->flags & COMMAND_USES_MOUNT))
        return NULL;
    return command->flags & COMMAND_MOUNT_WORD ? &mount_word : &mount;
}

int commands_refuse(struct client *c, const char *name)
{
    if (name)
        buf_printf(c->why, "unknown command \"%s\": allowed are ", name);
    else
        buf_printf(c->why, "a command is missing: allowed are ");
    for (const struct command *one = NULL; (one = commands_next(one));)
        buf_printf(c->why, "%s%s",
                   one == commands      ? ""
                   : commands_next(one) ? ", "
                                        : " and ",
                   one->name);
    buf_printf(c->why, "; see quorumfs --help");
    return OPTS_EXIT_USAGE;
}
