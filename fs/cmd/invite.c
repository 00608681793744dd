/* Through the control tree: members/ tells who can be asked, and `invitations` takes the new one. The
 * secret is in the printed line only. */
#include "fs/cmd/invite.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/client/place.h"
#include "fs/cmd/client/readers.h"
#include "fs/settings/kind.h"
#include "fs/settings/value.h"
#include "replica/replica.h"
#include "store/base/err.h"
#include "store/base/hex.h"

enum { HOSTS_MAX = 3 };

struct host {
    char address[STORE_ADDRESS_MAX + 2], key[HEX_SIZE(STORE_KEY_SIZE) + 1];
};

/* The first line of a file below .quorum. */
static bool read_line(int control, const char *path, char *out, size_t size)
{
    ssize_t n;
    int fd;

    fd = openat(control, path, O_RDONLY | O_CLOEXEC);
    n = fd < 0 ? -1 : read(fd, out, size - 1);
    if (fd >= 0)
        close(fd);
    out[n > 0 ? n : 0] = 0;
    out[strcspn(out, "\n")] = 0;
    return n > 0;
}

static bool read_fact(int control, const char *member, const char *file, char *out, size_t size)
{
    char path[64];

    snprintf(path, sizeof path, "members/%.20s/%s", member, file);
    return read_line(control, path, out, size);
}

