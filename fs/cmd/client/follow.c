/* `quorumfs follow`. Each round reads the log of PATH up to the newest revision, and compares the
 * names in it with the local copy. If they differ, it prepares a new copy, checks it, switches and
 * reloads (mirror.h). A stream only says when the next round is due.
 *
 * After a start, a refusal or a loss of the mount, all of PATH is compared. So nothing depends on
 * what revision numbers meant before, and a copy that somebody has edited is mended. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "fs/cmd/client/hook.h"
#include "fs/cmd/client/mirror.h"
#include "fs/cmd/client/patch.h"
#include "fs/cmd/client/place.h"
#include "fs/cmd/client/preload.h"
#include "fs/cmd/client/reports.h"
#include "fs/cmd/client/revision.h"
#include "store/base/clock.h"

enum { EVENTS_MAX = 100000 }; /* with more since the good copy, all is compared */

static const int64_t MS = 1000000;
static const int64_t QUIET_NS = 100 * MS;   /* without a change end a burst */
static const int64_t BURST_NS = 1000 * MS;  /* the longest that a burst puts a switch off */
static const int64_t ABSENT_NS = 500 * MS;  /* between two looks for the mount */
static const int64_t ROUND_NS = 10000 * MS; /* between two rounds while nothing happens */
static const int64_t RETRY_NS = 30000 * MS;
static const int64_t NEVER = INT64_MAX;

struct follower {
    struct client *c;
    struct mirror mirror;
    struct hook check, reload;
    int64_t delay_ns;
    const char *name; /* in its reports */
    int report_error; /* of the last one */

    const char *path;     /* in the tree */
    int64_t seen;         /* the log is read up to here */
    int64_t newest;       /* the last change of the path, or a later revision */
    int64_t changed_ns;   /* when that was made, by clock_boottime_ns */
    int64_t next_ns;      /* when it is to be tried; NEVER: it runs, or is refused for good */
    struct patch touched; /* since the good copy */
    size_t n_events;      /* in `touched`; EVENTS_MAX: all is to be compared */
    struct buf refusal;   /* of `newest`; empty: none */
};

static volatile sig_atomic_t ending; /* the signal that asks for the end */

static void note_signal(int number)
{
    ending = number;
}

/* `withdraws`: this follower is stopped on purpose, so nobody is to wait for it. */
static void report(struct follower *f, bool withdraws)
{
    const int64_t second = 1000 * MS, left_ns = f->changed_ns + f->delay_ns - clock_boottime_ns();
    const bool is_due = f->delay_ns && left_ns > 0 && *f->mirror.good;
    const struct follower_report r = {.name = f->name,
                                      .state = f->refusal.len        ? FOLLOWER_REFUSED
                                               : f->next_ns == NEVER ? FOLLOWER_RUNS
                                               : is_due              ? FOLLOWER_DUE
                                                                     : FOLLOWER_BUSY,
                                      .path = withdraws ? NULL : f->path,
                                      .runs = mirror_revision(&f->mirror),
                                      .newest = f->newest,
                                      .seen = f->seen,
                                      .delay_s = (f->delay_ns + second - 1) / second,
                                      .due_in_s = is_due ? left_ns / second + 1 : 0,
                                      .why = buf_cstr(&f->refusal)};
    const int error = reports_send(f->c, &r);

    if (error && error != f->report_error)
        client_warn("quorumfs rollout will not know of this follower: %s",
                    error == ENOSPC   ? "this machine has too many"
                    : error == ENOENT ? "the mount is gone, or is of an older release"
                                      : client_strerror(error));
    f->report_error = error;
}

/* ---- Learning what has changed ---- */

static void forget_touched(struct follower *f, bool compares_all)
{
    patch_clear(&f->touched);
    f->n_events = compares_all ? EVENTS_MAX : 0;
    /* A full comparison needs the copy in use, since somebody may have edited that one. */
    if (compares_all)
        mirror_drop_draft(&f->mirror);
}

/* `age_ns`: how long ago it was made. */
static void note_change(struct follower *f, int64_t rev, int64_t age_ns)
{
    f->newest = rev;
    f->next_ns = clock_boottime_ns();
    f->changed_ns = f->next_ns - age_ns;
    buf_clear(&f->refusal);
}

/* `by_log`: the changes were made before this follower looked, so their times in the log count.
 * Otherwise only this machine's clock does. */
static int read_log(struct follower *f, bool by_log)
{
    int64_t head = 0;
    int status = revision_head(f->c, &head);

    if (!status && head < f->seen)
        return client_fail(f->c, "the tree has gone back to revision %" PRId64, head);
    while (!status && f->seen < head) {
        struct events events = {0};

        status = events_read_some(f->c, f->path, &f->seen, head, &events);
        for (size_t i = 0; i < events.n; i++) {
            struct event *e = &events.list[i];
            const int64_t age_ns = by_log && e->time_ns ? clock_realtime_ns() - e->time_ns : 0;

            e->what = "put"; /* a directory with a new mode may show what it has hidden */
            if (f->n_events < EVENTS_MAX && ++f->n_events < EVENTS_MAX)
                patch_touch(&f->touched, e);
            note_change(f, e->rev, age_ns > 0 ? age_ns : 0);
        }
        events_free(&events);
    }
    return status;
}

