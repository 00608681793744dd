/* --help: what the program and each command take. The settings come from their tables. */
#include <stdio.h>
#include <string.h>

#include "fs/cmd/client/client.h"
#include "fs/settings/opts_table.h"

enum { WIDTH = 100, MARGIN = 20 /* columns before what is said of a setting */ };

static const struct { enum opts_command command; const char *name, *usage, *text; } commands[] = {
    {OPTS_MOUNT, "mount",
     "quorumfs mount DIR MOUNTPOINT [-f] [-o OPT,...] [--NAME VALUE]...\n",
     "Mounts the tree of the data directory DIR.\n"
     "Makes a cluster of one if DIR is empty or missing, and MOUNTPOINT if it is missing.\n"
     "  -f           stays in the foreground and logs to stderr\n"
     "  -o nocreate  makes neither; create: makes both, also for mount(8)\n"
     "  -o protect   makes MOUNTPOINT immutable, so that nothing is written into it while the member is down\n"
     "  -o           also show-control, ro, allow_other, default_permissions, noexec, noatime, the generic ones of\n"
     "               mount(8), and every NAME=VALUE of the settings below\n"},
    {OPTS_SERVE, "serve",
     "quorumfs serve DIR [-o OPT,...] [--NAME VALUE]...\n",
     "Runs the member of DIR without a mount, and serves etcd's API at --etcd, by default " SERVE_DEFAULT_URL ".\n"
     "Needs neither FUSE nor root. Stays in the foreground. Makes a cluster of one if DIR is empty or missing.\n"
     "  -o           nocreate, ro, allow_other, and every NAME=VALUE of the settings below\n"},
    {OPTS_INIT, "init",
     "quorumfs init DIR [--NAME VALUE]...\n"
     "quorumfs init DIR --cluster HOST,HOST,... --key FILE [--id N] [--NAME VALUE]...\n"
     "quorumfs init DIR --id N --cluster 1=HOST:PORT,2=HOST:PORT,... [--token TEXT] [--NAME VALUE]...\n"
     "quorumfs init DIR --join INVITATION|HOST:PORT [--listen HOST:PORT] [--NAME VALUE]...\n"
     "quorumfs init DIR --join-file FILE [--replace] [--listen HOST:PORT] [--NAME VALUE]...\n"
     "quorumfs init DIR --from SNAPSHOT.db|OLDDIR [--bump-revision N] [--NAME VALUE]...\n",
     "Makes the data directory DIR of a new cluster of one, or\n"
     "  --cluster    of one member of a new cluster; the list, and the token if there is one, are the same on every member\n"
     "  --key        closes such a cluster; FILE is the same on every member. The first one of the list makes it\n"
     "  --join       of a new member or reader of a running cluster: by the line that quorumfs invite has printed there,\n"
     "               or, if the cluster is open, by where any member of it listens\n"
     "  --join-file  the same with the line in a file, where other users do not see it; --join - reads standard input\n"
     "  --replace    with a line for readers: a reader that is in DIR joins anew if it has to, as after a restore\n"
     "  --closed     yes: members speak TLS, and only who is invited can join. The default where other machines\n"
     "               can reach it, unless insecure = yes\n"
     "  --from       with the tree and the history of a snapshot, or of the data directory of a member that is not running\n"
     "  --bump-revision N\n"
     "               the revision jumps ahead by N, so that no fencing token comes twice; default with --from: 1000000000\n"},
    {OPTS_INVITE, "invite",
     "quorumfs invite [MOUNTPOINT] [--for TIME] [--uses N]\n"
     "quorumfs invite [MOUNTPOINT] --reader [--leaf] [--read-only] [--reads local] [--forget-after TIME] ...\n",
     "Prints a line with which another machine joins the cluster that is mounted there.\n"
     "  --reader     as a reader: it mounts the tree and does not vote, so there can be thousands.\n"
     "               Root of its machine can read and change the whole tree\n"
     "  --leaf       the reader feeds no other readers\n"
     "  --read-only  the reader changes nothing, and takes no locks\n"
     "  --reads      local: the reader goes on serving while it is cut off, however old its files are\n"
     "  --forget-after TIME\n"
     "               the members remove the reader when it has been away for so long\n"
     "  --for        how long it can be used; default 1h\n"
     "  --uses       by how many machines; default 1\n"},
    {OPTS_CHECK, "check",
     "quorumfs check DIR|FILE\n",
     "Looks through the data directory DIR, which nobody may be using, and names all damage.\n"
     "Or verifies the backup FILE, and tells its revision and date. That takes a copy in TMPDIR or /var/tmp.\n"},
};
enum { N_COMMANDS = sizeof commands / sizeof *commands };

