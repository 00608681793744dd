#include "replica/quorum/room.h"

#include <inttypes.h>
#include <stdlib.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/log.h"
#include "store/base/units.h"

static const int64_t SHORT_LOG_NS = INT64_C(60000000000); /* between two lines about a short disk */
static const int64_t SHORTEN_EVERY_NS = SECOND;
enum { LARGE_BYTES = 64 << 10 }; /* a longer command has to fit before it enters the log */

/* The members that are heard, and this one. */
static unsigned all_members(struct replica *r, struct standing_peer out[GUARD_MEMBERS_MAX + 1])
{
    const unsigned n = standing_peers(r, out);

    out[n] = (struct standing_peer){
        .id = r->id.member_id, .votes = atomic_load(&r->votes), .room = disk_room(r)};
    return n + 1;
}

/* ---- The budget ---- */

static int descending(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x < y) - (x > y);
}

/* Of the voters that are heard. If they are no majority, nothing is committed anyway. */
static int64_t of_majority(struct replica *r, int64_t *values, unsigned n)
{
    const unsigned needed = atomic_load(&r->n_voters) / 2 + 1;

    qsort(values, n, sizeof *values, descending);
    return n == 0 ? DISK_PLENTY : values[(n < needed ? n : needed) - 1];
}

static struct disk_room lesser_room(struct disk_room a, const struct disk_room *b)
{
    a.ceiling = a.ceiling < b->ceiling ? a.ceiling : b->ceiling;
    a.most = a.most < b->most ? a.most : b->most;
    return a;
}

/* `all` has this member too. A write also has to fit on the leader, and here. */
static void count_budget(struct replica *r, const struct standing_peer *all, unsigned n)
{
    int64_t ceilings[GUARD_MEMBERS_MAX + 1], mosts[GUARD_MEMBERS_MAX + 1];
    struct room *room = &r->room;
    struct disk_room budget;
    struct store_glance g;
    unsigned n_voters = 0;

    for (const struct standing_peer *p = all; p < all + n; p++) {
        ceilings[n_voters] = p->room.ceiling;
        mosts[n_voters] = p->room.most;
        n_voters += p->votes;
    }
    room->majority.ceiling = of_majority(r, ceilings, n_voters);
    room->majority.most = of_majority(r, mosts, n_voters);
    atomic_store(&r->disk.majority_is_full, room->majority.most == 0 && disk_has_room(r));
    budget = room->majority;
    for (const struct standing_peer *p = all; p < all + n; p++)
        if (p->id == atomic_load(&r->leader) || p->id == r->id.member_id)
            budget = lesser_room(budget, &p->room);
    store_glance(r->store, &g);
    atomic_store(&r->disk.writable, disk_writable(&budget, g.written));
    room->ceiling = budget.ceiling;
}

/* Returns how many members it has put into `all`. */
static unsigned recount(struct replica *r, struct standing_peer all[GUARD_MEMBERS_MAX + 1])
{
    unsigned n;

    disk_look(r);
    n = all_members(r, all);
    count_budget(r, all, n);
    return n;
}

void room_count(struct replica *r)
{
    struct standing_peer all[GUARD_MEMBERS_MAX + 1];

    (void)recount(r, all);
}

bool room_admits(struct replica *r, bool internal, size_t len)
{
    struct disk_room budget;
    struct store_glance g;

    /* Forgetting history frees room between two ticks. */
    if (!internal && atomic_load(&r->disk.history_must_go))
        room_count(r);
    if (!disk_admits(r, internal)) /* a member that starts needs a session even to delete */
        return internal && !serve_is_ready(r) && disk_lets_start(r);
    if (internal || len <= LARGE_BYTES)
        return internal || r->room.majority.most > 0;
    budget = lesser_room(disk_room(r), &r->room.majority);
    store_glance(r->store, &g);
    return (int64_t)len <= budget.most && g.written + 2 * (int64_t)len <= budget.ceiling;
}

int room_allow(struct replica *r, struct buf *out)
{
    const struct disk_room budget = lesser_room(disk_room(r), &r->room.majority);
    struct store_glance g;

    store_glance(r->store, &g);
    if (g.level < STORE_ALLOWANCE_LEVEL)
        return 0;
    return store_allowance_encode(&(struct store_allowance){budget.ceiling, budget.most}, out);
}

/* ---- History ---- */

/* A disk keeps room for a copy of the tree, if it is large enough for that. History does not go for
 * a follower that could not even hold the tree. */
static bool wants_history(struct replica *r, const struct standing_peer *p)
{
    const int64_t tree = disk_tree_bytes(r), comfort = p->room.comfort;

    if (p->room.copy_waits)
        return true;
    if (p->id != r->id.member_id && (!p->votes || p->room.capacity < tree))
        return false;
    return atomic_load(&r->disk.used) > (comfort >= 2 * tree ? comfort - tree : comfort);
}

