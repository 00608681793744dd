/* `quorumfs invite --name` prints the line of a part, and writes its file in .quorum-parts. The
 * secret is in the printed line only. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/cmd/client/members.h"
#include "fs/cmd/client/parts.h"
#include "fs/cmd/client/place.h"
#include "fs/cmd/client/readers.h"
#include "replica/lines.h"
#include "store/base/clock.h"
#include "store/base/hex.h"
#include "store/base/units.h"

/* Appends a tab and a rule for each path. */
static int take_paths(struct client *c, enum client_option option, struct buf *rules)
{
    const char *word = option == CLIENT_ONLY ? "read" : "write";

    for (size_t i = 0; i < c->n_repeated; i++) {
        const char *typed = c->repeated[i].value, *fault;

        if (c->repeated[i].option != option)
            continue;
        buf_printf(rules, "\t%s ", word);
        fault = strchr(typed, '\t') ? "it has a tab in it"
                                    : part_grant_take(typed, c->option[CLIENT_NAME], rules);
        if (fault)
            return client_usage(c, "bad path \"%s\" for --%s: %s", typed, c->option_name[option],
                                fault);
    }
    return 0;
}

/* The members end a token by their common time, also if this machine's clock is wrong. */
static int64_t cluster_time_s(struct client *c)
{
    int64_t error_s = 0;

    if (place_status(c, "clock_error", &error_s))
        buf_clear(c->why); /* a daemon before 0.6.0 knows only its own clock */
    return clock_realtime_ns() / SECOND - error_s;
}

static int take_rules(struct client *c, struct buf *rules)
{
    char until[PART_UNTIL_SIZE];
    int64_t for_ns = 0;
    int status = client_time(c, CLIENT_FOR, &for_ns);

    if (!status && c->option[CLIENT_FOR] && for_ns < SECOND)
        return client_usage(c, "bad value \"%s\" for --for: allowed is a time, like 90d",
                            c->option[CLIENT_FOR]);
    if (c->n_repeated > PART_PATHS_MAX)
        return client_usage(c, "there are %zu paths: a line has at most %d", c->n_repeated,
                            PART_PATHS_MAX);
    if (!status)
        status = take_paths(c, CLIENT_ONLY, rules);
    if (!status)
        status = take_paths(c, CLIENT_WRITE, rules);
    if (status || !for_ns)
        return status;
    part_until_text(cluster_time_s(c) + for_ns / SECOND + 1, until);
    buf_printf(rules, "\tuntil %s", until);
    return 0;
}

int parts_check_options(struct client *c)
{
    static const enum client_option others[] = {CLIENT_READER, CLIENT_USES,
                                                CLIENT_LEAF,   CLIENT_READ_ONLY,
                                                CLIENT_READS,  CLIENT_FORGET_AFTER};
    const char *name = c->option[CLIENT_NAME];
    struct buf rules = {0};
    int status;

    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (c->option[others[i]])
            return client_usage(c, "--%s is for machines that join, and one with a part does not",
                                c->option_name[others[i]]);
    if (c->option[CLIENT_MEMBERS])
        return name || c->n_repeated || c->option[CLIENT_FOR]
                   ? client_usage(c,
                                  "--members takes no other option: it is the same for all lines")
                   : 0;
    if (!name || c->n_repeated == 0)
        return client_usage(c, name ? "--name needs --only or --write" : "a part needs --name");
    if (!part_name_ok(name))
        return client_usage(c,
                            "bad name \"%s\": allowed are up to %d letters, digits, \".\", \"-\" "
                            "and \"_\", and no dot at first",
                            name, PART_NAME_MAX);
    status = take_rules(c, &rules);
    buf_fini(&rules);
    return status;
}

/* A follower that calls a member of an older release gets no word of why it is turned away. */
static int check_cluster(struct client *c)
{
    const char *closed = place_read(c, c->control, "config/closed");
    struct listed_members all;

    if (closed && strcmp(closed, "yes") != 0)
        return client_fail(c, "the cluster is open, and a line needs TLS: close it first, with %s",
                           place_how_to_set(c, "closed", "yes"));
    (void)members_list(c, &all); /* after an error the list is empty */
    for (const struct listed_member *m = all.list; m && m < all.list + all.n; m++)
        if (members_is_reached(m) && strverscmp(m->release, "0.5") < 0 && *m->release)
            return client_fail(c, "member %" PRId64 " runs release %s: lines need 0.5.0 on all",
                               m->id, m->release);
    return 0;
}

