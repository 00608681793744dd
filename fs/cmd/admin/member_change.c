/* `quorumfs move-leader`, and `member promote`, `demote` and `rotate-key`. Each is one write to a
 * control file. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "fs/cmd/admin/members.h"
#include "fs/cmd/admin/readers.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/common/progress.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { BUSY_WAIT_MS = 3000, BUSY_PAUSE_MS = 100 };

struct member_change {
    const char *file, *text; /* what is written where */
    const char *outcome;     /* as "the leader" */
    const char *if_busy;     /* why the cluster refuses it with EBUSY */
};

static int find_cluster(struct client *c)
{
    const int status = endpoint_open_member(c);

    return status || !readers_is_this_one(c) ? status
                                             : client_fail(c, "%s", readers_strerror(EPERM));
}

static int find_named(struct client *c, const struct listed_member **out)
{
    struct listed_members all;
    int status = find_cluster(c);

    if (!status)
        status = members_read(c, &all);
    if (!status)
        status = members_find(c, &all, out);
    if (status || *out)
        return status;
    return client_fail(c, "there is no member \"%s\": quorumfs member list shows all", c->words[0]);
}

/* The leader refuses while it has not yet heard from a member that has just started, or while that
 * one catches up. So it is asked again for a moment. 0 or an errno. */
static int write_patiently(struct client *c, const struct listed_member *m,
                           const struct member_change *change)
{
    const int64_t until_ns = clock_boottime_ns() + BUSY_WAIT_MS * MS;
    struct progress progress = {.doing = client_format(c, "waiting until member %" PRId64 " is %s",
                                                       m->id, change->outcome)};
    int error;

    progress_begin(&progress);
    while ((error = endpoint_write(c, change->file, change->text)) == EBUSY &&
           members_is_reached(m) && clock_boottime_ns() < until_ns)
        (void)poll(NULL, 0, BUSY_PAUSE_MS);
    progress_end(&progress);
    return error;
}

static int carry_out(struct client *c, const struct listed_member *m,
                     const struct member_change *change)
{
    const char *name = members_describe(c, m);
    const int error = write_patiently(c, m, change);

    if (error == ETIMEDOUT)
        return client_fail(
            c,
            "%s may still become %s: there was no answer in time; check with quorumfs member list",
            name, change->outcome);
    if (error)
        return client_fail(c, "cannot make %s %s: %s", name, change->outcome,
                           error == EBUSY ? change->if_busy : readers_strerror(error));
    printf("%s is %s\n", name, change->outcome);
    return 0;
}

int client_move_leader(struct client *c)
{
    const struct listed_member *m = NULL;
    const int status = find_named(c, &m);

    if (status)
        return status;
    if (!members_is_voter(m))
        return client_fail(c, "%s does not vote, so it cannot lead: see quorumfs member promote",
                           members_describe(c, m));
    return carry_out(c, m,
                     &(struct member_change){"leader", client_format(c, "%" PRId64, m->id),
                                             "the leader",
                                             "it does not answer, or lags (see quorumfs status)"});
}

static int set_role(struct client *c, const char *role)
{
    const struct listed_member *m = NULL;
    const int status = find_named(c, &m);

    if (status)
        return status;
    return carry_out(c, m,
                     &(struct member_change){
                         client_format(c, "members/%" PRId64 "/role", m->id), role,
                         client_format(c, "a %s", role),
                         "at least one voter must be left, enough members must answer and be up to "
                         "date, and no other change may be under way (see quorumfs status)"});
}

int client_member_promote(struct client *c)
{
    return set_role(c, "voter");
}

int client_member_demote(struct client *c)
{
    return set_role(c, "standby");
}

int client_member_rotate_key(struct client *c)
{
    const char *file;
    int64_t self = 0;
    int status = find_cluster(c), error;

    if (!status)
        status = endpoint_status(c, "member", &self);
    if (status)
        return status;
    file = client_format(c, "members/%" PRId64 "/key", self);
    error = endpoint_write(c, file, c->option[CLIENT_FORCE] ? "new force" : "new");
    if (error) {
        endpoint_ask_why(c, file);
        return client_fail(c, "cannot replace the key: %s",
                           c->reason && error != EACCES ? c->reason : readers_strerror(error));
    }
    printf("member %" PRId64 " is replacing its key\n", self);
    return 0;
}
