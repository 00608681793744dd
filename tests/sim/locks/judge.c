/* What must hold between the programs and the store. */
#include "locks.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "replica/member.h"

enum { ROWS_MAX = 1024, SETTLE_MS = 20000, END_MS = 60000 };

static struct store_lock rows[ROWS_MAX]; /* of the newest state that any machine has applied */
static size_t n_rows;
static bool is_due;

static bool take_row(void *data, const struct store_lock *row)
{
    if (n_rows == ROWS_MAX)
        world_fail(data, "the store has more than %d locks", ROWS_MAX);
    rows[n_rows++] = *row;
    return true;
}

void judge_store(struct member *m)
{
    n_rows = 0;
    if (store_locks(m->fsm.reader, 0, take_row, m))
        world_fail(m, "the locks cannot be read");
    is_due = true;
}

void judge_soon(void)
{
    is_due = true;
}

static bool covers(const struct store_lock *row, const struct program *p, int byte)
{
    return row->pid == p->pid && row->first <= byte && byte <= row->last;
}

static enum level level_of(const struct store_lock *row)
{
    return row->exclusive ? EXCLUSIVE : SHARED;
}

static enum level in_store(const struct program *p, int byte)
{
    for (size_t i = 0; i < n_rows; i++)
        if (rows[i].token && covers(&rows[i], p, byte))
            return level_of(&rows[i]);
    return NONE;
}

/* ---- After each event ---- */

static struct program *rival_of(const struct program *p, int byte)
{
    EACH_PROGRAM(o)
    if (o != p && o->pid && o->class == p->class && o->file == p->file && o->sure[byte] != NONE &&
        (o->sure[byte] == EXCLUSIVE || p->sure[byte] == EXCLUSIVE) && !program_has_loss(o))
        return o;
    return NULL;
}

/* The store grants no two locks that conflict. So it is enough that it has what each program counts
 * on. That fails earlier, before a second program is told. */
static void judge_byte(struct program *p, int byte)
{
    const struct program *rival;

    if (p->sure[byte] <= in_store(p, byte) || p->is_dying || program_has_loss(p) ||
        p->sure[byte] <= in_store(p, byte))
        return;
    rival = rival_of(p, byte);
    if (rival)
        world_fail(p->m, "two holders: pid %d and pid %d on m%" PRIu64, (int)p->pid,
                   (int)rival->pid, rival->m->id);
    world_fail(p->m, "pid %d counts on a lock that the store does not have: class %d, byte %d",
               (int)p->pid, p->class, byte);
}

void judge_event(struct member *m)
{
    (void)m;
    while (is_due) {
        is_due = false;
        EACH_PROGRAM(p)
        for (int b = 0; p->pid && b < BYTES; b++)
            if (p->sure[b] != NONE)
                judge_byte(p, b);
    }
}

/* ---- After the trouble ---- */

static bool is_wanted(const struct store_lock *row)
{
    EACH_PROGRAM(p)
    {
        bool wants = row->token != 0;

        if (!p->pid || p->pid != row->pid)
            continue;
        for (int b = 0; b < BYTES; b++)
            wants = wants && (!covers(row, p, b) || p->may[b] >= level_of(row));
        for (int i = 0; i < THREADS && !row->token; i++)
            wants = wants || (p->calls[i] && p->calls[i]->level == level_of(row));
        return wants;
    }
    return false;
}

/* Calls of flock(2) on one open file take turns, so one row stands for both. */
static bool is_queued(const struct fuse_req *call)
{
    for (size_t i = 0; i < n_rows; i++)
        if (!rows[i].token && covers(&rows[i], call->p, call->first) && call->waits)
            return true;
    return false;
}

static bool all_are_wanted(char *why, size_t size)
{
    for (size_t i = 0; i < n_rows; i++) {
        if (is_wanted(&rows[i]))
            continue;
        snprintf(why, size, "the store has a lock that nobody %s: pid %d on m%" PRIu32,
                 rows[i].token ? "holds" : "waits for", (int)rows[i].pid, rows[i].member);
        return false;
    }
    return true;
}

/* Whether the store's locks are exactly those that programs hold or wait for. */
static bool is_settled(char *why, size_t size)
{
    EACH_PROGRAM(p)
    for (int i = 0; i < THREADS; i++) {
        if (!p->calls[i] || is_queued(p->calls[i]))
            continue;
        snprintf(why, size, "pid %d on m%" PRIu64 " waits, and is in no queue", (int)p->pid,
                 p->m->id);
        return false;
    }
    return all_are_wanted(why, size);
}

static bool is_over(char *why, size_t size)
{
    EACH_PROGRAM(p)
    if (p->pid) {
        snprintf(why, size, "pid %d on m%" PRIu64 " does not get its turn", (int)p->pid, p->m->id);
        return false;
    }
    return is_settled(why, size);
}

/* A machine that can take no lock any more would pass all else. */
static bool all_sessions_hold(char *why, size_t size)
{
    for (struct member *m = members; m < members + MEMBERS_MAX; m++) {
        struct replica *r = m->alive ? lives_replica(m) : NULL;
        bool holds;

        world_read_clock_of(m);
        holds =
            !r || (m->is_reader && !atomic_load(&r->keepalive.locks)) || replica_session_holds(r);
        world_read_clock_of(NULL);
        if (!holds) {
            snprintf(why, size, "the session of m%" PRIu64 " does not come back", m->id);
            return false;
        }
    }
    return true;
}

static void await(bool (*is_so)(char *why, size_t size), unsigned ms, const char *when)
{
    const uint64_t until = world.now + ms * (uint64_t)MS;
    char why[160];

    while (!is_so(why, sizeof why)) {
        if (world.now > until)
            world_fail(NULL, "%s: %s", when, why);
        world_run(20 * MS);
    }
}

/* In half of the histories the programs end while all disks are nearly full. */
void judge_end(void)
{
    world_run((TIMEOUT_MS + 1000) * MS);
    await(all_sessions_hold, SETTLE_MS, "after the trouble");
    await(is_settled, SETTLE_MS, "after the trouble");
    programs_end = true;
    if (world_chance(500)) {
        trouble_set_disks(ROOM_TO_GIVE_UP);
        world_run(TIMEOUT_MS * MS);
        await(all_are_wanted, SETTLE_MS, "on nearly full disks");
        trouble_set_disks(ROOM_FOR_ALL);
    }
    await(is_over, END_MS, "at the end");
}
