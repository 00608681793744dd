/* `quorumfs watch`. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"
#include "fs/cmd/base/path.h"
#include "fs/cmd/base/show.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/cmd/endpoint/revision.h"
#include "fs/cmd/endpoint/subscription.h"
#include "fs/cmd/files/save.h"
#include "store/base/clock.h"
#include "store/base/units.h"

static void print_event(struct client *c, const struct event *e)
{
    const char *path = *e->path ? e->path : ".";
    struct json_object *one;

    if (!c->option[CLIENT_JSON]) {
        printf("%" PRId64 " %s ", e->rev, e->what);
        if (e->old_path)
            show_name("", e->old_path, "");
        fputs(e->old_path ? " -> " : "", stdout);
        show_name("", path, "");
        putchar('\n');
        return;
    }
    one = show_json_object();
    show_json_number(one, "revision", e->rev);
    show_json_text(one, "event", e->what);
    show_json_text(one, "path", path);
    if (e->old_path)
        show_json_text(one, "old_path", e->old_path);
    show_json(one);
}

/* ---- COMMAND ---- */

struct handler {
    struct client *c;
    int64_t rev;
    const struct event *e; /* NULL: it runs for the latest state */
    sigset_t mask;         /* of signals, as the command is to have it */
    int status;            /* as a shell tells it */
    bool saw_outage;       /* while it ran for the latest state */
};

static void become_handler(void *data)
{
    const struct handler *h = data;
    const struct event *e = h->e;

    if (setenv("QUORUMFS_REVISION", client_format(h->c, "%" PRId64, h->rev), 1) ||
        (e && (setenv("QUORUMFS_EVENT", e->what, 1) ||
               setenv("QUORUMFS_PATH", *e->path ? e->path : ".", 1) ||
               setenv("QUORUMFS_OLD_PATH", e->old_path ? e->old_path : "", 1))))
        client_memory(NULL);
    sigprocmask(SIG_SETMASK, &h->mask, NULL);
    child_exec(h->c->run);
}

/* Blocks the signals that stop a watch. Returns a descriptor that is readable while one is pending,
 * or -1 with errno. */
static int defer_stop(sigset_t *before)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    struct sigaction action;
    sigset_t set;

    sigemptyset(&set);
    sigprocmask(SIG_BLOCK, NULL, before);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (!sigaction(numbers[i], NULL, &action) && action.sa_handler != SIG_IGN &&
            !sigismember(before, numbers[i]))
            sigaddset(&set, numbers[i]);
    sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC);
}

/* To a wildcard, a mount without a majority looks empty, so COMMAND may succeed with nothing. A
 * slow answer counts too, since another read may have failed meanwhile. */
static void look_for_outage(struct handler *h)
{
    const int64_t began_ns = clock_boottime_ns();
    const size_t mark = client_mark(h->c);

    if (!h->e && !h->saw_outage && endpoint_rules(h->c)->root)
        h->saw_outage = !endpoint_read(h->c, "revision") || clock_boottime_ns() - began_ns > SECOND;
    client_release(h->c, mark);
}

/* A signal stops the watch only when the command is ended: systemd takes a death by SIGTERM for
 * success. */
static int run_handler(struct handler *h)
{
    enum { LOOK_MS = 500 };
    struct client *c = h->c;
    struct child_job job = {.fd = -1};
    const int stop = defer_stop(&h->mask);
    const int error = stop < 0 ? errno : child_start(c, become_handler, h, &job);
    struct pollfd fds[] = {{stop, POLLIN, 0}, {job.fd, POLLIN, 0}};

    if (error)
        return client_fail(c, "cannot start a process: %s", strerror(error));
    while (poll(fds, 2, LOOK_MS) <= 0)
        look_for_outage(h);
    child_finish(&job, fds[0].revents ? CHILD_ENDED : CHILD_RELEASED);
    close(stop);
    if (*job.survivors)
        return client_fail(c, "\"%s\" goes on with \"%s\" of revision %" PRId64 ": %s", c->run[0],
                           h->e ? h->e->path : c->words[0], h->rev, job.survivors);
    sigprocmask(SIG_SETMASK, &h->mask, NULL);
    if (fds[0].revents) /* pid 1 survives the signal */
        return client_fail(c, "\"%s\" was stopped in revision %" PRId64, c->run[0], h->rev);
    look_for_outage(h);
    h->status = child_exit_status(job.status);
    return 0;
}

/* A failure ends the watch, since a later change must not be handled before this one. */
static int run_for_event(struct client *c, const struct event *e)
{
    struct handler h = {.c = c, .rev = e->rev, .e = e};
    const int status = run_handler(&h);

    if (status || !h.status)
        return status;
    return client_fail(c, "\"%s\" has failed with status %d for \"%s\" in revision %" PRId64,
                       c->run[0], h.status, e->path, e->rev);
}