static int write_parts(struct client *c, const char *line)
{
    const int error = place_write(c, c->control, "parts", line);

    if (!error)
        return 0;
    place_ask_why(c, "parts");
    if (error == EEXIST || error == ECANCELED)
        return client_fail(c,
                           "there is a line \"%s\" already: remove it first, or take another name",
                           c->option[CLIENT_NAME]);
    return client_fail(c, "cannot invite: %s", c->reason ? c->reason : readers_strerror(error));
}

/* The tree can be looked at only through a mount. */
static void warn_of_missing(struct client *c, const char *rules)
{
    for (char *rest = client_format(c, "%s", rules); !c->is_served && rest;) {
        const char *rule = strsep(&rest, "\t"), *path = rule + strcspn(rule, " ");
        const char *file = client_format(c, "%s/%s", c->mount, *path ? path + 1 : path);
        struct stat st;

        if (strncmp(rule, "read ", 5) != 0)
            continue;
        if (lstat(file, &st))
            client_warn("there is no \"%s\" in the tree yet", path + 1);
        else if (S_ISLNK(st.st_mode))
            client_warn("\"%s\" is a symbolic link, which a line does not follow", path + 1);
    }
}

/* A file can be made that grants nothing, as below a root to which everybody may write. */
static int check_is_in_force(struct client *c, const char *name)
{
    struct stat root, dir;

    if (c->is_served || stat(c->mount, &root) ||
        stat(client_format(c, "%s/" STORE_PARTS, c->mount), &dir) ||
        (!(dir.st_mode & 022) && (!(root.st_mode & 022) || root.st_mode & S_ISVTX)))
        return 0;
    return client_fail(c, "\"%s\" would grant nothing: others may write to the root, or to %s",
                       name, STORE_PARTS);
}

static int invite(struct client *c, struct part_line *line)
{
    char hex[HEX_SIZE(STORE_KEY_SIZE)];
    uint8_t key[STORE_KEY_SIZE];
    struct buf rules = {0}, text = {0};
    int status = take_rules(c, &rules), err;

    snprintf(line->name, sizeof line->name, "%s", c->option[CLIENT_NAME]);
    err = status ? 0 : part_line_make_secret(line, key);
    if (!status && !err)
        err = part_line_put(line, &text);
    if (err)
        status = client_fail(c, "cannot make a secret: %s", qfs_strerror(err));
    if (!status && place_write(c, c->control, "parts", "begin"))
        status = write_parts(c, "begin"); /* another command may just have made the directory */
    if (!status)
        status = check_is_in_force(c, line->name);
    if (!status) {
        hex_put(key, sizeof key, hex);
        status =
            write_parts(c, client_format(c, "new %s key %s%s", line->name, hex, buf_cstr(&rules)));
    }
    if (!status) {
        warn_of_missing(c, buf_cstr(&rules));
        printf("%s\n", buf_cstr(&text));
    }
    buf_fini(&rules);
    buf_fini(&text);
    return status;
}

int parts_invite(struct client *c)
{
    struct part_line line;
    const char *members;
    int status = readers_is_this_one(c)
                     ? client_fail(c, "cannot invite: %s", readers_strerror(EPERM))
                     : check_cluster(c);

    if (status)
        return status;
    (void)place_read(c, c->control, "revision"); /* a line that was just removed is gone then */
    members = place_read(c, c->control, "members-line");
    if (!members)
        return errno == ENOENT ? place_too_old(c)
                               : client_fail(c, "cannot invite: %s", readers_strerror(errno));
    if (!part_members_take(members, &line.members))
        return client_fail(
            c, "no member has an address that others can reach: start one with the setting listen");
    if (c->option[CLIENT_MEMBERS])
        printf("%s\n", members);
    else
        status = invite(c, &line);
    part_line_forget(&line);
    return status;
}
