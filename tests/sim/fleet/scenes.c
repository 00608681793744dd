/* Scenes: one kind of trouble each, with a bound on what it may cost. They print their figures. */
#include <assert.h>
#include <stdio.h>

#include "tests/sim/fleet/sim.h"

static double seconds(int64_t time)
{
    return (double)time / SECOND;
}

static unsigned deepest(void)
{
    unsigned depth = 0;

    EACH_READER(n)
        depth = check_depth(n) > depth ? check_depth(n) : depth;
    return depth;
}

static void at_most(uint64_t value, uint64_t bound, const char *what)
{
    printf("%s: %" PRIu64 "\n", what, value);
    if (value > bound)
        world_fail(NULL, "%s: more than %" PRIu64, what, bound);
}

static void start_members(struct shape shape, unsigned readers)
{
    shape.readers = readers;
    world_make(&shape);
    EACH_TOP(n)
        node_start(n);
    world_run(SECOND);
}

static void start_readers(void)
{
    EACH_READER(n)
        node_start(n);
}

static void load(int64_t put_every, size_t put_bytes)
{
    world.cluster.put_every = put_every;
    world.cluster.put_bytes = put_bytes;
}

/* A tree that stands, with a few entries. Counting begins then. */
static void grow(struct shape shape, unsigned readers)
{
    start_members(shape, readers);
    start_readers();
    await_placed(60 * SECOND);
    for (int i = 0; i < 5; i++)
        cluster_put(100);
    await_quiet(60 * SECOND);
    world.count.moves = world.count.handshakes = world.count.top_handshakes = 0;
}

static struct shape narrow(void)
{
    struct shape shape = usual_shape;

    shape.top_places = 2;
    shape.places = 4;
    return shape;
}

static struct node *parent_of(const struct node *n)
{
    return n->relay.parent.link ? world_node(n->relay.parent.peer.id) : NULL;
}

/* The child of a member that has most readers below it. */
static struct node *greatest(void)
{
    struct node *best = world.readers;
    struct relay_sum sum;
    uint32_t most = 0;

    EACH_READER(n) {
        relay_sum(&n->relay, &sum);
        if (check_depth(n) == 1 && sum.fed > most) {
            most = sum.fed;
            best = n;
        }
    }
    return best;
}

/* ---- The tree ---- */

static void placing(unsigned readers)
{
    int64_t time;

    start_members(usual_shape, readers);
    start_readers();
    time = await_placed(2 * SECOND + 3 * MS * readers);
    printf("%u readers are placed in %.2f s; %" PRIu64 " handshakes in all\n", readers,
           seconds(time), world.count.handshakes);
    at_most(deepest(), readers <= 1000 ? 3 : 8, "depth");
    at_most(world.count.top_handshakes, 4 * readers, "handshakes at members");
    await_all_well();
}

static void halving(unsigned readers)
{
    int64_t worst = 0, sum = 0;

    grow(usual_shape, readers);
    load(100 * MS, 300);
    for (int round = 0; round < 20; round++) {
        int64_t time;

        EACH_READER(n)
            if (n->relay.n_seated > 0 && world_chance(500))
                node_kill(n);
        time = await_placed(10 * SECOND);
        worst = time > worst ? time : worst;
        sum += time;
        start_readers();
        await_placed(10 * SECOND);
        world_run(300 * MS);
    }
    printf("%u readers are back in %.2f s on average; depth %u at the end\n", readers,
           seconds(sum / 20), deepest());
    at_most((uint64_t)(worst / MS), readers <= 1000 ? 1000 : 10000, "ms at worst");
    await_all_well();
}

static void start_cb(struct node *nobody, void *node, uint64_t number)
{
    (void)nobody, (void)number;
    node_start(node);
}

/* If a former follower leads now, its children move to the former leader. */
static void blackout(unsigned readers)
{
    unsigned children = 0;

    grow(usual_shape, readers);
    load(100 * MS, 300);
    world_run(SECOND);
    EACH_TOP(n)
        children += n->relay.n_seated;
    EACH_NODE(n) {
        node_power_cut(n);
        world_at(world.now + 5 * SECOND + world_between(0, 2 * SECOND), start_cb, NULL, n, 0);
    }
    world_run(7 * SECOND);
    printf("all have a way %.2f s after the last start; the members had %u children\n",
           seconds(await_placed(5 * SECOND)), children);
    await_quiet(60 * SECOND);
    at_most(world.count.top_handshakes, 5 * children, "handshakes at members");
    await_all_well();
}

/* A reader and its parent are gone without a word. Only their children move, and those below come
 * with them. */
