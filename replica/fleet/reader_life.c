/* How a reader starts, what it does as time passes, and what it says of itself. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/fleet/fleet.h"
#include "replica/fleet/last_parent.h"
#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/log.h"

enum { PLACES = 16 };
static const int64_t WAYLESS_NS = 3000000000; /* at least; then requests fail at once */

/* ---- The state ---- */

void fleet_reader_point(struct replica *r, uint64_t index, int64_t rev, uint64_t hash)
{
    struct fleet_reader *reader = &r->fleet.reader;

    pthread_mutex_lock(&r->fleet.lock);
    reader->points[reader->next_point++ % FLEET_POINTS] = (struct relay_point){index, rev, hash};
    pthread_mutex_unlock(&r->fleet.lock);
}

static void compare_state(struct replica *r)
{
    const struct relay_point *agreed = &r->fleet.relay.news.point;
    bool differs = false;

    pthread_mutex_lock(&r->fleet.lock);
    for (const struct relay_point *p = r->fleet.reader.points;
         p < r->fleet.reader.points + FLEET_POINTS; p++)
        differs = differs || (p->index && p->index == agreed->index &&
                              (p->rev != agreed->rev || p->hash != agreed->hash));
    pthread_mutex_unlock(&r->fleet.lock);
    if (differs)
        relay_go_astray(&r->fleet.relay);
}

/* ---- Time ---- */

static void find_warning(struct replica *r, int64_t now_ns, char *out, size_t size)
{
    const struct fleet *f = &r->fleet;
    const struct relay *n = &f->relay;

    *out = 0;
    if (n->astray)
        snprintf(out, size,
                 "the state of this reader is not that of the cluster: it serves "
                 "nothing until it has the database of a member");
    else if (n->stream == RELAY_COPIES && r->install.wants_bytes)
        snprintf(out, size,
                 "this reader is far behind, and its disk has no room for a copy of the database: "
                 "%" PRId64 "M",
                 (r->install.wants_bytes >> 20) + 1);
    else if (n->stream == RELAY_COPIES)
        snprintf(out, size, "this reader is far behind: it fetches the database of a member");
    else if (now_ns - f->reader.way_ns <= RELAY_SILENT_MS * INT64_C(1000000) && f->reader.had_way)
        snprintf(out, size, "%s", f->reader.portless);
    else if (!n->parent.link)
        snprintf(out, size, "this reader has no way to a member%s%s", *f->said ? ": " : "",
                 f->said);
    else if (!relay_has_way(n))
        snprintf(out, size, "this reader has no way to a leader: its parent %" PRIu32 " %s",
                 n->parent.peer.id,
                 n->parent.rooted && n->news.leader ? "is silent" : "has none either");
}

static void show(struct replica *r, int64_t now_ns)
{
    const struct relay *n = &r->fleet.relay;
    struct replica_place own = {.lag = relay_lag(n), .kind = n->kind};
    char warning[sizeof r->fleet.warning];
    struct relay_sum below;

    if (n->parent.link) {
        own.parent = n->parent.peer.id;
        memcpy(own.address, n->parent.peer.address, sizeof own.address);
    }
    own.depth = relay_has_way(n) ? n->parent.n_way : 0;
    relay_sum(n, &below);
    fleet_show(r, &below, &own);
    find_warning(r, now_ns, warning, sizeof warning);
    pthread_mutex_lock(&r->fleet.lock);
    strcpy(r->fleet.warning, warning);
    pthread_mutex_unlock(&r->fleet.lock);
}

/* The first way ends the wait of the start. */
static void note_way(struct replica *r, int64_t now_ns)
{
    struct fleet_reader *reader = &r->fleet.reader;
    const int64_t patience = 2 * r->election_ns > WAYLESS_NS ? 2 * r->election_ns : WAYLESS_NS;
    const bool astray = r->fleet.relay.astray;

    if (r->up->leader(r))
        reader->way_ns = now_ns;
    atomic_store(&r->submit.leaderless, astray || now_ns - reader->way_ns > patience);
    atomic_store(&r->diverged, astray);
    if (reader->way_ns != now_ns || reader->had_way)
        return;
    reader->had_way = true;
    show(r, now_ns);
    serve_introduced(r);
}

static void publish(struct replica *r)
{
    const struct relay *n = &r->fleet.relay;

    if (r->submit.leader && n->news.term != r->loop.led_term) {
        r->loop.led_term = n->news.term;
        atomic_fetch_add(&r->leaders_seen, 1);
    }
    atomic_store(&r->leader, r->submit.leader);
    atomic_store(&r->term, n->news.term);
    atomic_store(&r->commit, n->news.upto > n->upto ? n->news.upto : n->upto);
    atomic_store(&r->last_index, n->upto);
    atomic_store(&r->raft_applied, n->upto);
}

void fleet_reader_step(struct replica *r)
{
    const int64_t now = clock_boottime_ns();

    if (!r->fleet.open || r->loop.stop_deadline_ns || member_failed(r))
        return;
    note_way(r, now);
    r->up->pump(r);
    publish(r);
    life_news_take(r, now);
    keepalive_step(r, now);
    barrier_step(r);
}

