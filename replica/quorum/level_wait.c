#include "replica/quorum/level_wait.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "replica/member.h"
#include "replica/quorum/raise.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/log.h"
#include "store/base/signals.h"
#include "store/base/units.h"

enum {
    DEADLINE_S = 5 * 60, /* members may be started by hand, one after the other */
    /* While it fetches a database or applies the log, a new start would only begin anew. The
     * units of systemd allow an hour. */
    BUSY_DEADLINE_S = 50 * 60,
    FIRST_TELL_S = 3, /* members that start together have met by then */
    TELL_AGAIN_S = 5, /* if there is news */
    LOOK_MS = 20,
};

/* ---- For whom a start waits ---- */

static void name_missing(struct replica *r, struct buf *out)
{
    struct replica_member *all;
    size_t n;

    if (replica_members(r, &all, &n))
        return;
    for (const struct replica_member *m = all; m < all + n; m++)
        if (!strcmp(m->state, "unreachable"))
            buf_printf(out, "; member %" PRIu32 " at \"%s\" is missing (%s)", m->id, m->address,
                       *m->why ? m->why : "it does not answer");
    free(all);
}

static bool has_upstream(struct replica *r)
{
    struct replica_fleet fleet;

    if (!r->id.is_reader)
        return atomic_load(&r->leader) != 0;
    replica_fleet(r, &fleet);
    return fleet.own.depth > 0;
}

static bool is_catching_up(struct replica *r)
{
    struct standing_member own;

    if (!has_upstream(r))
        return false;
    return r->id.is_reader || atomic_load(&r->applier.pushed) > atomic_load(&r->applier.applied) ||
           (standing_get(r, r->id.member_id, &own) && own.installing);
}

static void describe_wait(struct replica *r, struct buf *out)
{
    const int answer = atomic_load(&r->level_wait.answer);

    if (answer == QE_DISKFULL || replica_writable(r) == QE_DISKFULL)
        buf_printf(out, "free disk space, here or on other members");
    else if (r->id.is_reader && !has_upstream(r))
        buf_printf(out, "a member at that level: upgrade and start the members first");
    else if (!has_upstream(r))
        buf_printf(out, "a majority of the members, which have to elect a leader");
    else if (is_catching_up(r))
        buf_printf(out, "its database to catch up");
    else
        buf_printf(out, "the leader, member %" PRIu32, atomic_load(&r->leader));
    name_missing(r, out);
}

/* `told` is what was said last. */
static void tell_news(struct replica *r, struct buf *told)
{
    struct buf text = {0};

    buf_printf(&text, "\"%s\" is not served before the cluster is at level %d. It waits for ",
               r->dir.pin.name, STORE_SERVED_LEVEL);
    describe_wait(r, &text);
    if (strcmp(buf_cstr(&text), buf_cstr(told)) != 0) {
        log_warn("replica", "%s", buf_cstr(&text));
        if (r->opt.waits)
            r->opt.waits(buf_cstr(&text));
    }
    buf_fini(told);
    *told = text;
}

/* ---- The wait ---- */

static void answered_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct level_wait *wait = req->data;

    (void)rev, (void)ino;
    atomic_store(&wait->answer, err);
    atomic_store(&wait->is_asking, false);
}

static void ask_leader(struct replica *r)
{
    if (r->id.is_reader || atomic_exchange(&r->level_wait.is_asking, true))
        return;
    r->level_wait.request = (struct replica_request){.data = &r->level_wait, .cb = answered_cb};
    replica_change(r, &r->level_wait.request, REPLICA_CHANGE_LEVEL, 0, STORE_SERVED_LEVEL, NULL);
}

/* Returns 0 if the wait may go on, and else what level_wait returns. */
static int check_wait(struct replica *r, int64_t waited_s, struct buf *why)
{
    const char *dir = r->dir.pin.name;

    if (member_failed(r)) {
        buf_printf(why, "%s", r->failure);
        return r->failure_code;
    }
    if (stop_signal_is_pending()) {
        buf_printf(why, "stopped by a signal before \"%s\" was at level %d", dir,
                   STORE_SERVED_LEVEL);
        return QE_SHUTDOWN;
    }
    if (!r->id.is_reader && atomic_load(&r->applier.broken) &&
        member_table_count(&r->members) == 1) {
        buf_printf(why,
                   "\"%s\" is damaged, so it cannot come to level %d: restore a backup, or save "
                   "the files from .quorum/local with the release that ran before",
                   dir, STORE_SERVED_LEVEL);
        return QE_IO;
    }
    if (waited_s < DEADLINE_S || (waited_s < BUSY_DEADLINE_S && is_catching_up(r)))
        return 0;
    buf_printf(why, "\"%s\" has not come to level %d in %" PRId64 " minutes. It has waited for ",
               dir, STORE_SERVED_LEVEL, waited_s / 60);
    describe_wait(r, why);
    return QE_TIMEDOUT;
}

int level_wait(struct replica *r, struct buf *why)
{
    const int64_t began_ns = clock_boottime_ns();
    int64_t ask_s = 0, tell_s = FIRST_TELL_S;
    struct buf told = {0};
    int err = 0;

    while (!err && raise_is_due(r)) {
        const int64_t waited_s = (clock_boottime_ns() - began_ns) / SECOND;

        if (waited_s >= ask_s) {
            ask_s = waited_s + 1;
            ask_leader(r);
        }
        if (waited_s >= tell_s) {
            tell_s = waited_s + TELL_AGAIN_S;
            tell_news(r, &told);
        }
        err =
            check_wait(r, told.len && FAILPOINT("replica.raise.late") ? DEADLINE_S : waited_s, why);
        nanosleep(&(struct timespec){.tv_nsec = LOOK_MS * MS}, NULL);
    }
    buf_fini(&told);
    return err;
}