static void orphans(unsigned readers)
{
    struct shape shape = narrow();
    struct node *upper, *lower;
    unsigned children;

    shape.places = 2;
    grow(shape, readers);
    upper = greatest();
    lower = world_node(upper->relay.children->peer.id);
    children = upper->relay.n_seated - 1 + lower->relay.n_seated;
    node_power_cut(upper);
    node_power_cut(lower);
    printf("all are back in %.2f s\n", seconds(await_placed(8 * SECOND)));
    await_quiet(60 * SECOND);
    at_most(world.count.moves, children, "readers that have moved");
    await_all_well();
}

/* All read while the leader dies. That is no parent's fault. */
static void election(unsigned readers)
{
    grow(usual_shape, readers);
    world.read_every = 500 * MS;
    node_kill(world.cluster.leader);
    world_run(3 * SECOND);
    await_quiet(60 * SECOND);
    at_most(world.count.top_handshakes, 8 * usual_shape.top_places, "handshakes at members");
    at_most(world.count.moves, 3 * usual_shape.top_places, "readers that have moved");
    await_all_well();
}

/* Readers that feed nobody come first, and take all places of the members. */
static void leaves(unsigned readers)
{
    start_members(usual_shape, readers);
    for (struct node *n = world.readers; n < world.readers + readers / 2; n++) {
        n->kind |= STORE_INVITE_LEAF;
        n->places = 0;
        node_start(n);
    }
    world_run(3 * SECOND);
    start_readers();
    printf("all are placed in %.2f s\n", seconds(await_placed(40 * SECOND)));
    await_all_well();
}

/* A firewall forgets the connection to the only member. */
static void forgotten(unsigned readers)
{
    struct shape shape = usual_shape;

    shape.tops = 1;
    grow(shape, readers);
    EACH_READER(n)
        net_swallow(n->relay.parent.link);
    cluster_put(100);
    world_run(10 * MS);
    printf("all are back in %.2f s\n", seconds(await_placed(2 * SECOND)));
    await_all_well();
}

/* The removed reader does not stop by itself. */
static void removal(unsigned readers)
{
    struct node *n;

    grow(narrow(), readers);
    load(100 * MS, 300);
    n = greatest();
    cluster_remove(n);
    world_run(3 * SECOND);
    node_kill(n);
    await_all_well();
}

/* The parent of the removed reader has a slow store, or stands still, or is cut off. */
static void removal_below(unsigned readers)
{
    struct node *n, *parent;

    grow(narrow(), readers);
    load(10 * MS, 300);
    do
        n = world_any_reader();
    while (check_depth(n) < 2);
    parent = world_node(n->relay.parent.peer.id);
    if (world.seed % 3 == 0)
        parent->side = 1;
    else if (world.seed % 3 == 1)
        parent->reader.apply_time = 200 * MS;
    else
        node_stand_still(parent);
    cluster_remove(n);
    world_run(world_between(100 * MS, 900 * MS));
    parent->side = 0;
    if (parent->stands_still)
        node_go_on(parent);
    world_run(2 * SECOND);
    parent->reader.apply_time = n->reader.apply_time;
    node_kill(n);
    await_all_well();
}

/* ---- The stream ---- */

/* The longest time for which a reader lacked a commit, of those that are not `left_out`. */
static int64_t longest_wait(bool (*left_out)(const struct node *), int64_t time)
{
    int64_t worst = 0;

    for (const int64_t until = world.now + time; world.now < until; world_run(10 * MS)) {
        const uint64_t commit = world.cluster.commit;
        const int64_t begun = world.now;

        EACH_READER(n)
            while (!left_out(n) && n->relay.upto < commit && world.now - begun < time)
                world_run(MS);
        worst = world.now - begun > worst ? world.now - begun : worst;
    }
    return worst;
}

static bool is_ill(const struct node *n)
{
    return n->stands_still || n->reader.full || n->reader.apply_time > MS ||
           n->rate < world.shape.rate;
}

/* One reader is stopped, one full, one has a slow store and one a slow wire. A parent's store is
 * late, but keeps up. */
static void siblings(unsigned readers)
{
    struct node *ill[4];
    unsigned n_ill = 0;

    grow(narrow(), readers);
    EACH_READER(n)
        if (n_ill < 4 && n->relay.n_seated == 0)
            ill[n_ill++] = n;
    if (n_ill < 4)
        world_fail(NULL, "the scene needs more readers");
    node_stand_still(ill[0]);
    ill[1]->reader.full = true;
    ill[2]->reader.apply_time = 2 * SECOND;
    ill[3]->rate = 100000;
    greatest()->reader.apply_time = 300 * MS;
    load(10 * MS, 20000);
    at_most((uint64_t)(longest_wait(is_ill, 4 * SECOND) / MS), 20, "ms that the others wait");
    node_go_on(ill[0]);
    EACH_READER(n) {
        n->reader.full = false;
        n->reader.apply_time = 200;
        n->rate = world.shape.rate;
    }
    await_all_well();
}

