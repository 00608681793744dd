/* What the handshake of real members does with the positions of their logs. A member that is no old
 * copy must never be refused, whatever crashes, truncations and installs it has been through. */
#include "replica/member.h"
#include "sim.h"
#include "store/base/clock.h"

static void call_all(struct member *m, void *arg)
{
    Qfs__LogPosition position = QFS__LOG_POSITION__INIT;
    struct replica *r = lives_replica(m);
    char text[160];

    (void)arg;
    progress_position(r, &position);
    for (struct member *other = members; other < members + MEMBERS_MAX; other++) {
        if (other == m || !other->alive ||
            !progress_is_outdated(lives_replica(other), (uint32_t)m->id, &position, text,
                                  sizeof text))
            continue;
        if (!m->is_old_copy)
            world_fail(m, "is refused, though it has lost nothing: %s", text);
        m->dying = true;
        return;
    }
    m->is_calling = false;
}

bool handshake_abstains(void *m)
{
    return ((const struct member *)m)->is_calling;
}

/* The only voter needs nobody's answer to append entries, so the time of its calls matters. */
void handshake_start(struct member *m)
{
    const struct member *clock = world_member();
    struct replica *r = lives_replica(m);
    unsigned voters;

    if (m->last_life)
        r->progress.high_water = m->last_life->progress.high_water;
    m->last_life = r;
    m->is_calling = true;
    if (guard_servers(m->guard, &voters) > 1 && voters == 1 && guard_votes(m->guard))
        world_after(world_between(MS, 500 * MS), m, call_all, NULL);
    else
        call_all(m, NULL);
    if (m->dying)
        return;
    world_read_clock_of(m);
    steady_init(&r->steady, store_time(m->fsm.store));
    progress_tick(r, clock_boottime_ns());
    world_read_clock_of(clock);
}
