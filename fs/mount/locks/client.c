/* The locks that this mount has asked the cluster for: what becomes of each request.
 *
 *   NEW      the command LOCK is not sent yet
 *   ASKED    it is on its way. The command has no deadline, so its result will be known
 *   QUEUED   the store has the request behind others; it waits for as long as it takes
 *   LEAVING  its owner does not want to wait any more (locks_leave): a command withdraws it
 *   GRANTED  a result or an event says that it was granted
 *   HELD     `done` was called with 0
 *   LOST     the cluster has taken it: `lost` will be called, or was
 *   FAILED   `done` will be called with an error
 *   REFUSED  it was; a RANGE waits for locks_drop in this state
 *   GIVING   locks_drop: a command gives the lock back, or withdraws the request
 *
 * Most locks go ASKED, QUEUED if others hold them, GRANTED, HELD, GIVING. client_record.c has the
 * moves that are allowed. Three rules keep the mount and the store together:
 *
 * 1. Results and events are hints, since a copy of the database can hide later ones. A lock becomes
 *    HELD only if the session holds and the store has its row (tell_granted). Else it is asked for
 *    anew. Each LOCK has a new number, and what is still said of an earlier number is ignored.
 * 2. UNLOCK is repeated until the store has run it. A repetition may come after later commands. So
 *    while an owner has an UNLOCK on its way, none of its requests for that file is sent or
 * granted.
 * 3. client_compare.c compares all records with the store, after a copy and now and then.
 *
 * The grant of a range replaces what its owner held of these bytes before. A withdrawal of a
 * request that was granted meanwhile would take that away, too. So the first UNLOCK of such a range
 * has the flag STORE_LOCK_WAITING: it withdraws a request that waits, and fails with BUSY if it was
 * granted. Then a lock that was LEAVING is GRANTED. One that was GIVING reports the loss, and a
 * second UNLOCK gives it back.
 *
 * When the session lapses, replica calls the hook first: all that is HELD is in doubt. If the
 * leader has taken the locks, the store has an event LOST for each request, and those that wait are
 * asked for anew. A copy of the database can hide these events, so only a comparison ends the
 * doubt. */
#include "fs/mount/locks/client_parts.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "fs/mount/host/notebook.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/wait/pending.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/units.h"

static int64_t deadline_of(const struct fs *fs)
{
    return fs->opt->timeout_ms > 0 ? clock_boottime_ns() + fs->opt->timeout_ms * MS : 0;
}

/* The caller of an UNLOCK does not wait if the cluster is known not to answer. */
static int64_t unlock_deadline_of(const struct fs *fs)
{
    const struct store_op op = {.kind = STORE_OP_UNLOCK};

    return replica_accepts(fs->replica, &op) ? clock_boottime_ns() : deadline_of(fs);
}

/* Ends the lock that a conversion takes the place of. `give`: the store may still have it. */
static void end_old(struct lock *l, bool give)
{
    struct lock *old = l->want.instead_of;

    l->want.instead_of = NULL;
    if (old && give)
        locks_drop(l->fs, old, NULL, NULL);
    else if (old)
        lock__free(old);
}

void lock__fail(struct lock *l, int err)
{
    end_old(l, true);
    l->err = err;
    lock__become(l, LOCK_FAILED);
}

void lock__grant(struct lock *l)
{
    if (l->state != LOCK_ASKED && l->state != LOCK_QUEUED && l->state != LOCK_LEAVING)
        return;
    end_old(l, false);
    lock__become(l, LOCK_GRANTED);
}

/* A record that is LOST has no number. So a row that the store still has of it belongs to nobody,
 * and the comparison gives it back. */
void lock__lose(struct lock *l)
{
    lock__number(l, 0);
    lock__become(l, LOCK_LOST);
}

void lock__lapse(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;

    for (struct lock *l = c->resting, *next; l; l = next) {
        next = l->next;
        if (l->state == LOCK_HELD)
            lock__lose(l);
    }
    if (c->lapse)
        c->lapse(fs);
}

/* ---- Callbacks ---- */

static void tell_failed(struct lock *l)
{
    const bool is_range = l->want.class == STORE_LOCK_RANGE;

    lock__become(l, LOCK_REFUSED);
    l->calls.done(l->fs, l->data, l->err, NULL);
    if (!is_range)
        locks_drop(l->fs, l, NULL, NULL);
}

static void settle(struct lock *l, int err)
{
    const locks_settle_cb cb = l->settle;

    l->settle = NULL;
    if (cb)
        cb(l->fs, l->settle_data, err);
}

