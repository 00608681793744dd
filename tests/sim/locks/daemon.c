/* The daemon of a simulated machine: the loop of mount.c, and its steps of a restart, around the
 * real code for locks. The loop is a thread of its own. So it takes its turns late, stands still at
 * times, and also runs while the store's thread is between two of its reports. */
#include "locks.h"

#include <stdlib.h>

#include "fs/mount/control/control.h"
#include "fs/mount/wait/pending.h"
#include "replica/member.h"

static struct daemon *daemons[MEMBERS_MAX];

struct daemon *daemon_on(const struct member *m)
{
    struct daemon *d = m->alive ? daemons[m->i] : NULL;

    return d && !d->fs.has_left ? d : NULL;
}

/* ---- The loop ---- */

static void turn(struct member *m, void *arg);

static void turn_after(struct daemon *d, uint64_t us)
{
    const uint64_t at = world.now + us > d->stalled_until ? world.now + us : d->stalled_until;

    if (d->turn_at && d->turn_at <= at)
        return;
    d->turn_at = at;
    world_after(at - world.now, d->m, turn, d);
}

void daemon_wake(struct member *m)
{
    turn_after(daemons[m->i], world_chance(20) ? world_random(30 * MS) : world_random(200));
}

static void work(struct daemon *d, void (*serve)(struct fs *fs, void *arg), void *arg)
{
    struct fs *fs = &d->fs;
    const uint64_t repairs = locks_repairs(fs);
    int wait_ms;

    d->is_turning = true;
    pending_drain(fs);
    if (serve) {
        serve(fs, arg);
        pending_drain(fs);
        locks_look(fs);
        flock_look(fs);
        claim_look(fs);
    }
    wait_ms = flock_tick(fs);
    if (wait_ms >= 0)
        turn_after(d, (uint64_t)wait_ms * MS + 1);
    d->is_turning = false;
    world.count.repairs += locks_repairs(fs) - repairs;
    if (locks_repairs(fs) && !trouble_hides_events())
        world_fail(d->m, "the comparison with the store had to repair a lock");
}

static void turn(struct member *m, void *arg)
{
    struct daemon *d = arg;

    (void)m;
    if (world.now < d->turn_at || !d->turn_at || d->is_frozen)
        return;
    d->turn_at = 0;
    if (world.now < d->stalled_until)
        turn_after(d, 0);
    else
        work(d, NULL, NULL);
}

void daemon_serve(struct daemon *d, void (*serve)(struct fs *fs, void *arg), void *arg)
{
    work(d, serve, arg);
}

/* The store's thread has committed, and has not reported all of it yet. */
static void maybe_turn_now(struct daemon *d)
{
    if (!d->is_turning && !d->is_frozen && world.now >= d->stalled_until && world_chance(200))
        work(d, NULL, NULL);
}

/* ---- A restart, in the order of mount.c ---- */

static void end_process(struct member *m, void *arg)
{
    struct daemon *d = arg;
    struct replica *r = d->fs.replica;

    if (submit_count(r) && world.now < d->stop_by) {
        world_after(MS, m, end_process, d);
        return;
    }
    submit_refuse(r, QE_SHUTDOWN, true);
    pending_end(&d->fs);
    locks_close(&d->fs);
    flock_close(&d->fs);
    world.count.restarts++;
    member_crash(m, "its daemon has left");
}

static void session_ended(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)req, (void)err, (void)rev, (void)ino;
}

/* mount.c settles nothing between the freeze and here. Locks must not depend on that. */
static void stop_member(struct member *m, void *arg)
{
    struct daemon *d = arg;
    struct replica *r = d->fs.replica;
    const struct store_op op = {.kind = STORE_OP_SESSION_END, .ino = replica_session(r)};

    pending_drain(&d->fs);
    claim_close(&d->fs, d->fs.has_left);
    d->fs.stage = FS_STOPPED;
    submit_refuse(r, QE_SHUTDOWN, false);
    if (!m->is_reader)
        lives_stop(m);
    r->end = (struct replica_request){.cb = session_ended};
    if (op.ino && !keepalive_is_saved(r))
        submit_internal(r, &r->end, &(struct store_command){.ops = &op, .n_ops = 1});
    d->stop_by = world.now + TIMEOUT_MS * MS;
    end_process(m, d);
}

static void freeze(struct member *m, void *arg)
{
    struct daemon *d = arg;

    work(d, NULL, NULL);
    if (!pending_none(&d->fs) && world.now < d->stop_by) {
        world_after(world_between(100, 5 * MS), m, freeze, d);
        return;
    }
    d->is_frozen = pending_none(&d->fs); /* else linger.c keeps late answers from the kernel */
    if (!d->is_frozen) {
        member_crash(m, "its daemon has left with commands on their way");
        return;
    }
    world_log(m, "the notebook is frozen");
    notebook_freeze(d->fs.notebook, d->notebook);
    world_after(world_exp(20 * MS), m, stop_member, d);
}

