#include "replica/client/share.h"

#include <assert.h>
#include <string.h>

#include "store/base/clock.h"

/* ---- Order ---- */

static uint64_t mix(uint64_t seed, const char *name)
{
    return name ? store_name_hash(seed, name, strlen(name)) : seed;
}

static uint64_t name_key(uint64_t parent, struct store_bytes name)
{
    return parent ? store_name_hash(parent, name.data, name.len) : 0;
}

void share_describe(struct replica_request *req, const struct store_command *cmd,
                    const struct replica_share *how)
{
    const struct store_op *op = cmd->ops;
    const char *const *names = cmd->author.name;

    req->priv.command.share = *how;
    if (how->weight == 0)
        return;
    req->priv.command.user =
        mix(mix(cmd->uid, names[STORE_AUTHOR_ETCD_USER]), names[STORE_AUTHOR_ADDRESS]);
    if (cmd->n_ops && op->kind == STORE_OP_COMMIT)
        req->priv.command.file = op->ino ? op->ino : name_key(op->parent, op->name);
}

static bool gives_up_turn(const struct store_op *op)
{
    return op->kind == STORE_OP_UNLOCK || op->kind == STORE_OP_LAPSE ||
           op->kind == STORE_OP_SESSION_END ||
           (op->kind == STORE_OP_LEASE && op->flags == STORE_LEASE_REVOKE);
}

static bool is_about(const struct store_op *op, uint64_t file)
{
    return file && (op->ino == file || name_key(op->parent, op->name) == file ||
                    name_key(op->parent2, op->name2) == file);
}

/* The heavy commands of one user keep their order anyway. */
bool share_must_flush(const struct share *s, const struct replica_request *req,
                      const struct store_command *cmd)
{
    if (req->priv.command.share.is_unordered || cmd->n_ops == 0)
        return false;
    for (const struct replica_request *h = s->held.head; h; h = h->priv.next) {
        const bool follows =
            req->priv.command.share.weight && req->priv.command.user == h->priv.command.user;

        if (!h->priv.command.share.is_unordered && !follows &&
            (gives_up_turn(cmd->ops) || is_about(cmd->ops, h->priv.command.file)))
            return true;
    }
    return false;
}

/* ---- Turns ---- */

/* A user that is not remembered takes the place of the one that has been served least. */
static struct share_user *place_of(struct share *s, uint64_t id)
{
    struct share_user *least = s->users;

    for (struct share_user *u = s->users; u < s->users + SHARE_USERS; u++) {
        if (u->id == id)
            return u;
        if (u->served_ns < least->served_ns)
            least = u;
    }
    return least;
}

static int64_t served_ns(struct share *s, uint64_t id)
{
    const struct share_user *u = place_of(s, id);

    return u->id == id && u->served_ns > s->floor_ns ? u->served_ns : s->floor_ns;
}

static struct replica_request *least_served(struct share *s)
{
    struct replica_request *best = NULL;
    int64_t best_ns = INT64_MAX;

    for (struct replica_request *h = s->held.head; h && best_ns > s->floor_ns; h = h->priv.next) {
        const int64_t ns = best && h->priv.command.user == best->priv.command.user
                               ? best_ns
                               : served_ns(s, h->priv.command.user);

        if (ns < best_ns) {
            best = h;
            best_ns = ns;
        }
    }
    return best;
}

static struct replica_request *first_ordered(const struct share *s)
{
    struct replica_request *h = s->held.head;

    while (h && h->priv.command.share.is_unordered)
        h = h->priv.next;
    return h;
}

void share_hold(struct share *s, struct replica_request *req)
{
    assert(req->priv.command.share.weight > 0);
    request_push(&s->held, req);
    s->held_bytes += req->priv.command.bytes.len;
}

void share_drop(struct share *s, struct replica_request *req)
{
    assert(s->held_bytes >= req->priv.command.bytes.len);
    request_unlink(&s->held, req);
    s->held_bytes -= req->priv.command.bytes.len;
}

static bool is_abandoned(const struct replica_request *req, int64_t now_ns)
{
    const struct replica_share *how = &req->priv.command.share;

    return request_is_late(req, now_ns) ||
           (!how->outlives_caller && how->is_abandoned && how->is_abandoned(req));
}

static bool has_to_wait(const struct share *s, const struct replica_request *req, int64_t now_ns)
{
    if (s->weight > 0 && s->weight + req->priv.command.share.weight > REPLICA_WEIGHT_AT_ONCE)
        return true;
    return s->room_wait_ns > 0 && now_ns - req->priv.submitted_ns < s->room_wait_ns;
}

struct replica_request *share_next(struct share *s, bool flushes, struct request_list *gone)
{
    for (;;) {
        struct replica_request *req = flushes ? first_ordered(s) : least_served(s);
        int64_t now_ns;

        if (!req)
            return NULL;
        now_ns = clock_boottime_ns();
        if (!flushes && has_to_wait(s, req, now_ns))
            return NULL;
        share_drop(s, req);
        if (is_abandoned(req, now_ns)) {
            request_push(gone, req);
            continue;
        }
        if (!flushes)
            s->floor_ns = served_ns(s, req->priv.command.user);
        s->weight += req->priv.command.share.weight;
        req->priv.command.began_ns = now_ns;
        return req;
    }
}

void share_done(struct share *s, struct replica_request *req)
{
    const uint64_t id = req->priv.command.user;
    const int64_t ns = served_ns(s, id) + clock_boottime_ns() - req->priv.command.began_ns;

    assert(s->weight >= req->priv.command.share.weight);
    s->weight -= req->priv.command.share.weight;
    *place_of(s, id) = (struct share_user){id, ns};
}