/* Rule 1. The session is looked at first: a lapse after that look reaches the lock as HELD. */
static void tell_granted(struct lock *l)
{
    const bool holds = !locks_in_doubt(l->fs) && !l->fs->lock_client->is_suspended;
    struct lock_rows rows = {0};
    const int err = lock__rows(l, &rows);
    const struct lock_grant grant = {rows.token, (const struct lock_part *)rows.parts.data,
                                     rows.parts.len / sizeof *grant.parts};

    (void)FAILPOINT("fs.lock.unnoted");
    if (err) {
        lock__fail(l, err);
    } else if (!grant.n_parts) {
        assert(!rows.waits); /* no row goes back into the queue */
        lock__ask(l);
    } else if (!holds || l->owner->n_giving) {
        l->again_ns = clock_boottime_ns() + LOCK_AGAIN_MS * MS;
        lock__move(l, &l->fs->lock_client->moving);
    } else {
        l->token = grant.token;
        lock__become(l, LOCK_HELD);
        l->calls.done(l->fs, l->data, 0, &grant);
    }
    buf_fini(&rows.parts);
}

static void tell_one(struct lock *l)
{
    struct lock_client *c = l->fs->lock_client;

    if (l->state == LOCK_FAILED) {
        tell_failed(l);
    } else if (l->state == LOCK_GRANTED) {
        tell_granted(l);
    } else if (l->state == LOCK_GIVING) {
        lock__move(l, &c->moving);
        settle(l, l->err);
        if (!l->sends)
            lock__free(l);
    } else {
        assert(l->state == LOCK_LOST);
        lock__move(l, &c->ended);
        if (l->calls.lost)
            l->calls.lost(l->fs, l->data);
    }
}

void lock__run_due(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;

    if (c->running || c->submitting || fs->stage == FS_STOPPED)
        return;
    c->running = true;
    while (c->due)
        tell_one(c->due);
    c->running = false;
}

/* ---- Commands ---- */

static void submit(struct lock *l, enum store_op_kind kind, uint32_t flags, pending_settle_cb cb,
                   void *data)
{
    const struct lock_want *w = &l->want;
    const struct store_op op = {.kind = kind,
                                .ino = w->ino,
                                .name = {w->name, w->name ? strlen(w->name) : 0},
                                .flags = (uint32_t)w->class | flags,
                                .owner = w->owner,
                                .request = l->request,
                                .first = w->first,
                                .last = w->last};
    struct store_command cmd = {
        .ops = &op, .n_ops = 1, .uid = w->uid, .gid = w->gid, .pid = w->pid, .comm = l->comm};
    struct lock_client *c = l->fs->lock_client;
    const bool outer = c->submitting; /* out of memory, a conversion gives back within */

    l->again_ns = 0;
    c->submitting = true;
    pending_submit_patiently(l->fs, &cmd, PENDING_SILENT, NULL, cb, data);
    c->submitting = outer;
}

/* The result of LOCK. An event may have come before it; then the request may be over. */
static void answered(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct lock *l = lock__find(fs->lock_client, (uintptr_t)data);

    (void)req, (void)rev, (void)ino;
    if (!l)
        return;
    if (!err) {
        lock__grant(l);
    } else if (err == QE_QUEUED && l->state == LOCK_ASKED) {
        l->deadline_ns = 0; /* it waits also while there is no quorum */
        end_old(l, false);
        lock__become(l, LOCK_QUEUED);
    } else if (err != QE_QUEUED && (l->state == LOCK_ASKED || l->state == LOCK_LEAVING)) {
        if (err != QE_TIMEDOUT) /* the only result after which it may still take effect */
            lock__number(l, 0);
        lock__fail(l, err);
    }
    lock__run_due(fs);
}

static bool may_ask(const struct lock *l)
{
    const struct lock_client *c = l->fs->lock_client;

    return !l->owner->n_giving && !c->resumes && !c->is_suspended && !atomic_load(&c->is_stalled);
}

void lock__ask(struct lock *l)
{
    struct lock_client *c = l->fs->lock_client;
    const uint32_t flags =
        (l->want.exclusive ? STORE_LOCK_EXCLUSIVE : 0) | (l->want.wait ? 0 : STORE_LOCK_NOWAIT);

    lock__number(l, 0);
    lock__become(l, LOCK_NEW);
    if (!may_ask(l))
        return; /* given() or tick_one goes on */
    if (!lock__number(l, ++c->last_request)) {
        lock__fail(l, QE_NOMEM);
        return;
    }
    lock__become(l, LOCK_ASKED);
    lock__compare_later(c);
    submit(l, STORE_OP_LOCK, flags, answered, (void *)(uintptr_t)l->request);
}