/* A parent's store takes only a part of the load, so it pauses again and again. */
static void slow_parent(unsigned readers)
{
    struct shape shape = narrow();
    struct node *slow;

    shape.batch = 20;
    shape.recent = shape.log = 10000;
    grow(shape, readers);
    slow = greatest();
    slow->reader.apply_time = 100 * MS;
    load(2 * MS, 100);
    world_run(10 * SECOND);
    at_most((uint64_t)(longest_wait(is_ill, 2 * SECOND) / MS), 100, "ms that the others wait");
    slow->reader.apply_time = 200;
    await_all_well();
}

/* A new parent is behind its child by entries without commands. The child pauses and goes on while
 * a message is on its way, so that one is sent again. */
static void repeats(unsigned readers)
{
    struct node *n, *late = NULL;
    uint64_t before;

    grow(usual_shape, readers);
    n = world.readers;
    before = world.cluster.commit;
    EACH_TOP(top)
        late = top != world.cluster.leader && top != parent_of(n) ? top : late;
    assert(late);
    late->top.lag = 60 * SECOND;
    cluster_put(0);
    cluster_put(0);
    world_run(20 * MS);
    node_kill(parent_of(n));
    cluster_put(100);
    world_run(20 * MS);
    n->latency = 300 * MS;
    n->reader.full = true;
    top_hears(late, NULL, before + 1);
    world_run(150 * MS);
    late->top.lag = MS;
    top_hears(late, NULL, before + 3);
    world_run(160 * MS);
    n->reader.full = false;
    world_run(SECOND);
    await_all_well();
}

/* The entry takes longer on a wire than a parent may be silent. */
static void large(unsigned readers)
{
    struct shape shape = narrow();

    shape.rate = 2000000;
    grow(shape, readers);
    cluster_put(2 << 20);
    world_run(10 * MS);
    printf("all have the entry in %.2f s\n", seconds(await_placed(30 * SECOND)));
    await_all_well();
}

/* A reader was down for longer than other readers keep entries. */
static void far_behind(unsigned readers)
{
    struct shape shape = narrow();
    struct node *n;

    shape.recent = 10;
    grow(shape, readers);
    n = greatest();
    node_kill(n);
    load(20 * MS, 100);
    world_run(2 * SECOND);
    world.count.handshakes = 0;
    node_start(n);
    await_placed(2 * SECOND);
    at_most(world.count.handshakes, 8, "handshakes until it has a place");
    await_all_well();
}

/* A reader's state is damaged. While it fetches a copy, its member stops hearing of the leader. */
static void cut_off_donor(unsigned readers)
{
    struct shape shape = narrow();
    struct node *n, *donor;

    shape.copy_time = 8 * SECOND;
    grow(shape, readers);
    n = greatest();
    reader_damage(n);
    while (!n->reader.copy.wanted && world.now < 60 * SECOND)
        world_run(10 * MS);
    donor = parent_of(n);
    if (!donor || !donor->is_top)
        world_fail(n, "fetches no copy");
    donor->top.lag = 60 * SECOND;
    world_run(20 * SECOND);
    if (n->reader.damaged)
        world_fail(n, "has found no other member for its copy");
    donor->top.lag = MS;
    await_all_well();
}

/* All members get older directories. Some readers are down, and some join afterwards. */
static void put_back(unsigned readers)
{
    uint64_t backup;

    grow(narrow(), readers);
    backup = world.cluster.commit;
    load(50 * MS, 100);
    for (int i = 0; i < 10; i++, world_run(200 * MS))
        node_kill(world_any_reader());
    load(0, 0);
    world_run(SECOND);
    EACH_TOP(n)
        node_kill(n);
    cluster_put_back(backup);
    EACH_TOP(n)
        node_start(n);
    EACH_READER(n)
        if (!n->runs && world_chance(500))
            reader_join(n);
    start_readers();
    world.read_every = world_chance(500) ? 200 * MS : 10 * SECOND;
    load(world_chance(500) ? 10 * MS : SECOND, 100);
    world_run(10 * SECOND);
    await_all_well();
    printf("%" PRIu64 " copies for %u readers\n", world.count.copies, readers);
}

const struct scene scenes[] = {
    {"placing", placing, 200},
    {"halving", halving, 200},
    {"blackout", blackout, 500},
    {"orphans", orphans, 100},
    {"election", election, 500},
    {"leaves", leaves, 800},
    {"forgotten", forgotten, 1},
    {"removal", removal, 30},
    {"siblings", siblings, 16},
    {"slow_parent", slow_parent, 12},
    {"repeats", repeats, 1},
    {"large", large, 12},
    {"far_behind", far_behind, 40},
    {"cut_off_donor", cut_off_donor, 10},
    {"put_back", put_back, 40},
    {"removal_below", removal_below, 30},
    {NULL, NULL, 0},
};
