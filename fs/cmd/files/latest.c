/* A run begins after the subscription, so each change is either seen by it or causes another. */
#include "fs/cmd/files/latest.h"

#include <limits.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"
#include "fs/cmd/base/path.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/cmd/files/handler.h"
#include "fs/cmd/files/watched.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum {
    QUIET_MS = 100,  /* without a change end a burst */
    BURST_MS = 1000, /* and so does this time since its first change */
    PAUSE_MAX_S = 32,
    ECHO_MS = 300,  /* a change that is heard so soon after a run may be of its making */
    ECHOES_MAX = 5, /* runs in a row that only such changes have caused */
};

struct latest {
    struct subscription s; /* its until_ns is when COMMAND is due; 0: it is not */
    struct watched watched;
    int64_t timeout_ns;
    int64_t burst_ns; /* when the first change since the last look came; 0: none has */
    int pause_s;      /* after the last run; 0: that has succeeded */
    bool must_end;    /* a new subscription would not help */

    int64_t held_ns;       /* since when a run waits for an unfinished file; 0: none does */
    bool has_said_held;    /* of this wait */
    uint64_t said_skipped; /* a hash of the last file that was not waited for */

    int64_t ended_ns; /* of the last run */
    int echoes;
};

/* ---- Changes ---- */

static int echo_pause_s(const struct latest *l)
{
    return l->echoes < ECHOES_MAX ? 0 : MIN(1 << MIN(l->echoes - ECHOES_MAX, 8), PAUSE_MAX_S);
}

/* A change between runs is somebody else's, so it ends the pauses for echoes. */
static void note_change(struct latest *l, bool may_be_echo)
{
    const int64_t now_ns = clock_boottime_ns();

    if (!may_be_echo)
        l->echoes = 0;
    l->burst_ns = l->burst_ns ? l->burst_ns : now_ns;
    l->s.until_ns = MAX(MIN(now_ns + QUIET_MS * MS, l->burst_ns + BURST_MS * MS),
                        l->ended_ns + echo_pause_s(l) * SECOND);
}

/* A service may have found no files meanwhile. */
static void note_outage(struct latest *l)
{
    l->watched.is_good = false;
    note_change(l, false);
}

/* The revision tells it also on a slow machine, if the last run has left one. */
static bool is_near_run(const struct latest *l, const struct events *events)
{
    const struct watched *w = &l->watched;

    return clock_boottime_ns() <= l->ended_ns + ECHO_MS * MS ||
           (events->n && w->ended_rev != INT64_MAX && !events->list[events->n - 1].is_late &&
            events->list[events->n - 1].rev <= w->ended_rev);
}

static int await_changes(struct latest *l)
{
    struct events events = {0};
    const int status = subscription_next(&l->s, &events);
    bool has_changed = watched_has_rung(&l->watched);

    for (size_t i = 0; i < events.n; i++)
        has_changed = watched_note(&l->watched, &events.list[i]) || has_changed;
    if (has_changed)
        note_change(l, is_near_run(l, &events));
    if (l->s.is_cut_off)
        note_outage(l);
    events_free(&events);
    return status;
}

/* ---- Runs ---- */

/* COMMAND reads all files, so one that is unfinished holds it up, but only for as
 * long as a run may take. */
static bool waits_for_writer(struct latest *l)
{
    const struct path_entry *file = unfinished_last(&l->watched.now);
    const uint64_t sum = file ? listing_hash(file->path, strlen(file->path)) : 0;
    const int64_t now_ns = clock_boottime_ns();
    const char *name = l->s.c->run[0];
    int64_t until_ns;

    if (!file)
        return false;
    l->held_ns = l->held_ns ? l->held_ns : now_ns;
    until_ns = MIN(file->unfinished_ns, l->held_ns) + l->timeout_ns;
    if (now_ns >= until_ns) {
        if (sum != l->said_skipped)
            client_warn("\"%s\" runs although \"%s\" is still being written, and will run again "
                        "when that is closed",
                        name, file->path);
        l->said_skipped = sum;
        return false;
    }
    if (!l->has_said_held && now_ns >= l->held_ns + SECOND) {
        client_warn("\"%s\" waits for the writer of \"%s\" to close it", name, file->path);
        l->has_said_held = true;
    }
    l->s.until_ns = l->has_said_held ? until_ns : MIN(until_ns, l->held_ns + SECOND);
    return true;
}