/* Whether the store has run an UNLOCK, or has no session to run it in. Else locks_tick sends it
 * again. A refusal that came from another thread has woken the loop, which must not spin. */
static bool has_run(struct lock *l, int err)
{
    if (!err || err == QE_BUSY || err == QE_NOLOCK || err == QE_STALE ||
        FAILPOINT("fs.locks.unlock_once"))
        return true;
    l->again_ns = clock_boottime_ns() + (l->fs->lock_client->submitting ? 0 : LOCK_AGAIN_MS * MS);
    return false;
}

/* The result of an UNLOCK by locks_leave. If an event has said what became of the request, it is
 * not LEAVING any more. */
static void left(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct lock *l = lock__find(fs->lock_client, (uintptr_t)data);

    (void)req, (void)rev, (void)ino;
    if (!l || l->state != LOCK_LEAVING || !has_run(l, err))
        return;
    if (err == QE_BUSY) {
        lock__grant(l);
    } else {
        lock__number(l, 0);
        lock__fail(l, err ? err : QE_INTR);
    }
    lock__run_due(fs);
}

/* What rule 2 has held back goes on. */
static void resume(struct lock_owner *o)
{
    for (struct lock *l = o->open, *next; l; l = next) {
        next = l->next_open;
        if (l->state == LOCK_NEW)
            lock__ask(l);
        else if (l->state == LOCK_GRANTED)
            lock__move(l, &l->fs->lock_client->due);
    }
}

static void send_unlock(struct lock *l);

/* The result of an UNLOCK by locks_drop or locks_unrange. */
static void given(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct lock *l = data;

    (void)req, (void)rev, (void)ino;
    if (fs->lock_client->submitting)
        err = QE_AGAIN; /* it was refused at once */
    if (!has_run(l, err) || fs->stage == FS_STOPPED)
        return;
    if (err == QE_BUSY) {
        l->undecided = false;
        settle(l, QE_STALE);
        send_unlock(l);
        return;
    }
    (void)FAILPOINT("fs.unlock.applied");
    settle(l, err == QE_NOLOCK ? err : 0);
    (void)FAILPOINT("fs.unlock.answered");
    if (--l->owner->n_giving == 0)
        resume(l->owner);
    lock__free(l);
    lock__run_due(fs);
}

static void send_unlock(struct lock *l)
{
    if (l->state == LOCK_LEAVING)
        submit(l, STORE_OP_UNLOCK, STORE_LOCK_WAITING, left, (void *)(uintptr_t)l->request);
    else
        submit(l, STORE_OP_UNLOCK, l->undecided ? STORE_LOCK_WAITING : 0, given, l);
}

void lock__give(struct lock *l)
{
    l->deadline_ns = l->undecided ? 0 : unlock_deadline_of(l->fs);
    l->sends = true;
    l->owner->n_giving++;
    l->err = QE_TIMEDOUT;
    lock__become(l, LOCK_GIVING);
    if (l->fs->lock_client->resumes && l->fs->stage == FS_STARTING)
        l->again_ns = clock_boottime_ns(); /* the loop does not run yet */
    else
        send_unlock(l);
}

/* ---- Asking and dropping ---- */

static bool is_stopping(const struct fs *fs)
{
    return fs->stage >= FS_STOPPING && !fs->lock_client->is_suspended &&
           !FAILPOINT("fs.locks.no_stop");
}

/* Such a call has waited under the last daemon. It goes on waiting also without a quorum. */
static bool is_repeated_wait(const struct fs *fs, const struct lock_want *want)
{
    return want->wait && fs->lock_client->resumes && fs->notebook &&
           (fs->notebook->serving & UNIQUE_RESENT);
}

struct lock *locks_ask(struct fs *fs, const struct lock_want *want, const struct lock_calls *calls,
                       void *data)
{
    struct lock *l = lock__new(fs, want);
    const int err =
        fs->stage == FS_STOPPED || is_stopping(fs) ? QE_SHUTDOWN : replica_writable(fs->replica);

    if (!l && want->instead_of)
        locks_drop(fs, want->instead_of, NULL, NULL);
    if (!l)
        return NULL;
    if (want->instead_of)
        want->instead_of->calls.lost = NULL;
    proc_comm(want->pid, l->comm);
    l->calls = *calls;
    l->data = data;
    l->deadline_ns = is_repeated_wait(fs, want) ? 0 : deadline_of(fs);
    if (err && !(err == QE_TIMEDOUT && is_repeated_wait(fs, want)))
        lock__fail(l, err);
    else
        lock__ask(l);
    return l;
}