/* Some members that answer. */
static size_t find_hosts(int control, struct host hosts[HOSTS_MAX])
{
    int fd = openat(control, "members", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    struct dirent *e;
    char state[32];
    size_t n = 0;

    while (d && n < HOSTS_MAX && (e = readdir(d))) {
        struct host *h = &hosts[n];

        if (*e->d_name == '.' || !read_fact(control, e->d_name, "key", h->key, sizeof h->key) || !*h->key)
            continue;
        if (read_fact(control, e->d_name, "address", h->address, sizeof h->address) && *h->address &&
            read_fact(control, e->d_name, "state", state, sizeof state) && strcmp(state, "unreachable") && strcmp(state, "leaving"))
            n++;
    }
    if (d)
        closedir(d);
    else if (fd >= 0)
        close(fd);
    return n;
}

static int make_line(const struct host *hosts, size_t n, unsigned kind, uint8_t id[STORE_KEY_SIZE], struct buf *line)
{
    struct replica_invite members[HOSTS_MAX];

    for (size_t i = 0; i < n; i++) {
        members[i].address = hosts[i].address;
        if (!hex_take(hosts[i].key, members[i].key, STORE_KEY_SIZE))
            return QE_CORRUPT;
    }
    return kind ? replica_invite_readers(members, n, id, line) : replica_invite(members, n, id, line);
}

/* Writes the invitation down. 0 or an errno. */
static int announce(int control, const uint8_t id[STORE_KEY_SIZE], const char *uses, const char *time, unsigned kind)
{
    struct buf text = {0};
    char hex[HEX_SIZE(STORE_KEY_SIZE)];
    int fd = openat(control, "invitations", O_WRONLY | O_CLOEXEC), err = fd < 0 ? errno : 0;

    hex_put(id, STORE_KEY_SIZE, hex);
    if (!err && buf_printf(&text, "%s %s %s%s%s\n", hex, uses, time, kind ? " " : "", kind ? kind_text(kind) : ""))
        err = ENOMEM;
    if (!err && write(fd, text.data, text.len) != (ssize_t)text.len)
        err = errno;
    if (fd >= 0)
        close(fd);
    buf_fini(&text);
    return err;
}

static const char *why_refused(int error)
{
    switch (error) {
    case EACCES: return "only root, or the user who has mounted, may";
    case EINVAL: return "--for may be at most 366d"; /* all else has been checked */
    case ENOSPC: return "there are too many invitations: withdraw some through .quorum/invitations";
    default: return strerror(error);
    }
}

/* Whether this mount can give such an invitation. If not, `why` says what to do. */
static bool may_invite(int control, const struct fs_options *o, struct buf *why)
{
    struct client c = {.why = why};
    char text[24];

    c.control = client_format(&c, "%s/.quorum", o->mountpoint);
    if (readers_is_this_one(&c))
        buf_printf(why, "cannot invite: %s", readers_strerror(EPERM));
    else if (o->invite_kind && read_line(control, "config/level", text, sizeof text) && strtol(text, NULL, 10) < STORE_FLEET_LEVEL)
        buf_printf(why, "readers need level %d, and the cluster is at level %s: upgrade all members, then type echo %d > %s/config/level", STORE_FLEET_LEVEL,
                   text, STORE_FLEET_LEVEL, c.control);
    else if (!o->invite_kind && read_line(control, "config/closed", text, sizeof text) && strcmp(text, "yes"))
        buf_printf(why, "the cluster in \"%s\" is open: machines join it with init --join HOST:PORT, where a member listens; or close it first, with echo yes > "
                   "%s/.quorum/config/closed", o->mountpoint, o->mountpoint);
    client_end(&c);
    return !why->len;
}

static int invite(int control, const struct fs_options *o, struct buf *why)
{
    const char *uses = *o->invite_uses ? o->invite_uses : "1", *time = *o->invite_for ? o->invite_for : "1h";
    struct host hosts[HOSTS_MAX];
    uint8_t id[STORE_KEY_SIZE];
    struct buf line = {0};
    size_t n;
    int err;

    if (!may_invite(control, o, why))
        return OPTS_EXIT_FAILED;
    n = find_hosts(control, hosts);
    if (n == 0) {
        buf_printf(why, "no member has an address that others can reach: mount one with the setting listen");
        return OPTS_EXIT_FAILED;
    }
    err = make_line(hosts, n, o->invite_kind, id, &line);
    if (err)
        buf_printf(why, "cannot make an invitation: %s", qfs_strerror(err));
    else if ((err = announce(control, id, uses, time, o->invite_kind)) != 0)
        buf_printf(why, "cannot invite: %s", why_refused(err));
    else
        printf("%s\n", buf_cstr(&line));
    buf_fini(&line);
    return err ? OPTS_EXIT_FAILED : 0;
}

/* Without MOUNTPOINT: the mount of the working directory, or the only one. */
static int find_mount(struct fs_options *o, struct buf *why)
{
    static const struct client_command command = {.name = "invite"};
    struct client c = {.command = &command, .why = why};
    int status = o->mountpoint ? 0 : place_find_mount(&c, NULL);

    if (c.mount)
        o->mountpoint = client_memory(strdup(c.mount));
    client_end(&c);
    return status;
}

int invite_run(struct fs_options *o, struct buf *why)
{
    char path[PATH_MAX], *end = NULL;
    int64_t ns;
    const long max_uses = kind_max_uses(o->invite_kind);
    int control, status;

    if (o->invite_kind && !(o->invite_kind & STORE_INVITE_READER)) {
        buf_printf(why, "%s needs --reader: a member has no such limit", o->invite_kind & STORE_INVITE_LEAF ? "--leaf" : "--read-only");
        return OPTS_EXIT_USAGE;
    }
    if (*o->invite_for && (!value_time(o->invite_for, &ns) || ns <= 0)) {
        buf_printf(why, "bad value \"%s\" for --for: allowed is a time, like 1h", o->invite_for);
        return OPTS_EXIT_USAGE;
    }
    if (*o->invite_uses && (strtol(o->invite_uses, &end, 10) < 1 || *end || strtol(o->invite_uses, NULL, 10) > max_uses)) {
        buf_printf(why, "bad value \"%s\" for --uses: allowed is a number from 1 to %ld%s", o->invite_uses, max_uses,
                   o->invite_kind ? "" : "; more machines join with --reader");
        return OPTS_EXIT_USAGE;
    }
    status = find_mount(o, why);
    if (status)
        return status;
    snprintf(path, sizeof path, "%s/.quorum", o->mountpoint);
    control = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (control < 0) {
        buf_printf(why, "%s: %s", o->mountpoint, errno == ENOENT || errno == ENOTDIR ? "no quorumfs is mounted there" : strerror(errno));
        return OPTS_EXIT_FAILED;
    }
    status = invite(control, o, why);
    close(control);
    return status;
}