/* Appends a text to a line that has `at` columns already. Further lines begin at MARGIN. */
static void put_folded(struct buf *out, size_t at, const char *text)
{
    while (*text) {
        size_t len = strcspn(text, " ");

        if (at > MARGIN && at + 1 + len > WIDTH) {
            buf_printf(out, "\n%*s", MARGIN, "");
            at = MARGIN;
        } else if (at > MARGIN) {
            buf_printf(out, " ");
            at++;
        }
        buf_printf(out, "%.*s", (int)len, text);
        at += len;
        text += len + (text[len] == ' ');
    }
    buf_printf(out, "\n");
}

static void put_settings(struct buf *out)
{
    size_t n_rows, n_defs;
    const struct opts_row *rows = opts__rows(&n_rows);
    const struct store_setting_def *defs = store_setting_defs(&n_defs);
    char text[512];

    buf_printf(out, "\nSettings of a member (command line or -o, else environment QUORUMFS_NAME, else DIR/quorumfs.conf, else default):\n");
    for (size_t i = 0; i < n_rows; i++) {
        buf_printf(out, "  %-17s %s\n%*s", rows[i].name, rows[i].help, MARGIN, "");
        snprintf(text, sizeof text, "%s%s%s", rows[i].allowed, *rows[i].initial ? "; default " : "", rows[i].initial);
        put_folded(out, MARGIN, text);
    }
    buf_printf(out, "\nSettings of the cluster (given when it is made; later written to MOUNTPOINT/.quorum/config/NAME):\n");
    for (size_t i = 0; i < n_defs; i++) {
        buf_printf(out, "  %-17s ", defs[i].name);
        snprintf(text, sizeof text, "%s; default %s", defs[i].allowed, defs[i].initial);
        put_folded(out, MARGIN, text);
    }
}

static void put_usage(struct buf *out, const char *lines, bool first)
{
    for (const char *end; *lines; lines = end + 1, first = false) {
        end = strchr(lines, '\n');
        buf_printf(out, "%s%.*s\n", first ? "usage: " : "       ", (int)(end - lines), lines);
    }
}

void opts_help(enum opts_command about, struct buf *out)
{
    for (size_t i = 0; i < N_COMMANDS; i++)
        if (about == commands[i].command) {
            put_usage(out, commands[i].usage, true);
            buf_printf(out, "\n%s", commands[i].text);
            if (about == OPTS_MOUNT || about == OPTS_SERVE || about == OPTS_INIT)
                put_settings(out);
            return;
        }
    for (size_t i = 0; i < N_COMMANDS; i++)
        put_usage(out, commands[i].usage, i == 0);
    for (const struct client_command *other = client_commands(); other->name; other++)
        buf_printf(out, "       quorumfs %s %s\n", other->name, other->usage);
    put_usage(out, "quorumfs help [COMMAND]\nquorumfs version\n", false);
    buf_printf(out, "\nA small tree of files, replicated by raft: closing a file is one atomic, durable commit.\n");
    for (size_t i = 0; i < N_COMMANDS; i++)
        buf_printf(out, "\n%s: %s", commands[i].name, commands[i].text);
    buf_printf(out, "\n");
    for (const struct client_command *other = client_commands(); other->name; other++)
        buf_printf(out, "%s: %s\n", other->name, other->summary);
    buf_printf(out, "quorumfs help COMMAND says more about each of these.\n");
    put_settings(out);
    buf_printf(out, "\nExit status: 0 done, 1 failed (one line on stderr says why), 2 wrong usage. See quorumfs(7), (8) and (5).\n");
}