void locks_leave(struct lock *l)
{
    if (l->state == LOCK_NEW)
        lock__fail(l, QE_INTR);
    if (l->state != LOCK_ASKED && l->state != LOCK_QUEUED)
        return;
    l->deadline_ns = unlock_deadline_of(l->fs);
    lock__become(l, LOCK_LEAVING);
    send_unlock(l);
}

/* A request that the stop has ended needs no command if the end of the session follows. */
void locks_drop(struct fs *fs, struct lock *l, locks_settle_cb cb, void *data)
{
    if (l->shares) {
        assert(!cb);
        l->shares--;
        return;
    }
    end_old(l, true);
    l->settle = cb;
    l->settle_data = data;
    l->undecided = l->want.class == STORE_LOCK_RANGE && l->state != LOCK_HELD;
    if (l->request && fs->stage != FS_STOPPED &&
        (l->err != QE_SHUTDOWN || fs->has_left || locks_any_held(fs))) {
        lock__give(l);
    } else if (cb) {
        l->err = 0;
        lock__become(l, LOCK_GIVING);
        lock__move(l, &fs->lock_client->due);
    } else {
        lock__free(l);
    }
}

void locks_share(struct lock *l)
{
    assert(l->want.class == STORE_LOCK_RANGE && !lock__is_open(l));
    l->shares++;
}

void locks_forget(struct lock *l)
{
    if (l->shares)
        l->shares--;
    else
        lock__free(l);
}

/* The row of what is left of a range does not tell the next daemon whether the UNLOCK has run. */
static void note_unlock(struct lock *l)
{
    const struct lock_want *w = &l->want;

    l->note = note_needed(l->fs->notebook);
    if (!l->note)
        return;
    l->note->node = w->ino;
    l->note->lock = (struct noted_lock){.owner = w->owner, .first = w->first, .last = w->last};
    note_publish(l->note, NOTE_UNLOCK);
    (void)FAILPOINT("fs.unlock.noted");
}

int locks_unrange(struct fs *fs, uint64_t ino, uint64_t owner, int64_t first, int64_t last,
                  locks_settle_cb cb, void *data)
{
    const struct lock_want want = {
        .class = STORE_LOCK_RANGE, .ino = ino, .owner = owner, .first = first, .last = last};
    struct lock *l;

    if (fs->stage == FS_STOPPED)
        return QE_SHUTDOWN;
    l = lock__new(fs, &want);
    if (!l)
        return QE_NOMEM;
    l->settle = cb;
    l->settle_data = data;
    note_unlock(l);
    lock__give(l);
    return 0;
}

/* The session is looked at first, since the hook of a lapse comes before it holds again. */
bool locks_in_doubt(const struct fs *fs)
{
    const struct lock_client *c = fs->lock_client;

    return !replica_session_holds(fs->replica) || atomic_load(&c->lapsed) || c->in_doubt;
}

/* A lock that was used in doubt has a record until the store has taken it back. */
bool locks_may_be_held(const struct fs *fs)
{
    const struct lock_client *c = fs->lock_client;

    if (!c)
        return false;
    return c->resting || c->resumes || (c->owners && locks_in_doubt(fs));
}

bool locks_any_held(const struct fs *fs)
{
    for (const struct lock *l = fs->lock_client->resting; l; l = l->next)
        if (l->state == LOCK_HELD)
            return true;
    return false;
}

bool locks_is_given_back(const struct fs *fs, const struct store_lock *row)
{
    const struct lock_want want = {.class = row->class,
                                   .ino = row->class == STORE_LOCK_NAMED ? 0 : row->ino,
                                   .owner = row->owner};
    const struct lock_owner *owner = lock__find_owner(fs->lock_client, &want);

    return owner && owner->n_giving == owner->n_locks;
}

bool locks_is_lost(const struct lock *l)
{
    return l->state == LOCK_LOST;
}

bool locks_is_held(const struct lock *l)
{
    return l->state == LOCK_HELD && !locks_in_doubt(l->fs);
}

bool locks_is_queued(const struct lock *l)
{
    return l->state == LOCK_QUEUED;
}

bool locks_may_be_granted(const struct lock *l)
{
    return l->request != 0;
}

int64_t locks_token(const struct lock *l)
{
    return l->token;
}

/* ---- The session of an earlier daemon ---- */

/* No daemon makes requests faster than the clock runs, so our numbers lie above all earlier ones.
 */