/* Finds the mount, and for how long the path has been as it is. */
static int begin(struct follower *f)
{
    struct client *c = f->c;
    const char *then = client_format(c, "%" PRId64 "ms ago", f->delay_ns / MS);
    int64_t age_ns = f->delay_ns;
    int status;

    c->mount = NULL;
    status = place_find_path(c, c->words[0], true, &f->path);
    if (!status && (!f->delay_ns || revision_find(c, then, true, &f->seen))) {
        buf_clear(c->why); /* if the history does not reach so far, the delay begins now */
        age_ns = 0;
        status = revision_head(c, &f->seen);
    }
    if (status)
        return status;
    f->touched.path = f->path;
    forget_touched(f, true);
    note_change(f, f->seen, age_ns);
    return read_log(f, true);
}

/* Waits until the path changes, or until that time. */
static int await_change(struct follower *f, int64_t until_ns)
{
    struct pollfd stream = {.events = POLLIN};
    const int status = events_open_stream(f->c, f->path, f->seen, &stream.fd);
    const int64_t left_ns = until_ns - clock_boottime_ns();

    if (status)
        return status;
    if (!ending && left_ns > 0)
        (void)poll(&stream, 1, (int)(left_ns / MS) + 1);
    close(stream.fd);
    if (stream.revents & (POLLERR | POLLHUP))
        return client_fail(f->c, "the member at %s has ended", f->c->mount);
    return 0;
}

static int await_quiet(struct follower *f)
{
    const int64_t until_ns = clock_boottime_ns() + BURST_NS;
    int status = 0;

    while (!status && !ending && clock_boottime_ns() < f->changed_ns + QUIET_NS &&
           clock_boottime_ns() < until_ns) {
        status = await_change(f, f->changed_ns + QUIET_NS);
        if (!status)
            status = read_log(f, false);
    }
    return status;
}

/* ---- Taking a revision ---- */

static int find_changes(struct follower *f, struct comparison *k)
{
    struct side_entry e;
    struct stat st;
    const int error = side_stat(k->new, f->path, &e, &st);

    if (error == ENOENT || (!error && !S_ISDIR(st.st_mode)))
        return client_fail(f->c, "there is no directory \"%s\" in the tree", f->path);
    if (error)
        return compare_unreadable(k, k->new, f->path, error);
    if (f->n_events < EVENTS_MAX && !side_stat(k->old, f->path, &e, &st))
        return patch_compare(&f->touched, k);
    preload(f->c, k->new, f->seen, f->path);
    return compare(k, f->path, true);
}

/* True: the good copy is in use and reloaded. The first failure stays in c->why. */
static bool go_back(struct follower *f)
{
    struct mirror *m = &f->mirror;

    return *m->good && !mirror_go_back(m) &&
           !hook_run(f->c, &f->reload, m->dir, mirror_revision(m));
}

/* A failed reload disturbs the service. So it is tried again only if the good copy could not be
 * reloaded either: then the revision is not to blame. */
static int take(struct follower *f, struct comparison *k, bool *for_good)
{
    struct mirror *m = &f->mirror;
    int status = mirror_prepare(m, k, f->newest);

    if (!status)
        status =
            hook_run(f->c, &f->check, client_format(f->c, "%s/%s", m->dir, m->next), f->newest);
    if (status)
        return status;
    status = mirror_switch(m);
    if (status) {
        (void)mirror_go_back(m);
        return status;
    }
    status = hook_run(f->c, &f->reload, m->dir, f->newest);
    if (!status)
        status = mirror_confirm(m);
    if (status)
        *for_good = go_back(f);
    else
        printf("revision %" PRId64 " is in use\n", f->newest);
    return status;
}

static void refuse(struct follower *f, bool for_good)
{
    if (f->refusal.len == 0 && !f->c->option[CLIENT_ONCE])
        client_warn("revision %" PRId64 " is refused: %s", f->newest, buf_cstr(f->c->why));
    buf_fini(&f->refusal);
    buf_move(&f->refusal, f->c->why);
    f->next_ns = for_good ? NEVER : clock_boottime_ns() + RETRY_NS;
}