/* ---- --latest ----
 *
 * A run begins after the subscription, so each change is either seen by it or causes another. */

enum {
    QUIET_MS = 100,  /* without a change end a burst */
    BURST_MS = 1000, /* and so does this time since its first change */
    PAUSE_MAX_S = 32,
};

struct latest {
    struct subscription s; /* its until_ns is when COMMAND is due; 0: it is not */
    int64_t burst_ns;      /* when the first change since the last run came; 0: none has */
    int64_t seen;          /* the last run has begun after this revision */
    int pause_s;           /* after the last run; 0: that has succeeded */
    bool must_end;         /* a new subscription would not help */
};

static void note_change(struct latest *l)
{
    const int64_t now_ns = clock_boottime_ns();

    l->burst_ns = l->burst_ns ? l->burst_ns : now_ns;
    l->s.until_ns = MIN(now_ns + QUIET_MS * MS, l->burst_ns + BURST_MS * MS);
}

/* States are compared by their contents, and their revisions go back in a restore. */
static bool is_news(struct latest *l, const struct event *e)
{
    if (!l->s.states && e->rev <= l->seen)
        return false;
    return !save_is_swap_file(e->path) || (e->old_path && !save_is_swap_file(e->old_path)) ||
           !strcmp(e->path, subscription_path(&l->s));
}

static int await_changes(struct latest *l)
{
    struct events events = {0};
    const int status = subscription_next(&l->s, &events);

    for (size_t i = 0; i < events.n; i++)
        if (is_news(l, &events.list[i]))
            note_change(l);
    if (l->s.is_cut_off) /* a service may have found no files meanwhile */
        note_change(l);
    events_free(&events);
    return status;
}

static int run_for_latest(struct latest *l)
{
    struct handler h = {.c = l->s.c, .rev = l->s.at};
    int status = l->s.states ? 0 : revision_head(h.c, &h.rev);

    if (status)
        return status;
    status = run_handler(&h);
    l->must_end = status != 0;
    l->seen = h.rev;
    l->burst_ns = 0;
    l->pause_s = !h.status ? 0 : l->pause_s ? MIN(2 * l->pause_s, PAUSE_MAX_S) : 1;
    l->s.until_ns = h.status ? clock_boottime_ns() + l->pause_s * SECOND : 0;
    if (h.status)
        client_warn("\"%s\" has failed with status %d; trying again in %d s", h.c->run[0], h.status,
                    l->pause_s);
    if (h.saw_outage)
        note_change(l);
    return status;
}

/* Returns when the subscription fails. */
static int keep_up(struct latest *l)
{
    struct subscription *s = &l->s;
    int status = 0;

    s->until_ns = clock_boottime_ns();
    s->tells_undone = true;
    while (!status) {
        const size_t mark = client_mark(s->c);
        const bool is_due = s->until_ns && !s->is_cut_off && clock_boottime_ns() >= s->until_ns;

        status = is_due ? run_for_latest(l) : await_changes(l);
        client_release(s->c, mark);
    }
    return status;
}

/* Whatever ends a subscription, be it a compaction, a restore or the end of the mount, a new one
 * and a run make up for it. If the cause lasts, the new one fails. */
static int watch_latest(struct client *c)
{
    const char *typed = c->words[0], *path = NULL, *here = path_absolute(c, ".");

    for (bool is_first_try = true;;) {
        struct latest l = {0};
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

int client_watch(struct client *c)
{
    struct subscription s;
    const char *path;
    int status = c->run ? child_check(c) : 0;

    if (c->run && c->option[CLIENT_JSON])
        return client_usage(c, "--json and a COMMAND exclude each other");
    if (c->option[CLIENT_LATEST] && !c->run)
        return client_missing(c, "COMMAND");
    if (c->option[CLIENT_LATEST] && c->option[CLIENT_SINCE])
        return client_usage(c, "--latest and --since exclude each other");
    if (!status && c->option[CLIENT_LATEST])
        return watch_latest(c);
    if (!status)
        status = endpoint_open(c, c->words[0], true, &path);
    if (status)
        return status;
    status = subscription_open(c, path, c->words[0], c->option[CLIENT_SINCE], &s);
    s.ends_with_output = !c->run;
    if (!status)
        subscription_fill_gaps(&s);
    if (!status && c->columns)
        client_warn("waiting for changes; Ctrl-C stops");
    while (!status) {
        struct events events = {0};

        status = subscription_next(&s, &events);
        for (size_t i = 0; !status && i < events.n; i++) {
            if (c->run)
                status = run_for_event(c, &events.list[i]);
            else
                print_event(c, &events.list[i]);
        }
        events_free(&events);
        if (fflush(stdout))
            status = OPTS_EXIT_FAILED;
    }
    subscription_close(&s);
    return status;
}
