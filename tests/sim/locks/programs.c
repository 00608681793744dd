/* Programs that lock. Each opens one file or named lock, and calls flock(2), fcntl(2) or both kinds
 * of unlock in one or two threads. It gets signals, and in the end it closes or is killed.
 *
 * A program keeps two bounds for each byte. `sure` is what the answers allow it to count on. `may`
 * is the most that the store may have for it. They differ while a call runs, and after two calls on
 * the same bytes have run side by side. */
#include "locks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>

#include "fs/mount/file/noted.h"
#include "fs/mount/linger/unfinished.h"

struct program programs[MEMBERS_MAX][PROGRAMS];
bool programs_end;

static struct notebook *notebooks[MEMBERS_MAX]; /* as the keepers see them */

struct program *program_of(pid_t pid)
{
    EACH_PROGRAM(p)
    if (p->pid == pid)
        return p;
    world_fail(NULL, "simulator: there is no process %d", (int)pid);
}

static unsigned n_calls(const struct program *p)
{
    return (unsigned)(p->calls[0] != NULL) + (p->calls[1] != NULL);
}

/* ---- What calls do to beliefs ---- */

/* A flock of the other kind gives the old lock up first. */
static enum level left_by(const struct fuse_req *call, enum level held)
{
    return call->p->class == STORE_LOCK_RANGE ? MIN(held, call->level)
           : held == call->level              ? held
                                              : NONE;
}

static void meet(struct fuse_req *a, const struct fuse_req *b, int byte)
{
    a->is_alone = false;
    a->least[byte] = left_by(b, a->least[byte]);
    a->most[byte] = MAX(a->most[byte], b->level);
}

static void begin_call(struct fuse_req *call)
{
    struct program *p = call->p;
    struct fuse_req *other = p->calls[0] ? p->calls[0] : p->calls[1];

    call->is_alone = true;
    for (int b = call->first; b <= call->last; b++) {
        call->least[b] = call->most[b] = call->level;
        call->had[b] = p->sure[b];
        call->may_had[b] = p->may[b];
        p->sure[b] = left_by(call, p->sure[b]);
        p->may[b] = MAX(p->may[b], call->level);
        if (other && other->first <= b && b <= other->last) {
            meet(call, other, b);
            meet(other, call, b);
        }
    }
    p->calls[p->calls[0] != NULL] = call;
}

/* An unlock takes effect also if its commit has failed, or its answer is late. A range that was
 * refused has changed nothing. Nobody knows what a call has done that a crash has ended. */
static void end_call(const struct fuse_req *call, int error)
{
    struct program *p = call->p;
    const bool keeps = p->class == STORE_LOCK_RANGE;

    for (int b = call->first; b <= call->last; b++) {
        if (!error || call->level == NONE) {
            p->sure[b] = call->least[b];
            p->may[b] = call->most[b];
        } else if (call->is_alone) {
            p->sure[b] = keeps ? call->had[b] : p->sure[b];
            p->may[b] = call->may_had[b];
        }
    }
}

void programs_answer(struct fuse_req *call, int error)
{
    struct program *p = call->p;

    world_log(p->m, "pid %d: level %d of %d..%d: %s", (int)p->pid, call->level, call->first,
              call->last, error ? strerror(error) : "0");
    if (p->calls[0] != call && p->calls[1] != call)
        world_fail(p->m, "a call is answered twice");
    if (error && error != EINTR && error != EAGAIN && error != EDEADLK && error != ESTALE &&
        error != ETIMEDOUT && error != ENOSPC && error != ESHUTDOWN && error != ECONNABORTED)
        world_fail(p->m, "a call fails with \"%s\"", strerror(error));
    p->calls[p->calls[0] != call] = NULL;
    p->knows_loss = p->knows_loss || error == ESTALE;
    if (error != ESTALE && error != ECONNABORTED)
        end_call(call, error);
    world.count.grants += !error && call->level != NONE;
    judge_soon();
}

/* ---- Calls ---- */

static void on_claimed(struct lock_file *f, fuse_req_t req, int err)
{
    (void)f;
    fuse_reply_err(req, fs_errno(err));
}

static void on_settled(struct fs *fs, void *data, int err)
{
    (void)fs;
    fuse_reply_err(data, fs_errno(err));
}

static void serve_named(struct fuse_req *call)
{
    struct lock_file *f = call->p->named;

    if (claim_is_lost(f))
        fuse_reply_err(call, ESTALE);
    else if (call->level != NONE)
        claim_ask(call, f, call->level == EXCLUSIVE, call->waits, on_claimed);
    else if (f->claim)
        claim_leave(f, on_settled, call);
    else
        fuse_reply_err(call, 0);
}

