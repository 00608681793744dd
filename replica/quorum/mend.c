#include "replica/quorum/mend.h"

#include "replica/member.h"
#include "store/base/failpoint.h"
#include "store/base/log.h"
#include "store/base/units.h"

static const int64_t NO_ROOM_NS = 3 * SECOND;  /* a shorter lack of room passes by itself */
static const int64_t NO_DONOR_NS = 5 * SECOND; /* then a try ends */
static const int64_t AGAIN_NS = 20 * SECOND;   /* between two tries, while the member can serve */

bool mend_is_damaged(struct replica *r)
{
    return store_damage(r->store) != STORE_SOUND || atomic_load(&r->applier.broken);
}

/* ---- A member that is alone ---- */

/* What can be read of its database goes on being served. */
static void tell_alone(struct replica *r)
{
    char what[STORE_DAMAGE_SIZE];

    store_damage_text(r->store, what);
    if (store_damage(r->store) == STORE_UNREADABLE)
        member_fail(r,
                    "the database in \"%s\" is damaged, and cannot be read: %s; " DIR_REMEDY_BACKUP,
                    r->dir.pin.name, what);
    else if (!r->mend.is_told)
        log_error("replica",
                  "the database in \"%s\" is damaged: %s; the affected files cannot be read; copy "
                  "the other files out of .quorum/local, or " DIR_REMEDY_BACKUP,
                  r->dir.pin.name, what);
}

/* ---- The leadership ---- */

/* A voter that is sound and has room. 0: there is none, or no majority would be better off. */
static uint32_t better_leader(struct replica *r, bool needs_majority)
{
    struct standing_peer peers[GUARD_MEMBERS_MAX];
    const unsigned n = standing_peers(r, peers);
    const struct standing_peer *best = NULL;
    unsigned able = 0;

    for (const struct standing_peer *p = peers; p < peers + n; p++) {
        if (!p->votes || p->unable || p->installing)
            continue;
        able++;
        if (!best || p->room.ceiling > best->room.ceiling)
            best = p;
    }
    return best && (!needs_majority || able * 2 > atomic_load(&r->n_voters)) ? best->id : 0;
}

/* Returns whether a handover is under way. */
static bool hand_over(struct replica *r, int64_t now_ns)
{
    const bool is_stuck = mend_is_damaged(r) || atomic_load(&r->applier.needs_room);
    const bool lacks_room =
        room_wants_other_leader(r, now_ns) || now_ns - r->mend.room_ns >= NO_ROOM_NS;
    uint32_t to;

    if (raft_state(&r->raft) != RAFT_LEADER || (!is_stuck && !lacks_room) ||
        FAILPOINT("replica.mend.stays"))
        return false;
    to = better_leader(r, !is_stuck);
    if (to && !guard_transferring(&r->guard) && guard_settled(&r->guard) && transfer_try(r, to))
        log_info("replica", "hands over to member %u, because %s", to,
                 mend_is_damaged(r) ? "the database here is damaged"
                                    : "the disk here has no space");
    return to != 0;
}

/* ---- The donor ---- */

/* The copy has to have each command that may have been applied here, and all that a marker has let
 * the log forget. */
static uint64_t needed_index(struct replica *r)
{
    const uint64_t pushed = atomic_load(&r->applier.pushed);
    const uint64_t marker = guard_snapshot_index(&r->guard);
    const uint64_t most = pushed > marker ? pushed : marker;

    return r->applier.last_sync > most ? r->applier.last_sync : most;
}

static bool is_fit(struct replica *r, const struct standing_peer *p)
{
    return !p->damaged && !p->installing &&
           (mend_is_damaged(r) || (p->room.used && disk_could_hold(r, p->room.used)));
}

/* The next one after the last donor, so that each gets a try. 0: none is fit. */
static uint32_t pick_donor(struct replica *r, int64_t now_ns)
{
    struct standing_peer peers[GUARD_MEMBERS_MAX];
    const unsigned n = standing_peers(r, peers);
    uint32_t first = 0, next = 0;

    for (const struct standing_peer *p = peers; p < peers + n; p++) {
        if (!is_fit(r, p))
            continue;
        if (p->id == r->mend.donor)
            r->mend.donor_ns = now_ns;
        if (!first || p->id < first)
            first = p->id;
        if (p->id > r->mend.donor && (!next || p->id < next))
            next = p->id;
    }
    return next ? next : first;
}

/* ---- A try ---- */

static void begin(struct replica *r, uint32_t donor, int64_t now_ns)
{
    struct install *in = &r->install;

    r->mend.donor = donor;
    r->mend.donor_ns = now_ns;
    r->mend.failures = in->failures;
    atomic_store(&r->applier.held, true);
    in->mends = true;
    in->replaces = store_is_blank(r->store) || store_damage(r->store) == STORE_UNREADABLE;
    install_wanted(r, donor, needed_index(r));
}

/* A copy is too old if the last entries have no commands. One more command ends that. */
static void give_up(struct replica *r, int64_t now_ns)
{
    const bool was_old = atomic_load(&r->install.failure) == QE_STALE;

    install_abandon(r);
    if (was_old)
        serve_nudge(r);
    r->mend.again_ns = now_ns + (was_old || atomic_load(&r->applier.broken) ? SECOND : AGAIN_NS);
}

static void tell(struct replica *r)
{
    char what[STORE_DAMAGE_SIZE];

    store_damage_text(r->store, what);
    log_error("replica", "the database in \"%s\" is damaged: %s; this member fetches another one",
              r->dir.pin.name, what);
}

static void note_room(struct replica *r, int64_t now_ns)
{
    struct mend *m = &r->mend;

    if (!m->room_ns || disk_has_room(r))
        m->room_ns = now_ns;
    if (!m->applies_ns || !(atomic_load(&r->applier.needs_room) || atomic_load(&r->disk_paused)))
        m->applies_ns = now_ns;
}

void mend_tick(struct replica *r, int64_t now_ns)
{
    const bool damaged = mend_is_damaged(r), is_alone = member_table_count(&r->members) < 2;
    struct install *in = &r->install;
    struct mend *m = &r->mend;
    uint32_t donor;

    note_room(r, now_ns);
    if (damaged && is_alone)
        tell_alone(r);
    else if (damaged && !m->is_told && in->at == INSTALL_IDLE) /* a copy may have displaced it */
        tell(r);
    m->is_told = damaged;
    if (is_alone || atomic_load(&r->stopping))
        return;
    if (hand_over(r, now_ns) && !in->mends)
        return;
    if (!in->mends && !damaged && now_ns - m->applies_ns < NO_ROOM_NS)
        return;
    donor = pick_donor(r, now_ns);
    if (!in->mends && donor && in->at == INSTALL_IDLE && now_ns >= m->again_ns)
        begin(r, donor, now_ns);
    else if (in->mends && in->at <= INSTALL_FETCHING &&
             (in->failures != m->failures || now_ns - m->donor_ns > NO_DONOR_NS))
        give_up(r, now_ns);
}
