/* Virtual time, chance, and the lives of the nodes. */
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "store/base/clock.h"
#include "tests/sim/fleet/sim.h"

struct world world;

const struct shape usual_shape = {.tops = 3,
                                  .top_places = 64,
                                  .places = 16,
                                  .batch = 64,
                                  .recent = 1000,
                                  .log = 4000,
                                  .latency = 250,
                                  .rate = 125000000,
                                  .copy_time = 500 * MS,
                                  .barrier_time = 2 * MS};

static struct { /* a binary heap, with the earliest first */
    struct event *list;
    size_t n, cap;
    uint64_t made;
} events;

/* ---- Chance ---- */

uint64_t world_random(uint64_t below) /* splitmix64 */
{
    uint64_t z = world.random += UINT64_C(0x9e3779b97f4a7c15);

    z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
    return (z ^ z >> 31) % below;
}

int64_t world_between(int64_t least, int64_t most)
{
    return least + (int64_t)world_random((uint64_t)(most - least + 1));
}

bool world_chance(unsigned of_thousand)
{
    return world_random(1000) < of_thousand;
}

struct node *world_node(uint32_t id)
{
    return id >= 1 && id <= world.n_nodes ? &world.tops[id - 1] : NULL;
}

struct node *world_any_reader(void)
{
    return &world.readers[world_random(world.shape.readers)];
}

/* ---- Words ---- */

static void say(const struct node *n, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));

static void say(const struct node *n, const char *format, va_list args)
{
    printf("seed %" PRIu64 " at %.4f s: ", world.seed, (double)world.now / SECOND);
    if (n)
        printf("%s %" PRIu32 " ", n->is_top ? "member" : "reader", n->id);
    vprintf(format, args);
    putchar('\n');
}

void world_trace(const struct node *n, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (world.verbose)
        say(n, format, args);
    va_end(args);
}

void world_fail(const struct node *n, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    say(n, format, args);
    va_end(args);
    for (unsigned i = 0; n && i < 8; i++, n = world_node(n->relay.parent.peer.id)) {
        const struct relay *r = &n->relay;

        printf("  node %" PRIu32 ": runs=%d kind=%u upto=%" PRIu64 " of %" PRIu64
               " stream=%d astray=%d children=%u/%u reason=%d rounds=%u linked=%d rooted=%d\n",
               n->id, n->runs, n->kind, r->upto, world.cluster.commit, r->stream, r->astray,
               r->n_seated, r->places, r->search.reason, r->search.rounds, r->parent.link != NULL,
               r->parent.rooted);
    }
    fflush(stdout);
    _exit(1);
}

void *world_must(void *pointer)
{
    if (!pointer)
        abort();
    return pointer;
}

/* ---- Events ---- */

static bool is_before(const struct event *a, const struct event *b)
{
    return a->at != b->at ? a->at < b->at : a->order < b->order;
}

static void push(struct event e)
{
    size_t i = events.n++;

    if (ARRAY_RESERVE(events.list, events.cap, events.n))
        abort();
    for (; i > 0 && is_before(&e, &events.list[(i - 1) / 2]); i = (i - 1) / 2)
        events.list[i] = events.list[(i - 1) / 2];
    events.list[i] = e;
}

static struct event pop(void)
{
    const struct event first = events.list[0], last = events.list[--events.n];
    size_t i = 0;

    for (size_t below; (below = 2 * i + 1) < events.n; i = below) {
        below += below + 1 < events.n && is_before(&events.list[below + 1], &events.list[below]);
        if (!is_before(&events.list[below], &last))
            break;
        events.list[i] = events.list[below];
    }
    events.list[i] = last;
    return first;
}

void world_at(int64_t at, event_fn *run, struct node *n, void *data, uint64_t number)
{
    push((struct event){at, events.made++, run, n, 0, data, number});
}