static void begin_stop(struct fs *fs, void *arg)
{
    (void)arg;
    fs->has_left = true;
    fs->stage = FS_STOPPING;
    pending_hurry(fs);
    if (world_chance(500)) { /* its kernel can repeat the calls that wait */
        locks_suspend(fs);
        return;
    }
    claim_stop(fs);
    flock_stop(fs);
}

void daemon_restart(struct daemon *d)
{
    world_log(d->m, "trouble: restart");
    work(d, begin_stop, NULL);
    d->stop_by = world.now + (TIMEOUT_MS + 1000) * MS;
    world_after(world_random(MS), d->m, freeze, d);
}

/* ---- The member's hooks ---- */

static void hold(struct fs *fs, struct pending_hold *what, const struct store_command *cmd)
{
    (void)fs, (void)what, (void)cmd;
}

static void let_go(struct fs *fs, struct pending_hold *what)
{
    (void)fs, (void)what;
}

static void applied(struct fs *fs, int64_t rev, enum pending_news news)
{
    (void)fs, (void)rev, (void)news;
}

static void timed_out(struct fs *fs)
{
    (void)fs;
}

/* Sometimes the mount has ended with its daemon. */
static struct replica_saved_session *resume(struct member *m)
{
    const struct daemon *last = daemons[m->i];

    if (last && last->kept->session.id && last->fs.member == m->id && world_chance(850))
        return &last->kept->session;
    programs_end_all(m);
    return NULL;
}

static void start(struct member *m)
{
    static const struct pending_hooks hooks = {hold, let_go, applied, timed_out};
    const bool resumes = lives_replica(m)->keepalive.resumes;
    const int notebook = resumes ? daemons[m->i]->notebook : notebook_create();
    struct daemon *d = daemons[m->i] = world_alloc(sizeof *d);
    struct fs *fs = &d->fs;

    d->m = m;
    d->options.timeout_ms = TIMEOUT_MS;
    d->notebook = notebook;
    d->kept = notebook_map(d->notebook);
    fs->notebook = notebook_map(d->notebook);
    fs->opt = &d->options;
    fs->replica = lives_replica(m);
    fs->reader = m->fsm.reader;
    fs->member = (uint32_t)m->id;
    kernel_mount(d);
    if (!d->kept || !fs->notebook || pending_open(fs, &hooks) || locks_open(fs))
        world_fail(m, "simulator: cannot start a daemon");
    serve_init(fs->replica);
    ino_init(fs->replica);
    if (!m->is_reader)
        serve_begin(fs->replica);
    else if (resumes)
        serve_on_demand(fs->replica, true);
    if (resumes) {
        locks_resume(fs);
        delayed_deliver(m);
    }
    programs_start(d);
    replica_save_session(fs->replica, &fs->notebook->session);
    fs->stage = FS_SERVING;
    daemon_wake(m);
}

static void on_locks(struct member *m, const struct store_lock_event *events, size_t n)
{
    struct daemon *d = daemons[m->i];

    maybe_turn_now(d);
    if (trouble_hides_events() && !world.healed && n && events->kind == STORE_LOCK_GRANTED &&
        world_chance(30))
        world_log(m, "trouble: %zu events are lost", n);
    else
        locks_changed(&d->fs, events, n, replica_session(d->fs.replica));
}

static void on_result(struct member *m)
{
    maybe_turn_now(daemons[m->i]);
}

static void on_lapsed(struct member *m)
{
    if (daemons[m->i]->fs.stage != FS_STOPPED)
        locks_lapsed(&daemons[m->i]->fs);
}

static void on_installed(struct member *m)
{
    daemons[m->i]->fs.reader = m->fsm.reader;
    locks_changed(&daemons[m->i]->fs, NULL, 0, replica_session(lives_replica(m)));
}

static void on_crashed(struct member *m)
{
    if (daemons[m->i])
        delayed_collect(daemons[m->i]->fs.replica, m);
    programs_abort(m);
}

const struct tenant daemon_tenant = {
    .begin = trouble_start,
    .start = start,
    .locks = on_locks,
    .result = on_result,
    .lapsed = on_lapsed,
    .resume = resume,
    .installed = on_installed,
    .committed = readers_note,
    .news = judge_store,
    .event = judge_event,
    .crashed = on_crashed,
    .end = judge_end,
};