static void look_at_history(struct replica *r, const struct standing_peer *all, unsigned n)
{
    bool is_short = false;
    struct store_glance g;

    for (const struct standing_peer *p = all; p < all + n; p++)
        is_short = is_short || wants_history(r, p);
    store_glance(r->store, &g);
    atomic_store(&r->disk.short_ceiling, is_short ? r->room.ceiling : 0);
    is_short = is_short && raft_state(&r->raft) == RAFT_LEADER;
    atomic_store(&r->disk.history_must_go, is_short);
    if (is_short && g.hist_bytes >= STORE_COMPACT_HALF_MIN && applier_idle(r))
        (void)applier_push(r, &(struct applier_item){.kind = APPLIER_UPKEEP});
}

static void compacted_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct replica *r = req->data;

    (void)rev;
    (void)ino;
    if (err && err != QE_SHUTDOWN &&
        err != QE_STALE) /* another leader has done it, or somebody by hand */
        log_warn("replica", "compaction was not done: %s", qfs_strerror(err));
    atomic_store(&r->room.compacting, false);
}

/* History that goes because a disk fills up, or has no room for a copy; 0: none. Our own database
 * has just been measured, and the loop may not have seen that yet. */
static int64_t make_room(struct replica *r)
{
    struct standing_peer all[GUARD_MEMBERS_MAX + 1];
    const unsigned n = all_members(r, all);
    struct room *room = &r->room;
    int64_t passed = 0, rev;
    unsigned i = 0;

    while (i < n && !wants_history(r, &all[i]))
        i++;
    rev = i < n ? store_compact_half(r->store, &passed) : 0;
    if (rev && (!room->short_logged_ns ||
                r->applier.compact_asked_ns - room->short_logged_ns > SHORT_LOG_NS)) {
        room->short_logged_ns = r->applier.compact_asked_ns;
        log_warn("replica",
                 "the disk of member %" PRIu32 " is filling up: history before revision %" PRId64
                 " makes room bookmarks_passed=%" PRId64,
                 all[i].id, rev, passed);
    }
    return rev;
}

/* With keys on, the history of the newest revision stays until there is another. That may have
 * deleted all files, while a full disk refuses the next write. Returns that revision, or 0. */
static int64_t newest_in_the_way(struct replica *r)
{
    struct store_glance g;

    store_glance(r->store, &g);
    if (!g.keys || g.level < STORE_COMPACT_NEWEST_LEVEL || g.compacted != g.rev - 1)
        return 0;
    return g.hist_bytes >= STORE_COMPACT_HALF_MIN && disk_is_tight(r) ? g.rev : 0;
}

/* The leader proposes what `retain` asks for; every member then forgets the same. */
void room_compact(struct replica *r)
{
    struct room *room = &r->room;
    struct store_op op = {.kind = STORE_OP_COMPACT};
    struct store_command cmd = {.comm = "quorumfs", .ops = &op, .n_ops = 1};
    int64_t passed = 0;

    if (atomic_load(&r->role) != RAFT_LEADER || atomic_load(&room->compacting) ||
        atomic_load(&r->stopping) || !submit_in_session(r))
        return;
    op.rev = store_compact_wanted(
        r->store, steady_is_calm(&r->steady) ? steady_time_ns(&r->steady) : 0, &passed);
    if (op.rev && passed)
        log_warn("replica",
                 "compaction up to revision %" PRId64 " passes %" PRId64
                 " bookmarks: twice what `retain` keeps is enough",
                 op.rev, passed);
    if (!op.rev)
        op.rev = make_room(r);
    if (!op.rev && (op.rev = newest_in_the_way(r)) != 0)
        op.flags = STORE_COMPACT_NEWEST;
    if (!op.rev)
        return;
    atomic_store(&room->compacting, true);
    room->compact.data = r;
    room->compact.cb = compacted_cb;
    submit_internal(r, &room->compact, &cmd);
}

/* ---- The log ---- */

/* libraft begins a marker only when an entry is applied, and none is while writes are refused. A
 * log that was kept for others goes before its time. */
static void shorten_log(struct replica *r, int64_t now)
{
    const bool is_long = disk_short(r) && disk_has_long_log(r) && !r->guard.snapshotting;

    if (raft_state(&r->raft) != RAFT_LEADER || now - r->room.shortened_ns < SHORTEN_EVERY_NS)
        return;
    if (is_long && !r->guard.forced)
        guard_marker_force(&r->guard, 0);
    if ((!is_long && !atomic_load(&r->disk_full)) || !guard_marker_is_due(&r->guard))
        return;
    r->room.shortened_ns = now;
    serve_nudge(r);
}

void room_tick(struct replica *r)
{
    struct standing_peer all[GUARD_MEMBERS_MAX + 1];
    const unsigned n = recount(r, all);

    look_at_history(r, all, n);
    shorten_log(r, clock_boottime_ns());
}