static void serve_call(struct fs *fs, void *arg)
{
    static const int flocks[] = {LOCK_UN, LOCK_SH, LOCK_EX};
    static const short types[] = {F_UNLCK, F_RDLCK, F_WRLCK};
    struct fuse_req *call = arg;
    const struct program *p = call->p;
    struct fuse_file_info fi = {.fh = (uintptr_t)p->h, .lock_owner = (uint64_t)p->pid << 50};
    const struct flock range = {.l_type = types[call->level],
                                .l_start = call->first,
                                .l_len = call->last - call->first + 1};

    (void)fs;
    if (p->class == STORE_LOCK_NAMED)
        serve_named(call);
    else if (call->closes)
        flock_drop_ranges(p->h, fi.lock_owner, on_settled, call);
    else if (p->class == STORE_LOCK_WHOLE)
        flock_set(call, 0, &fi, flocks[call->level] | (call->waits ? 0 : LOCK_NB));
    else
        flock_set_range(call, 0, &fi, &range, call->waits);
}

static void make_call(struct daemon *d, struct program *p, const struct fuse_req *like)
{
    struct fuse_req *call = world_alloc(sizeof *call);

    *call = *like;
    call->p = p;
    call->d = d;
    call->ctx.pid = p->pid;
    world_log(p->m, "pid %d, class %d, file %u: asks for level %d of %d..%d%s", (int)p->pid,
              p->class, p->file, call->level, call->first, call->last,
              call->waits ? ", and waits" : "");
    begin_call(call);
    daemon_serve(d, serve_call, call);
}

static void call_at_random(struct daemon *d, struct program *p)
{
    struct fuse_req call = {.last = BYTES - 1, .waits = world_chance(700)};
    bool holds = false;

    if (p->class == STORE_LOCK_RANGE) {
        call.first = (int)world_random(BYTES);
        call.last = (int)world_between((uint64_t)call.first, BYTES - 1);
    }
    for (int b = 0; b < BYTES; b++)
        holds = holds || p->may[b] != NONE;
    if (!holds || (p->class != STORE_LOCK_NAMED && world_chance(500)))
        call.level = world_chance(650) ? EXCLUSIVE : SHARED;
    make_call(d, p, &call);
}

static void serve_signal(struct fs *fs, void *arg)
{
    struct fuse_req *call = arg;

    (void)fs;
    if ((call->p->calls[0] == call || call->p->calls[1] == call) && call->interrupt)
        call->interrupt(call, call->interrupt_data);
}

static void send_signal(struct daemon *d, struct program *p)
{
    world_log(p->m, "pid %d gets a signal%s", (int)p->pid, p->is_dying ? " that kills it" : "");
    for (int i = 0; i < THREADS; i++)
        if (p->calls[i] && (p->is_dying || world_chance(700)))
            daemon_serve(d, serve_signal, p->calls[i]);
}

/* ---- The life of a program ---- */

static void open_file(struct daemon *d, struct program *p)
{
    struct note *n;

    if (p->class == STORE_LOCK_NAMED) {
        p->named =
            lock_file_new(&d->fs, p->file ? "b" : "a", O_RDWR, &(struct fuse_ctx){.pid = p->pid});
        n = note_new(d->fs.notebook);
        note_publish(n, lock_file_note(p->named, n));
    } else {
        p->h = kernel_open(d, p);
        n = p->h->note;
    }
    p->fh = (size_t)(n - d->fs.notebook->notes);
}

/* In most histories the programs crowd at one class. */
static void begin_program(struct daemon *d, struct program *p)
{
    static pid_t last_pid;
    const uint64_t class =
        world.opt.seed % 7 < 6 && world_chance(700) ? world.opt.seed % 7 % 3 : world_random(3);

    *p = (struct program){.m = d->m,
                          .pid = ++last_pid,
                          .class = (enum store_lock_class)(STORE_LOCK_NAMED + class),
                          .file = (unsigned)world_random(FILES)};
    open_file(d, p);
}

static void serve_release(struct fs *fs, void *arg)
{
    struct program *p = arg;

    world_log(p->m, "pid %d ends", (int)p->pid);
    if (p->named) {
        note_free(fs->notebook, p->named->note);
        lock_file_close(p->named);
    } else if (p->h) {
        noted_release(p->h);
        flock_drop_file(p->h);
        handle_unref(p->h);
    }
    *p = (struct program){0};
}

/* The kernel sends FLUSH, except for some readers, and then RELEASE. */
static void go_on_closing(struct daemon *d, struct program *p)
{
    const bool flushes = !p->is_closing && p->class == STORE_LOCK_RANGE && world_chance(700);

    p->is_closing = true;
    memset(p->sure, 0, sizeof p->sure);
    if (flushes)
        make_call(d, p, &(struct fuse_req){.last = BYTES - 1, .closes = true});
    else
        daemon_serve(d, serve_release, p);
}

