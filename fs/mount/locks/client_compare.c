/* Compares the mount's records of locks with the rows that the store has of its session.
 *
 * A round runs after a copy of the database, and every few seconds while locks are in use. It goes
 * in steps of PAGE rows or records, so that many locks do not hold up the loop:
 *
 *   1. It reads the rows. A row without a record belongs to nobody, and is given back.
 *   2. It looks up the records that had no row. A request that waited is asked for anew. A lock
 *      that was held shows that the session has lapsed unnoticed, so all held locks are lost.
 *
 * The store may be ahead of the results and events that the loop has seen, but never behind them.
 * So an owner is judged only while none of its commands is on its way.
 *
 * A round also ends the doubt after a lapse. That one waits until the session holds again. It keeps
 * exactly the locks whose rows it finds. So does the first round in a resumed session, which also
 * waits until no command of the earlier daemon can take effect any more. */
#include "fs/mount/locks/client_parts.h"

#include <inttypes.h>

#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/units.h"

enum { PAGE = 128, STEP_MS = 5, REST_MS = 5000 };

/* Whether rows and records may differ without a fault of ours. */
static bool is_recovering(const struct lock_client *c)
{
    return c->in_doubt || c->resumes;
}

/* ---- The rows of one request ---- */

struct reading {
    const struct lock_want *want;
    struct lock_rows *rows;
    int err;
};

static bool take_row(void *data, const struct store_lock *row)
{
    struct reading *r = data;
    const struct lock_part part = {row->first, row->last};

    r->rows->waits = !row->token;
    r->rows->token = row->token;
    if (row->token)
        r->err = buf_append(&r->rows->parts, &part, sizeof part);
    return !r->err && row->class == STORE_LOCK_RANGE &&
           (row->first != r->want->first || row->last != r->want->last);
}

int lock__rows(const struct lock *l, struct lock_rows *out)
{
    struct reading r = {.want = &l->want, .rows = out};
    int err;

    if (l->state == LOCK_GRANTED && FAILPOINT("fs.locks.believe"))
        return buf_append(&out->parts, &(struct lock_part){l->want.first, l->want.last},
                          sizeof(struct lock_part));
    err = store_locks_of_request(l->fs->reader, replica_session(l->fs->replica), l->want.owner,
                                 l->request, take_row, &r);
    return err ? err : r.err;
}

/* ---- Step 1: rows ---- */

struct page {
    struct store_lock rows[PAGE];
    char names[PAGE][STORE_LOCK_NAME_MAX + 1];
    size_t n;
};

static bool add_row(void *data, const struct store_lock *row)
{
    struct page *p = data;

    store_lock_name(row, p->names[p->n]);
    p->rows[p->n] = *row;
    return ++p->n < PAGE;
}

static void note_repair(struct fs *fs, const struct lock_want *want, const char *what)
{
    fs->lock_client->comparison.repairs++;
    if (want->name)
        log_warn("lock", "repair: the lock \"%s\" of uid %u pid %d %s", want->name, want->uid,
                 (int)want->pid, what);
    else
        log_warn("lock", "repair: a lock on inode %" PRIu64 " of uid %u pid %d %s", want->ino,
                 want->uid, (int)want->pid, what);
}

/* Without memory the next round finds the row again. */
static void give_back(struct fs *fs, const struct lock_want *want, uint64_t request)
{
    struct lock *l = lock__new(fs, want);

    if (l && lock__number(l, request)) {
        if (!fs->lock_client->resumes)
            note_repair(
                fs, want,
                "is released: the cluster counted it as held, but no program here holds it");
        lock__give(l);
    } else if (l) {
        lock__free(l);
    }
}

/* While the session does not hold, the leader may be about to end all its rows. */
static void judge_row(struct fs *fs, const struct store_lock *row, const char *name, bool holds)
{
    struct lock_client *c = fs->lock_client;
    const struct lock_want want = {.class = row->class,
                                   .ino = row->ino,
                                   .name = *name ? name : NULL,
                                   .owner = row->owner,
                                   .first = row->first,
                                   .last = row->last,
                                   .uid = row->uid,
                                   .pid = row->pid};
    struct lock *l = lock__find(c, row->request);
    const struct lock_owner *owner = l ? NULL : lock__find_owner(c, &want);

    c->comparison.is_needed = true;
    if (l && row->token)
        lock__grant(l);
    if (l && (l->state == LOCK_QUEUED || l->state == LOCK_HELD))
        lock__seen(l);
    else if (!l && holds && (!owner || !owner->n_giving || c->resumes))
        give_back(fs, &want, row->request);
}