void fleet_reader_beat(struct replica *r, int64_t now_ns)
{
    struct fleet *f = &r->fleet;
    const bool full = atomic_load(&r->applier.needs_room) || f->reader.no_room_ns;

    if (atomic_exchange(&r->disk_paused, full) != full && full)
        log_error("relay", "the disk of \"%s\" is full: no changes are taken until there is room",
                  r->dir.pin.name);
    sockets_tick(r, now_ns);
    compare_state(r);
    if (f->reader.failures != r->install.failures && !r->install.wants_bytes)
        relay_copy_failed(&f->relay);
    f->reader.failures = r->install.failures;
    relay_tick(&f->relay);
    fleet_reader_step(r);
    show(r, now_ns);
    if (f->relay.parent.link && f->relay.parent.peer.id != f->reader.saved) {
        f->reader.saved = f->relay.parent.peer.id;
        last_parent_write(r->dir.path, &f->relay.parent.peer);
    }
}

void fleet_reader_members_changed(struct replica *r)
{
    struct member_row *rows;
    unsigned voters = 0;
    int64_t next_id;
    size_t n;

    if (fleet_table_removed(&r->readers, r->id.member_id))
        member_fail_removed(r, 0, "this reader was removed from the cluster");
    if (member_table_copy(&r->members, &rows, &n, &next_id))
        return; /* only the status is old then */
    for (size_t i = 0; i < n; i++)
        voters += rows[i].role == STORE_MEMBER_VOTER;
    free(rows);
    atomic_store(&r->n_members, (unsigned)n);
    atomic_store(&r->n_voters, voters);
}

/* ---- The start ---- */

/* No member calls a reader. */
static enum peer_standing no_address(void *data, uint32_t id, char *out, size_t size)
{
    (void)data, (void)id, (void)size;
    *out = 0;
    return PEER_UNKNOWN;
}

static size_t no_members(void *data, uint32_t *ids, size_t max)
{
    (void)data, (void)ids, (void)max;
    return 0;
}

static enum trust no_trust(void *data, const struct tls *t, const struct trust_cert *chain,
                           size_t n, char *text, size_t size)
{
    (void)data, (void)t, (void)chain, (void)n;
    snprintf(text, size, "a reader listens here, and no member");
    return TRUST_NONE;
}

static bool is_closed(void *data)
{
    (void)data;
    return true;
}

static int level(void *data)
{
    struct store_glance g;

    store_glance(((struct replica *)data)->store, &g);
    return (int)g.level;
}

static int open_port(struct replica *r, const struct store_position *at, struct buf *why)
{
    const struct peer_hooks hooks = {.data = r,
                                     .address = no_address,
                                     .members = no_members,
                                     .trust = no_trust,
                                     .closed = is_closed,
                                     .level = level,
                                     .judge_reader = sockets_judge,
                                     .reader = sockets_accept};
    struct peer_config config = {
        .member_id = r->id.member_id, .listen = r->opt.listen, .side = r->own_key.side};
    struct fleet_reader *reader = &r->fleet.reader;
    int err = recent_open(&reader->recent, r->dir.path, at);

    memcpy(config.cluster_id, r->id.cluster_id, sizeof config.cluster_id);
    if (err)
        buf_printf(why, "cannot open \"%s/" DIR_RECENT "0\": %s", r->dir.path, qfs_strerror(err));
    else
        err = peer_open(&r->loop.uv, &config, &hooks, &r->network.peers, why);
    if (err)
        return err;
    reader->port = peer_port(r->network.peers);
    snprintf(reader->address, sizeof reader->address, "%s",
             member_address(r->opt.listen, r->opt.advertise));
    return 0;
}

/* The port only serves others. Without it this reader goes on as one that feeds nobody. */
static void listen_for_children(struct replica *r, const struct store_position *at)
{
    struct fleet_reader *reader = &r->fleet.reader;
    struct buf why = {0};

    if (open_port(r, at, &why)) {
        pin_translate(&r->dir, &why);
        snprintf(reader->portless, sizeof reader->portless,
                 "this reader feeds no others: %.180s; correct listen and mount again "
                 "(0.0.0.0 fits any address), or set feeds = 0",
                 buf_cstr(&why));
        log_warn("relay", "%s", reader->portless);
        r->fleet.relay.places = 0;
        recent_close(&reader->recent);
    }
    buf_fini(&why);
}

int fleet_reader_open(struct replica *r, const struct store_position *at, struct buf *why)
{
    struct fleet *f = &r->fleet;
    struct store_fleet_row own;
    struct relay_peer parent;

    if (!fleet_table_get(&r->readers, r->id.member_id, &own)) {
        buf_printf(why,
                   "reader %" PRIu32 " was removed from the cluster: join with an empty directory",
                   r->id.member_id);
        return QE_STALE;
    }
    fleet_open(r, &fleet_reader_host, PLACES);
    f->relay.kind = own.kind;
    r->submit.read_only = own.kind & STORE_INVITE_READ_ONLY;
    if (own.kind & STORE_INVITE_LEAF || !r->opt.listen || !*r->opt.listen)
        f->relay.places = 0;
    if (f->relay.places > 0)
        listen_for_children(r, at);
    last_parent_read(r->dir.path, &parent);
    f->reader.saved = parent.id;
    f->reader.way_ns = clock_boottime_ns();
    fleet_reader_members_changed(r);
    relay_start(&f->relay, at->applied, at->crc, &parent);
    publish(r);
    show(r, f->reader.way_ns);
    return 0;
}