void world_timer(int64_t after, event_fn *run, struct node *n, uint64_t number)
{
    push((struct event){world.now + after, events.made++, run, n, n->life, NULL, number});
}

void world_run(int64_t time)
{
    const int64_t until = world.now + time;

    while (events.n > 0 && events.list[0].at <= until) {
        const struct event e = pop();
        struct node *n = e.node;

        world.now = e.at > world.now ? e.at : world.now;
        if (e.life && (e.life != n->life || !n->runs))
            continue;
        if (n && n->stands_still) {
            if (ARRAY_RESERVE(n->parked, n->cap_parked, n->n_parked + 1))
                abort();
            n->parked[n->n_parked++] = e;
            continue;
        }
        world.count.events++;
        e.run(n, e.data, e.number);
        if (n && n->runs)
            check_node(n);
    }
    world.now = until;
}

/* ---- Nodes ---- */

void node_start(struct node *n)
{
    if (n->runs)
        return;
    world_trace(n, "starts");
    n->runs = true;
    n->unplugged = n->feeds_soon = false;
    n->life++;
    n->relay = (struct relay){.data = n,
                              .id = n->id,
                              .is_top = n->is_top,
                              .kind = n->kind,
                              .places = n->places,
                              .off = world.off,
                              .random = world_random(UINT64_MAX)};
    if (n->is_top)
        top_start(n);
    else
        reader_start(n);
}

static void end_life(struct node *n, bool says_so)
{
    if (!n->runs)
        return;
    n->runs = false;
    n->unplugged = !says_so;
    relay_fini(&n->relay);
    net_close_all(n, says_so);
    node_go_on(n);
}

void node_kill(struct node *n)
{
    world_trace(n, "is killed");
    end_life(n, true);
}

void node_power_cut(struct node *n)
{
    world_trace(n, "loses power");
    end_life(n, false);
    if (!n->is_top)
        reader_lose_newest(n);
}

void node_stand_still(struct node *n)
{
    world_trace(n, "stands still");
    n->stands_still = n->runs;
}

void node_go_on(struct node *n)
{
    n->stands_still = false;
    for (size_t i = 0; i < n->n_parked; i++)
        push(n->parked[i]);
    n->n_parked = 0;
}

/* ---- The whole ---- */

static int64_t now_ns(void *data)
{
    (void)data;
    return (world.now + 1000 * SECOND) * 1000;
}

void world_make(const struct shape *shape)
{
    static const struct clock_source clock = {now_ns, now_ns, NULL};

    assert(!world.tops);
    clock_set(&clock);
    world.shape = *shape;
    world.n_nodes = shape->tops + shape->readers;
    world.tops = world_must(calloc(world.n_nodes, sizeof *world.tops));
    world.readers = world.tops + shape->tops;
    cluster_begin();
    EACH_NODE(n) {
        n->id = (uint32_t)(n - world.tops) + 1;
        n->is_top = n < world.readers;
        n->latency = world_between(shape->latency / 2, shape->latency);
        n->rate = shape->rate;
        n->places = n->is_top ? shape->top_places : shape->places;
        n->top.lag = MS;
    }
    EACH_READER(n) {
        n->kind = STORE_INVITE_READER | (world_chance(shape->leaves) ? STORE_INVITE_LEAF : 0);
        n->kind |= world_chance(shape->read_only) ? STORE_INVITE_READ_ONLY : 0;
        n->places = n->kind & STORE_INVITE_LEAF ? 0 : n->places;
        n->reader.apply_time = 200;
        reader_join(n);
    }
}

/* The last events let go of what they hold, so that a sanitizer can look for leaks. */
void world_end(void)
{
    world.verbose = false;
    world.cluster.put_every = 0;
    EACH_NODE(n)
        node_kill(n);
    world_run(10 * SECOND);
    EACH_NODE(n) {
        free(n->parked);
        free(n->reader.list);
    }
    cluster_end();
    free(world.tops);
    free(events.list);
}