/* The path is at `seen` as it was at `newest`, and that revision is not compacted so soon. */
static void try_newest(struct follower *f)
{
    struct side old = mirror_side(&f->mirror, f->path), new = {.root = -1, .top = ""};
    struct comparison k = {
        .c = f->c, .old = &old, .new = &new, .owners = geteuid() == 0, .plain = true};
    const int64_t due_ns = *f->mirror.good ? f->changed_ns + f->delay_ns : 0;
    bool for_good = false;
    int status = revision_open(f->c, f->seen, &new.root);

    if (!status)
        status = find_changes(f, &k);
    f->next_ns = !status && k.changes.n > 0 && clock_boottime_ns() < due_ns ? due_ns : NEVER;
    if (f->next_ns != NEVER)
        printf("revision %" PRId64 " is due in %" PRId64 " s\n", f->newest,
               (due_ns - clock_boottime_ns()) / (1000 * MS) + 1);
    else if (!status && k.changes.n > 0)
        status = take(f, &k, &for_good);
    if (f->next_ns == NEVER)
        forget_touched(f, status != 0);
    if (status)
        refuse(f, for_good);
    else
        buf_clear(&f->refusal);
    fflush(stdout);
    compare_fini(&k);
    side_forget(&old);
    side_close(&new);
}

/* ---- Rounds ---- */

static int follow_round(struct follower *f)
{
    int64_t until_ns;
    int status = await_quiet(f);

    if (status || ending)
        return status;
    if (clock_boottime_ns() >= f->next_ns) {
        report(f, false);
        try_newest(f);
    }
    if (!ending) /* a check that the signal has ended is no refusal */
        report(f, false);
    mirror_sweep(&f->mirror);
    if (!ending && f->n_events < EVENTS_MAX)
        mirror_make_draft(&f->mirror);
    until_ns = clock_boottime_ns() + ROUND_NS;
    status = await_change(f, f->next_ns < until_ns ? f->next_ns : until_ns);
    return status || ending ? status : read_log(f, false);
}

static int follow_for_ever(struct follower *f)
{
    struct client *c = f->c;
    const size_t before = client_mark(c);
    bool lost = false;

    while (!ending) {
        int status = begin(f);
        const size_t mark = client_mark(c);

        if (status == OPTS_EXIT_USAGE)
            return status;
        if (!status && lost)
            client_warn("\"%s\" is followed again", c->words[0]);
        lost = lost && status;
        while (!status && !ending) {
            status = follow_round(f);
            client_release(c, mark);
        }
        if (ending && c->mount)
            report(f, true);
        if (!lost && !ending)
            client_warn("\"%s\" stays as it is for now: %s", f->mirror.dir, buf_cstr(c->why));
        lost = true;
        buf_clear(c->why);
        client_release(c, before);
        if (!ending)
            (void)poll(NULL, 0, (int)(ABSENT_NS / MS));
    }
    mirror_drop_draft(&f->mirror);
    mirror_sweep(&f->mirror);
    return 0;
}

static int follow_once(struct follower *f)
{
    const int status = begin(f);

    if (status)
        return status;
    try_newest(f);
    mirror_sweep(&f->mirror);
    if (f->refusal.len == 0)
        return 0;
    return client_fail(f->c, "revision %" PRId64 " is refused: %s", f->newest,
                       buf_cstr(&f->refusal));
}

static int take_options(struct follower *f)
{
    struct client *c = f->c;
    int64_t timeout_ns = 30000 * MS;

    if (client_time(c, CLIENT_DELAY, &f->delay_ns) || client_time(c, CLIENT_TIMEOUT, &timeout_ns))
        return OPTS_EXIT_USAGE;
    if (timeout_ns == 0)
        return client_usage(c, "bad value \"%s\" for --timeout: no command is that quick",
                            c->option[CLIENT_TIMEOUT]);
    f->check = (struct hook){"check", c->option[CLIENT_CHECK], timeout_ns};
    f->reload = (struct hook){"reload", c->option[CLIENT_RELOAD], timeout_ns};
    return 0;
}

int client_follow(struct client *c)
{
    const struct sigaction action = {.sa_handler = note_signal};
    struct follower f = {.c = c, .name = "?", .mirror = {.fd = -1}, .touched = {.c = c}};
    struct utsname machine;
    bool interrupted = false;
    int status = take_options(&f);

    if (!status)
        status = mirror_open(c, c->words[1], &f.mirror, &interrupted);
    if (!status && !uname(&machine))
        f.name = client_format(c, "%s:%s", machine.nodename, f.mirror.dir);
    signal(SIGPIPE, SIG_IGN); /* a log that nobody reads is no reason to end */
    if (!status && interrupted && !go_back(&f)) {
        client_warn("the last switch was interrupted, and undoing it failed: %s", buf_cstr(c->why));
        buf_clear(c->why);
    }
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
    if (!status)
        status = c->option[CLIENT_ONCE] ? follow_once(&f) : follow_for_ever(&f);
    patch_clear(&f.touched);
    buf_fini(&f.refusal);
    mirror_close(&f.mirror);
    if (ending) {
        signal(ending, SIG_DFL);
        raise(ending);
    }
    return status;
}