static void serve_poll(struct fs *fs, void *arg)
{
    struct program *p = arg;

    (void)fs;
    p->knows_loss = p->knows_loss || (p->h ? flock_lost(p->h) : claim_is_lost(p->named));
}

/* As linger/backlog.c does. */
static void poll_keeper(struct program *p)
{
    struct notebook *book = notebooks[p->m->i];
    const struct note *n = &book->notes[p->fh];
    const bool is_in_doubt =
        (n->bits & NOTE_LOCKED) && !replica_saved_session_holds(&book->session);

    p->knows_loss = n->is_lost || is_in_doubt;
}

bool program_has_loss(struct program *p)
{
    struct daemon *d = daemon_on(p->m);
    const struct member *before = world_member();

    if (p->knows_loss)
        return true;
    world_read_clock_of(p->m);
    if (d)
        daemon_serve(d, serve_poll, p);
    else
        poll_keeper(p);
    world_read_clock_of(before);
    return p->knows_loss;
}

static void work(struct daemon *d, struct program *p)
{
    const unsigned running = n_calls(p);

    if (running && world_chance(60)) {
        p->is_dying = world_chance(300);
        send_signal(d, p);
    } else if (running == 0 && world_chance(80)) {
        go_on_closing(d, p);
    } else if (running == 0 ||
               (running == 1 && p->class != STORE_LOCK_NAMED && world_chance(100))) {
        call_at_random(d, p);
    }
}

/* At the end a program that waits lets go of its other ranges, so that no two wait for each other.
 */
static void let_go(struct daemon *d, struct program *p)
{
    bool holds = false;

    for (int b = 0; b < BYTES; b++)
        holds = holds || p->may[b] != NONE;
    if (holds && n_calls(p) == 1 && p->class == STORE_LOCK_RANGE && world_chance(200))
        make_call(d, p, &(struct fuse_req){.last = BYTES - 1});
    else if (n_calls(p) == THREADS && p->class == STORE_LOCK_RANGE && world_chance(10))
        send_signal(d, p);
}

static void take_turn(struct member *m, void *arg)
{
    struct program *p = &programs[m->i][world_random(PROGRAMS)];
    struct daemon *d = arg;
    const bool ends = p->is_dying || p->is_closing || p->knows_loss || programs_end;

    if (daemon_on(m) != d)
        return;
    world_after(world_exp(world.knobs.client * 3), m, take_turn, d);
    if (world.now < d->stalled_until)
        return;
    if (!p->pid && !world.healed)
        begin_program(d, p);
    else if (p->pid && ends && !n_calls(p))
        go_on_closing(d, p);
    else if (p->pid && programs_end)
        let_go(d, p);
    else if (p->pid && !ends && !world.healed)
        work(d, p);
}

/* A program ends in the gap if its lock is lost, and sometimes without a reason. */
static void revive_file(struct daemon *d, struct program *p)
{
    struct note *n = &d->fs.notebook->notes[p->fh];

    if (n->is_lost || world_chance(100)) {
        note_free(d->fs.notebook, n);
        *p = (struct program){0};
    } else if (p->class == STORE_LOCK_NAMED) {
        p->named = lock_file_from_note(&d->fs, n);
    } else {
        p->h = kernel_revive(d, p, n);
    }
}

static void revive_each(struct daemon *d, enum note_kind kind,
                        int (*revive)(struct fs *fs, struct note *n))
{
    struct notebook *book = d->fs.notebook;

    for (uint32_t i = NOTE_FIRST; i < book->n_notes; i++)
        if (book->notes[i].kind == kind && revive(&d->fs, &book->notes[i]))
            world_fail(d->m, "a lock cannot be made again");
}

void programs_end_all(struct member *m)
{
    memset(programs[m->i], 0, sizeof programs[m->i]);
}

void programs_start(struct daemon *d)
{
    struct member *m = d->m;

    for (struct program *p = programs[m->i]; p < programs[m->i] + PROGRAMS; p++)
        if (p->pid)
            revive_file(d, p);
    revive_each(d, NOTE_LOCK, flock_revive);
    revive_each(d, NOTE_UNLOCK, flock_revive_unlock);
    notebooks[m->i] = d->kept;
    world_after(world_exp(world.knobs.client), m, take_turn, d);
}

void programs_abort(struct member *m)
{
    if (notebooks[m->i])
        unfinished_begin(notebooks[m->i]);
    for (struct program *p = programs[m->i]; p < programs[m->i] + PROGRAMS; p++)
        for (int i = 0; i < THREADS; i++)
            if (p->calls[i])
                programs_answer(p->calls[i], ECONNABORTED);
}
