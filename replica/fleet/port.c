/* The port of a reader. It only serves others, so a reader goes on without it, and tries again. */
#include <stdio.h>
#include <string.h>

#include "replica/fleet/fleet.h"
#include "replica/join/reach.h"
#include "replica/member.h"
#include "store/base/log.h"

static const int64_t AGAIN_NS = 2000000000;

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
    snprintf(text, size,
             "this is the address of a reader, not of a member: use an address from quorumfs "
             "member list");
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

static int open_port(struct replica *r, struct buf *why)
{
    const struct peer_hooks hooks = {.data = r,
                                     .address = no_address,
                                     .members = no_members,
                                     .trust = no_trust,
                                     .closed = is_closed,
                                     .level = level,
                                     .judge_reader = sockets_judge,
                                     .reader = sockets_accept};
    struct fleet_port *port = &r->fleet.reader.port;
    struct peer_config config = {.member_id = r->id.member_id,
                                 .listen = port->listen,
                                 .each_address = port->each_address,
                                 .side = r->own_key.side};
    struct store_position at = {.applied = r->fleet.relay.last, .crc = r->fleet.relay.crc};
    int err;

    memcpy(at.cluster_id, r->id.cluster_id, sizeof at.cluster_id);
    memcpy(config.cluster_id, r->id.cluster_id, sizeof config.cluster_id);
    err = recent_open(&r->fleet.reader.recent, r->dir.path, &at);
    if (err)
        buf_printf(why, "cannot open \"%s/" DIR_RECENT "0\": %s", r->dir.path, qfs_strerror(err));
    else
        err = peer_open(&r->loop.uv, &config, &hooks, &r->network.peers, why);
    if (err) {
        recent_close(&r->fleet.reader.recent);
        return err;
    }
    port->number = peer_port(r->network.peers);
    r->fleet.relay.places = port->places;
    *port->trouble = 0;
    return 0;
}

void port_open(struct replica *r, unsigned places)
{
    struct fleet_port *port = &r->fleet.reader.port;
    struct buf why = {0};

    port->places = places;
    port->each_address = reach_each_address(r);
    snprintf(port->listen, sizeof port->listen, "%s", r->opt.listen);
    snprintf(port->address, sizeof port->address, "%s",
             member_address(r->opt.listen, r->opt.advertise));
    if (open_port(r, &why)) {
        pin_translate(&r->dir, &why);
        snprintf(port->trouble, sizeof port->trouble,
                 "this reader relays changes to no others: %.170s; it tries again. Correct listen "
                 "([::] fits any address), or set feeds = 0",
                 buf_cstr(&why));
        log_warn("relay", "%s", port->trouble);
    }
    buf_fini(&why);
}

/* A worker, since the resolver may take long to fail. */
static void look(uv_work_t *work)
{
    struct fleet_port *port = &((struct replica *)work->data)->fleet.reader.port;
    struct buf why = {0};

    port->is_free =
        !replica_may_listen(port->listen, true, &why) && !replica_port_is_taken(port->listen);
    buf_fini(&why);
}

static void looked(uv_work_t *work, int status)
{
    struct replica *r = work->data;
    struct fleet_port *port = &r->fleet.reader.port;
    struct buf why = {0};

    port->looking = false;
    if (!status && port->is_free && r->fleet.open && !open_port(r, &why))
        log_info("relay", "this reader relays changes to others now, at \"%s\"", port->listen);
    buf_fini(&why);
}

void port_beat(struct replica *r, int64_t now_ns)
{
    struct fleet_port *port = &r->fleet.reader.port;

    if (!*port->trouble || port->looking || now_ns - port->looked_ns < AGAIN_NS)
        return;
    port->looked_ns = now_ns;
    port->work.data = r;
    port->looking = uv_queue_work(&r->loop.uv, &port->work, look, looked) == 0;
}
