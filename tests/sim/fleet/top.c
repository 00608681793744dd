/* A member as the host of a relay. It does what replica/fleet/top.c does. */
#include "tests/sim/fleet/sim.h"

enum { LEADERLESS = 1500 * MS, BARRIER_TIMEOUT = 3 * SECOND, AWAY = 8 };

static uint64_t first(void *data)
{
    return ((const struct node *)data)->top.first;
}

static int next(void *data, uint64_t after, struct relay_entry *out, struct buf *bytes)
{
    const struct node *n = data;

    if (after < n->top.first)
        return QE_STALE;
    for (uint64_t index = after + 1; index <= n->relay.upto && index <= world.cluster.last;
         index++) {
        const struct entry *e = world.cluster.log[index];

        if (e->data.len == 0)
            continue;
        out->index = index;
        out->term = e->term;
        return buf_append(bytes, e->data.data, e->data.len);
    }
    return QE_NOENT;
}

static uint64_t applied(void *data)
{
    return ((const struct node *)data)->top.upto;
}

/* Each letter is answered at once. */
static void mail(void *data, const Qfs__Mail *up, const void *payload, size_t len)
{
    struct node *n = data;
    const struct letter letter = check_mail(n, up, payload, len);
    Qfs__Mail down = *up;

    down.down = true;
    relay_mail_down(&n->relay, &down, &letter, sizeof letter);
}

/* ---- Questions ---- */

static bool is_led(const struct node *n)
{
    return world.cluster.leader && net_reaches(n, world.cluster.leader) && n->top.leader;
}

static event_fn barrier_cb;

static void begin_barrier(struct node *n)
{
    struct top *t = &n->top;

    if (t->serves || t->wanted <= n->relay.answered)
        return;
    t->serves = t->wanted;
    t->needed = world.cluster.commit;
    t->fails_at = world.now + (world_chance(world.shape.barrier_fails) ? 0 : BARRIER_TIMEOUT);
    world_timer(world_between(0, 2 * world.shape.barrier_time), barrier_cb, n, 0);
}

static void barrier_cb(struct node *n, void *data, uint64_t number)
{
    struct top *t = &n->top;
    const uint64_t question = t->serves;

    (void)data, (void)number;
    if (world.now < t->fails_at && (!is_led(n) || t->upto < t->needed)) {
        world_timer(5 * MS, barrier_cb, n, 0);
        return;
    }
    t->serves = 0;
    if (world.now >= t->fails_at)
        relay_questions_lost(&n->relay);
    else
        relay_answer(&n->relay, question, t->upto);
    begin_barrier(n);
}

/* Half of the time the member has a read lease. */
static void ask(void *data, uint64_t question)
{
    struct node *n = data;

    n->top.wanted = question;
    if (is_led(n) && n->top.upto >= world.cluster.commit && world_chance(500))
        relay_answer(&n->relay, question, n->top.upto);
    else
        begin_barrier(n);
}

/* ---- Time ---- */

static void step(struct node *n)
{
    const struct top *t = &n->top;
    const bool leads = t->leader == n->id && world.shape.tops > 1;
    const bool has_more = t->upto > n->relay.upto;

    n->relay.places = leads ? 0 : n->places;
    relay_tell(&n->relay, &(struct relay_news){t->leader, t->term, t->upto, t->point});
    if (has_more)
        net_feed_soon(n);
    if (has_more && world.cluster.removed)
        net_cut_removed(n);
}

void top_hears(struct node *n, void *data, uint64_t upto)
{
    struct top *t = &n->top;

    (void)data;
    if (upto > t->upto && upto <= world.cluster.last)
        t->upto = upto;
    if (world.cluster.leader) {
        t->leader = world.cluster.leader->id;
        t->term = world.cluster.term;
        t->led_at = world.now;
    }
    step(n);
}

/* The log is kept longer while a child fetches a copy. */
static void shorten_log(struct node *n)
{
    uint64_t keep = world.shape.log;

    for (const struct relay_child *c = n->relay.children; c; c = c->next)
        keep = c->seated && !c->follows ? AWAY * world.shape.log : keep;
    if (n->top.upto > n->top.first + keep)
        n->top.first = n->top.upto - keep;
}

static void tick_cb(struct node *n, void *data, uint64_t number)
{
    struct top *t = &n->top;

    (void)data, (void)number;
    if (world.now - t->led_at > LEADERLESS)
        t->leader = 0;
    if (world.now - t->point_at >= SECOND && t->leader && t->upto <= world.cluster.commit) {
        const struct entry *e = world.cluster.log[t->upto];

        t->point = (struct relay_point){.index = e->command, .hash = e->hash};
        t->point_at = world.now;
    }
    shorten_log(n);
    step(n);
    relay_tick(&n->relay);
    world_timer(RELAY_TICK_MS * MS, tick_cb, n, 0);
}

/* A member that starts knows only its snapshot to be committed. */
void top_start(struct node *n)
{
    static const struct relay_host host = {.send = net_send,
                                           .queued = net_queued,
                                           .close = net_close,
                                           .first = first,
                                           .next = next,
                                           .applied = applied,
                                           .removes = cluster_removes,
                                           .is_removed = cluster_is_removed,
                                           .mail = mail,
                                           .ask = ask};

    n->top = (struct top){.first = n->top.first, .upto = n->top.first, .lag = n->top.lag};
    n->relay.host = &host;
    n->relay.spare = 64;
    step(n);
    world_timer(world_between(0, RELAY_TICK_MS * MS), tick_cb, n, 0);
}
