/* Through the control tree: members/ tells who can be asked, and `invitations` takes the new one. The
 * secret is in the printed line only. */
#include "fs/cmd/invite.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "fs/cmd/client/members.h"
#include "fs/cmd/client/place.h"
#include "fs/cmd/client/readers.h"
#include "fs/settings/kind.h"
#include "fs/settings/value.h"
#include "replica/replica.h"
#include "store/base/err.h"
#include "store/base/hex.h"

enum { HOSTS_MAX = 3 };

/* Some members that answer. */
static size_t find_hosts(struct client *c, struct replica_invite hosts[HOSTS_MAX])
{
    struct listed_members all;
    size_t n = 0;

    (void)members_list(c, &all); /* after an error the list is empty */
    for (size_t i = 0; i < all.n && n < HOSTS_MAX; i++) {
        const struct listed_member *m = &all.list[i];
        const char *key = place_read(c, c->control, client_format(c, "members/%" PRId64 "/key", m->id));

        hosts[n].address = m->address;
        n += key && hex_take(key, hosts[n].key, STORE_KEY_SIZE) && *m->address && members_is_reached(m) && strcmp(m->state, "leaving");
    }
    return n;
}

/* Writes the invitation down. 0 or an errno. */
static int announce(struct client *c, const uint8_t id[STORE_KEY_SIZE], const struct fs_options *o)
{
    char hex[HEX_SIZE(STORE_KEY_SIZE)];

    hex_put(id, STORE_KEY_SIZE, hex);
    return place_write(c, c->control, "invitations",
                       client_format(c, "%s %s %s%s%s", hex, *o->invite_uses ? o->invite_uses : "1", *o->invite_for ? o->invite_for : "1h",
                                     o->invite_kind ? " " : "", o->invite_kind ? kind_text(o->invite_kind) : ""));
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

/* Fails with a sentence if this member cannot give such an invitation. */
static int may_invite(struct client *c, const struct fs_options *o)
{
    const char *level = place_read(c, c->control, "config/level"), *closed = place_read(c, c->control, "config/closed");

    if (readers_is_this_one(c))
        return client_fail(c, "cannot invite: %s", readers_strerror(EPERM));
    if (o->invite_kind && level && strtol(level, NULL, 10) < STORE_FLEET_LEVEL)
        return client_fail(c, "readers need level %d, and the cluster is at level %s: upgrade all members, then type %s", STORE_FLEET_LEVEL, level,
                           place_how_to_set(c, "level", client_format(c, "%d", STORE_FLEET_LEVEL)));
    if (!o->invite_kind && closed && strcmp(closed, "yes"))
        return client_fail(c, "the cluster in \"%s\" is open: machines join it with init --join HOST:PORT, where a member listens; or close it first, with %s",
                           c->mount, place_how_to_set(c, "closed", "yes"));
    return 0;
}

/* Leaves add no places. This takes all members to feed as many as this one does. */
static void warn_of_leaves(struct client *c, const struct fs_options *o)
{
    const char *text = place_read(c, c->control, "config/feeds");
    const int64_t feeds = text && *text ? strtol(text, NULL, 10) : REPLICA_FEEDS_OF_MEMBER;
    int64_t members = 0, places;

    if (!(o->invite_kind & STORE_INVITE_LEAF) || place_status(c, "members", &members))
        return;
    places = feeds ? members * (feeds + REPLICA_FEEDS_SPARE) : 0;
    if (strtol(o->invite_uses, NULL, 10) > places)
        client_warn("the members have room for about %" PRId64 " readers, and leaves feed nobody: for more, raise feeds on the members, "
                    "or invite some readers without --leaf", places);
}

static int invite(struct client *c, const struct fs_options *o, const struct replica_carried *carried)
{
    struct replica_invite hosts[HOSTS_MAX];
    uint8_t id[STORE_KEY_SIZE];
    struct buf line = {0};
    const size_t n = find_hosts(c, hosts);
    int err;

    if (n == 0)
        return client_fail(c, "no member has an address that others can reach: start one with the setting listen");
    err = o->invite_kind ? replica_invite_readers(hosts, n, carried, id, &line) : replica_invite(hosts, n, id, &line);
    if (err)
        client_explain(c, "cannot make an invitation: %s", qfs_strerror(err));
    else if ((err = announce(c, id, o)) != 0)
        client_explain(c, "cannot invite: %s", why_refused(err));
    else
        printf("%s\n", buf_cstr(&line));
    buf_fini(&line);
    return err ? OPTS_EXIT_FAILED : 0;
}

/* Without MOUNTPOINT: the mount of the working directory, or the only one. */
static int find_member(struct client *c, const char *typed)
{
    if (!typed)
        return place_find_mount(c, NULL);
    if (!place_take_directory(c, typed)) {
        c->mount = typed;
        c->control = client_format(c, "%s/.quorum", typed);
    }
    if (place_read(c, c->control, "status"))
        return 0;
    return client_fail(c, "%s: %s", typed, errno == ENOENT || errno == ENOTDIR ? "no quorumfs is mounted there" : client_strerror(errno));
}

/* Checks the settings that the line is to bring along. 0 or an exit status. */
static int take_carried(struct client *c, const struct fs_options *o, struct replica_carried *out)
{
    *out = (struct replica_carried){.reads_local = o->invite_reads};
    if (o->invite_reads && !o->invite_kind)
        return client_usage(c, "--reads needs --reader: give a member its settings with quorumfs init");
    if (o->invite_forget && !o->invite_kind)
        return client_usage(c, "--forget-after needs --reader: a member is never forgotten");
    if (o->invite_forget && !opts_forget_after(o->invite_forget, &out->forget_after_s))
        return client_usage(c, "bad value \"%s\" for --forget-after: allowed is " OPTS_FORGET_ALLOWED, o->invite_forget);
    if (o->invite_reads && strcasecmp(o->invite_reads, "local") != 0)
        return client_usage(c, "bad value \"%s\" for --reads: an invitation carries only local", o->invite_reads);
    return 0;
}

int invite_run(struct fs_options *o, struct buf *why)
{
    static const struct client_command command = {.name = "invite"};
    struct client c = {.command = &command, .why = why};
    struct replica_carried carried;
    char *end = NULL;
    int64_t ns;
    const long max_uses = kind_max_uses(o->invite_kind);
    int status;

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
    status = take_carried(&c, o, &carried);
    if (!status)
        status = find_member(&c, o->mountpoint);
    if (!status)
        status = may_invite(&c, o);
    if (!status)
        status = invite(&c, o, &carried);
    if (!status)
        warn_of_leaves(&c, o);
    client_end(&c);
    return status;
}