void locks_resume(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;

    c->resumes = true;
    c->comparison.at_ns = clock_boottime_ns();
    c->last_request = (uint64_t)c->comparison.at_ns;
}

struct lock *locks_adopt(struct fs *fs, const struct lock_want *want, uint64_t request,
                         int64_t token, const struct lock_calls *calls, void *data)
{
    struct lock *l = lock__find(fs->lock_client, request);

    assert(fs->lock_client->resumes && request);
    if (l) {
        locks_share(l);
        return l;
    }
    l = lock__new(fs, want);
    if (!l)
        return NULL;
    if (!lock__number(l, request)) {
        lock__free(l);
        return NULL;
    }
    l->token = token;
    l->calls = *calls;
    l->data = data;
    lock__become(l, LOCK_HELD);
    return l;
}

void *locks_adopter(struct fs *fs, uint64_t request)
{
    const struct lock *l = lock__find(fs->lock_client, request);

    return l ? l->data : NULL;
}

uint64_t locks_request(const struct lock *l)
{
    return l->request;
}

/* When the notes of all lost locks say so, the keeper may vouch for the others again. */
static void save_end_of_doubt(struct fs *fs)
{
    struct replica_saved_session *saved = &fs->notebook->session;
    const uint32_t doubts = saved->doubts;

    if (doubts != saved->resolved && !fs->lock_client->due && !locks_in_doubt(fs))
        saved->resolved = doubts;
}

/* ---- Time ---- */

static void tick_one(struct lock *l, int64_t now)
{
    struct lock **due = &l->fs->lock_client->due;
    const bool is_late = l->deadline_ns && now >= l->deadline_ns;
    const bool is_again = l->again_ns && now >= l->again_ns;

    if (is_again && l->state != LOCK_GRANTED)
        send_unlock(l);
    if (is_late && l->state != LOCK_GIVING)
        lock__fail(l, QE_TIMEDOUT);
    else if (is_late && l->settle)
        lock__move(l, due);
    else if (l->state == LOCK_NEW && may_ask(l))
        lock__ask(l);
    else if (l->state == LOCK_GRANTED &&
             (is_again || (!l->owner->n_giving && !locks_in_doubt(l->fs))))
        lock__move(l, due);
}

static int tick_all(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;
    int64_t now;
    int wait_ms;
    bool resumed;

    if (!c->moving && !c->due && !c->comparison.at_ns)
        return -1;
    now = clock_boottime_ns();
    for (struct lock *l = c->moving, *next; l; l = next) {
        next = l->next;
        tick_one(l, now);
    }
    resumed = c->resumes;
    wait_ms = lock__compare_tick(fs, now);
    lock__run_due(fs);
    if (c->moving && (wait_ms < 0 || wait_ms > LOCK_AGAIN_MS))
        wait_ms = LOCK_AGAIN_MS;
    return c->due || resumed != c->resumes ? 0 : wait_ms;
}

int locks_tick(struct fs *fs)
{
    const int wait_ms = tick_all(fs);

    if (fs->notebook && fs->stage == FS_SERVING)
        save_end_of_doubt(fs);
    return wait_ms;
}

/* ---- Life ---- */

int locks_open(struct fs *fs)
{
    fs->lock_client = calloc(1, sizeof *fs->lock_client);
    if (!fs->lock_client)
        return QE_NOMEM;
    pthread_mutex_init(&fs->lock_client->lock, NULL);
    return 0;
}

void locks_stop(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;

    assert(fs->stage == FS_STOPPING);
    for (struct lock_owner *o = is_stopping(fs) ? c->owners : NULL; o; o = o->hh.next)
        while (o->open)
            lock__fail(o->open, QE_SHUTDOWN);
    lock__run_due(fs);
}

void locks_suspend(struct fs *fs)
{
    assert(fs->stage == FS_STOPPING && fs->has_left);
    fs->lock_client->is_suspended = !FAILPOINT("fs.locks.no_stop");
}

void locks_close(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;

    if (!c)
        return;
    while (c->moving || c->due || c->resting || c->ended) {
        struct lock *l = c->moving    ? c->moving
                         : c->due     ? c->due
                         : c->resting ? c->resting
                                      : c->ended;

        settle(l, QE_TIMEDOUT);
        lock__free(l);
    }
    assert(!c->owners && !c->by_request);
    for (size_t i = 0; i < c->n_notes; i++)
        free(c->notes[i].name);
    free(c->notes);
    pthread_mutex_destroy(&c->lock);
    free(c);
    fs->lock_client = NULL;
}