static int run(struct latest *l)
{
    struct client *c = l->s.c;
    struct handler h = {.c = c, .rev = l->watched.rev, .timeout_ns = l->timeout_ns};
    int status;

    if (l->echoes == ECHOES_MAX && !l->pause_s)
        client_warn(
            "\"%s\" has changed during each of the last %d runs of \"%s\", so the runs slow "
            "down: if that command writes there, let it write elsewhere",
            c->words[0], ECHOES_MAX, c->run[0]);
    status = handler_run(&h);
    l->must_end = status != 0;
    if (status)
        return status;
    l->watched.checked_rev = h.rev;
    l->watched.is_good = false;
    if (!h.failure && !h.saw_outage)
        watched_accept(&l->watched);
    l->ended_ns = clock_boottime_ns();
    l->echoes += !l->pause_s && l->echoes < INT_MAX;
    l->pause_s = !h.failure ? 0 : l->pause_s ? MIN(2 * l->pause_s, PAUSE_MAX_S) : 1;
    if (h.failure) {
        l->s.until_ns = l->ended_ns + l->pause_s * SECOND;
        client_warn("\"%s\" %s; trying again in %d s", c->run[0], h.failure, l->pause_s);
    }
    if (h.saw_outage)
        note_outage(l);
    return 0;
}

static int run_if_needed(struct latest *l)
{
    const int status = watched_look(&l->watched);
    const bool differs = !status && watched_differs(&l->watched);

    l->burst_ns = l->s.until_ns = 0;
    if (status || (differs && waits_for_writer(l)))
        return status;
    l->held_ns = 0;
    l->has_said_held = false;
    return differs ? run(l) : 0;
}

/* Returns when the subscription fails. */
static int keep_up(struct latest *l)
{
    struct subscription *s = &l->s;
    int status = 0;

    s->until_ns = clock_boottime_ns();
    s->tells_undone = true;
    subscription_hold_back(s);
    while (!status) {
        const size_t mark = client_mark(s->c);
        const bool is_due = s->until_ns && !s->is_cut_off && clock_boottime_ns() >= s->until_ns;

        status = is_due ? run_if_needed(l) : await_changes(l);
        client_release(s->c, mark);
    }
    watched_fini(&l->watched);
    return status;
}

/* Whatever ends a subscription, be it a compaction, a restore or the end of the mount, a new one
 * and a run make up for it. If the cause lasts, the new one fails. */
int latest_watch(struct client *c)
{
    const char *typed = c->words[0], *path = NULL, *here = path_absolute(c, ".");
    int64_t timeout_ns;

    if (child_take_timeout(c, &timeout_ns))
        return OPTS_EXIT_USAGE;
    for (bool is_first_try = true;;) {
        struct latest l = {.watched.s = &l.s, .timeout_ns = timeout_ns};
        int status = endpoint_subscribe(c, typed, &path, &l.s);

        if (status && !subscription_pause_in_outage(c, is_first_try))
            return status;
        is_first_try = !status;
        if (status)
            continue;
        if (here) /* the working directory may have been in a mount that has ended */
            (void)!chdir(here);
        status = keep_up(&l);
        typed = l.s.local ? l.s.local : typed;
        subscription_close(&l.s);
        if (l.must_end || (c->outage && c->option[CLIENT_REQUIRE_MAJORITY]))
            return status;
        client_warn("the watch begins again: %s", buf_cstr(c->why));
        buf_clear(c->why);
        c->outage = 0;
        c->reason = NULL;
        (void)poll(NULL, 0, BURST_MS);
    }
}