static void compare_rows(struct fs *fs)
{
    struct lock_comparison *cmp = &fs->lock_client->comparison;
    const bool holds = replica_session_holds(fs->replica);
    const uint64_t session = replica_session(fs->replica);
    struct page p;

    p.n = 0;
    if (session &&
        store_locks_of(fs->reader, session, cmp->after.id ? &cmp->after : NULL, add_row, &p)) {
        cmp->is_needed = true; /* replica reports a store that cannot be read */
        p.n = 0;
    }
    for (size_t i = 0; i < p.n; i++)
        judge_row(fs, &p.rows[i], p.names[i], holds);
    if (p.n == PAGE)
        cmp->after =
            (struct store_lock){.owner = p.rows[PAGE - 1].owner, .id = p.rows[PAGE - 1].id};
    else
        cmp->step = COMPARE_RECORDS;
}

/* ---- Step 2: records ---- */

enum presence { ABSENT, WAITS, HELD, UNKNOWN };

static enum presence presence_of(const struct lock *l)
{
    struct lock_rows rows = {0};
    const enum presence p = lock__rows(l, &rows) ? UNKNOWN
                            : rows.waits         ? WAITS
                            : rows.parts.len     ? HELD
                                                 : ABSENT;

    buf_fini(&rows.parts);
    return p;
}

/* Whether nothing of the owner can have taken the place of a lock that it holds. */
static bool is_quiet(const struct lock_owner *o)
{
    for (const struct lock *l = o->open; l; l = l->next_open)
        if (l->state != LOCK_QUEUED || presence_of(l) != WAITS)
            return false;
    return !o->n_giving;
}

static void judge_record(struct lock *l)
{
    struct fs *fs = l->fs;
    const enum presence p = presence_of(l);

    lock__seen(l);
    if (l->state == LOCK_QUEUED && (p == HELD || p == ABSENT)) {
        lock__grant(l); /* tell_granted asks anew for one that is absent */
    } else if (l->state == LOCK_HELD && p != HELD && is_recovering(fs->lock_client)) {
        lock__lose(l);
    } else if (p == ABSENT && replica_session_holds(fs->replica) && is_quiet(l->owner)) {
        note_repair(fs, &l->want,
                    "is lost: the cluster has released it without this machine noticing");
        lock__lapse(fs);
    }
}

static void compare_records(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;

    for (size_t n = 0; n < PAGE && c->resting && c->resting->seen != c->comparison.round; n++)
        judge_record(c->resting);
    if (!c->resting || c->resting->seen == c->comparison.round)
        c->comparison.step = COMPARE_RESTS;
}

/* ---- Rounds ---- */

static void begin_round(struct lock_comparison *cmp)
{
    cmp->step = COMPARE_ROWS;
    cmp->round++;
    cmp->after.id = 0;
    cmp->is_needed = false;
}

static bool may_recover(const struct fs *fs)
{
    if (fs->lock_client->resumes && !replica_has_fenced(fs->replica) &&
        !FAILPOINT("fs.locks.no_fence"))
        return false;
    return replica_session_holds(fs->replica);
}

static void end_recovery(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;

    if (c->lapse)
        c->lapse(fs);
    c->in_doubt = c->resumes = false;
}

static void take_step(struct fs *fs, int64_t now)
{
    struct lock_client *c = fs->lock_client;
    struct lock_comparison *cmp = &c->comparison;

    if (is_recovering(c) && !may_recover(fs)) {
        cmp->at_ns = now + LOCK_AGAIN_MS * MS;
        return;
    }
    if (cmp->step == COMPARE_ROWS)
        compare_rows(fs);
    if (cmp->step == COMPARE_RECORDS)
        compare_records(fs);
    if (cmp->step == COMPARE_RESTS && is_recovering(c) && may_recover(fs))
        end_recovery(fs);
    if (cmp->step != COMPARE_RESTS)
        cmp->at_ns = now + STEP_MS * MS;
    else
        cmp->at_ns = cmp->is_needed || c->owners ? now + REST_MS * MS : 0;
}

void lock__compare_later(struct lock_client *c)
{
    c->comparison.is_needed = true;
    if (!c->comparison.at_ns)
        c->comparison.at_ns = clock_boottime_ns() + REST_MS * MS;
}

void lock__compare_now(struct fs *fs)
{
    if (fs->stage >= FS_STOPPING)
        return;
    begin_round(&fs->lock_client->comparison);
    take_step(fs, clock_boottime_ns());
}

int lock__compare_tick(struct fs *fs, int64_t now)
{
    struct lock_comparison *cmp = &fs->lock_client->comparison;

    if (fs->stage >= FS_STOPPING || FAILPOINT("fs.locks.no_rounds"))
        cmp->at_ns = 0;
    if (cmp->at_ns && now >= cmp->at_ns) {
        if (cmp->step == COMPARE_RESTS)
            begin_round(cmp);
        take_step(fs, now);
    }
    return cmp->at_ns ? (int)((cmp->at_ns - now) / MS) + 1 : -1;
}

uint64_t locks_repairs(const struct fs *fs)
{
    return fs->lock_client ? fs->lock_client->comparison.repairs : 0;
}
