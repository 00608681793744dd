/* The operator of a history with -l. It asks any member for any change, whatever the state of the
 * cluster: change.c has to refuse what would do harm. Several wishes may be open at a time, but
 * only one about each row. */
#include "replica/member.h"
#include "wishes.h"

enum { ROWS_MAX = 6, CHANGE_EVERY_MS = 250, HANDOVER_EVERY_MS = 1500 };

static unsigned count_rows(void)
{
    unsigned n = 0;

    for (uint32_t id = 1; id <= MEMBERS_MAX; id++)
        n += wishes_row(id) != 0;
    return n;
}

static struct member *some_row(void)
{
    uint64_t left = world_random(count_rows());
    unsigned i = 0;

    while (!wishes_row(i + 1) || left-- > 0)
        i++;
    return &members[i];
}

static void change(struct member *at, void *arg)
{
    static unsigned added;
    const uint32_t id = (uint32_t)some_row()->id;
    const uint64_t what = world_random(10);

    (void)arg;
    if (world.healed || wishes_open_about(id))
        return;
    if (what < 5) {
        wishes_ask(at, REPLICA_CHANGE_ROLE, id, STORE_MEMBER_VOTER);
    } else if (what < 8) {
        wishes_ask(at, REPLICA_CHANGE_ROLE, id, STORE_MEMBER_STANDBY);
    } else if (what == 8 && (count_rows() > 3 || world.knobs.reckless)) {
        wishes_ask(at, REPLICA_CHANGE_REMOVE, id, 0);
    } else if (count_rows() < ROWS_MAX && world.opt.members + added < MEMBERS_MAX) {
        added++;
        wishes_add(at, world_chance(700) ? STORE_MEMBER_VOTER : STORE_MEMBER_STANDBY);
    }
}

static void hand_over(struct member *at, void *arg)
{
    (void)arg;
    wishes_ask(at, REPLICA_CHANGE_LEADER, (uint32_t)some_row()->id, 0);
}

static const struct habit {
    void (*wish)(struct member *at, void *arg);
    unsigned every_ms;
} changes = {change, CHANGE_EVERY_MS}, handovers = {hand_over, HANDOVER_EVERY_MS};

static void turn(struct member *none, void *arg)
{
    const struct habit *h = arg;
    struct member *at = some_row();

    (void)none;
    if (world.healed)
        return;
    if (at->alive)
        world_after(0, at, h->wish, NULL);
    world_after(world_exp((uint64_t)h->every_ms * MS), NULL, turn, arg);
}

void operator_start(void)
{
    if (world.knobs.membership)
        world_after(300 * MS, NULL, turn, (void *)&changes);
    if (world.knobs.transfers)
        world_after(300 * MS, NULL, turn, (void *)&handovers);
}
