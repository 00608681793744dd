/* One history: a fleet that the seed shapes, some seconds of trouble, and then its healing. */
#include "tests/sim/fleet/sim.h"

enum { TROUBLE = 12 * SECOND, SMALL_FLEET = 20, LARGE_FLEET = 500 };

static int64_t one_of(int64_t a, int64_t b, int64_t c)
{
    const int64_t list[] = {a, b, c};

    return list[world_random(3)];
}

/* Few places make deep trees of few readers. */
static struct shape draw_shape(unsigned readers)
{
    struct shape s = usual_shape;

    s.readers = readers ? readers : (unsigned)world_between(3, 80);
    s.tops = (unsigned)one_of(1, 3, 5);
    if (s.readers < LARGE_FLEET) {
        s.top_places = (unsigned)one_of(2, 4, 16);
        s.places = (unsigned)one_of(3, 4, 16);
    }
    s.leaves = (unsigned)one_of(0, 100, 300);
    s.read_only = (unsigned)one_of(0, 0, 200);
    s.batch = (size_t)one_of(4, 16, 64);
    s.recent = (uint64_t)one_of(10, 100, 1000);
    s.log = s.recent * 2 + 100;
    s.latency = one_of(100, MS, 20 * MS);
    s.rate = one_of(5000000, 125000000, 125000000);
    s.copy_time = one_of(100 * MS, 500 * MS, 2 * SECOND);
    s.barrier_time = one_of(MS, 10 * MS, 50 * MS);
    s.barrier_fails = (unsigned)one_of(0, 10, 100);
    return s;
}

static void draw_load(void)
{
    const bool is_large = world.shape.readers >= LARGE_FLEET;

    world.cluster.put_every = is_large ? 200 * MS : one_of(10 * MS, 50 * MS, SECOND);
    world.cluster.put_bytes = 300;
    if (world.shape.readers <= SMALL_FLEET && world_chance(500))
        world.cluster.put_bytes = (size_t)world.shape.rate / 2000;
    world.read_every = is_large ? 5 * SECOND : one_of(100 * MS, SECOND, 30 * SECOND);
}

/* ---- Trouble ---- */

static void heal(struct node *n)
{
    n->side = 0;
    n->top.lag = MS;
    n->reader.full = n->reader.rots = false;
    n->reader.apply_time = 200;
    n->rate = world.shape.rate;
    node_go_on(n);
    node_start(n);
}

static void heal_cb(struct node *nobody, void *node, uint64_t number)
{
    (void)nobody, (void)number;
    world_trace(node, "is healed");
    heal(node);
}

static void heal_after(struct node *n, int64_t time)
{
    world_at(world.now + time, heal_cb, NULL, n, 0);
}

/* Nodes with children matter most. */
static struct node *victim(void)
{
    struct node *n = world_any_reader();

    while (n->relay.parent.link && world_chance(450))
        n = world_node(n->relay.parent.peer.id);
    return n;
}

static void hurt_reader(struct node *n)
{
    struct relay_link *link = n->relay.parent.link;

    switch (world_random(7)) {
    case 0:
        n->reader.full = true;
        break;
    case 1:
        n->reader.apply_time = world_between(20 * MS, 500 * MS);
        break;
    case 2:
        n->reader.rots = true;
        break;
    case 3:
        n->rate = world.shape.rate / 100;
        break;
    case 4:
        reader_damage(n);
        break;
    case 5:
        if (link)
            net_swallow(link);
        break;
    default:
        if (link)
            net_break(link);
    }
}

static void hurt(struct node *n)
{
    const uint64_t how = world_random(10);

    world_trace(n, "is hurt");
    if (how < 2)
        node_kill(n);
    else if (how == 2)
        node_power_cut(n);
    else if (how == 3)
        node_stand_still(n);
    else if (how == 4)
        n->side = 1;
    else if (n->is_top)
        n->top.lag = world_between(10 * MS, 2 * SECOND);
    else
        hurt_reader(n);
    heal_after(n, world_between(0, one_of(100 * MS, 2 * SECOND, 4 * SECOND)));
}

static void hurt_many(void)
{
    const uint64_t how = world_random(4);
    const int64_t time = world_between(100 * MS, 3 * SECOND);

    world_trace(NULL, "trouble for many: %" PRIu64, how);
    EACH_NODE(n) {
        if (how == 0)
            node_power_cut(n);
        else if (world_chance(600))
            continue;
        else if (how == 1)
            n->side = 1;
        else if (how == 2 && !n->is_top)
            node_kill(n);
        else if (how == 3)
            hurt(n);
        heal_after(n, time + (how == 1 ? 0 : world_between(0, SECOND)));
    }
}

void history(unsigned readers)
{
    const struct shape shape = draw_shape(readers);
    const int64_t pause = one_of(SECOND, 3 * SECOND, 20 * SECOND) * 2 / (shape.readers + 10);

    world_make(&shape);
    draw_load();
    EACH_NODE(n)
        heal_after(n, world_between(0, SECOND));
    for (world_run(2 * SECOND); world.now < TROUBLE; world_run(world_between(0, 2 * pause))) {
        if (world_between(0, 8 * SECOND) < pause)
            hurt_many();
        else if (world_between(0, 8 * SECOND) < pause)
            cluster_depose();
        else
            hurt(victim());
    }
    world_run(4 * SECOND); /* until the last one is healed */
    await_all_well();
}
