/* Commands of a daemon that has ended, which reach the log only while the next one starts: before
 * its first command, or after it. */
#include "locks.h"

#include <stdlib.h>

#include "replica/member.h"

enum { COMMANDS_MAX = 16 };

static struct delayed {
    struct store_bytes commands[COMMANDS_MAX]; /* a crashed member keeps its memory */
    size_t n;
    struct guard_request req;
} * left[MEMBERS_MAX];

static void collect(struct delayed *d, const struct request_list *list)
{
    for (const struct replica_request *q = list->head; q && d->n < COMMANDS_MAX; q = q->priv.next) {
        const struct buf *bytes = &q->priv.command.bytes;

        if (!(q->priv.command.flags & (SUBMIT_INTERNAL | SUBMIT_EARLY)))
            d->commands[d->n++] = (struct store_bytes){bytes->data, bytes->len};
    }
}

void delayed_collect(struct replica *r, const struct member *m)
{
    struct delayed *d = left[m->i] = world_alloc(sizeof *d);

    collect(d, &r->submit.proposed);
    collect(d, &r->submit.waiting);
}

static void applied(struct guard_request *req, int status)
{
    (void)req, (void)status;
}

static void propose(struct member *m, void *arg)
{
    struct delayed *d = arg;
    struct buf entry = {0};

    if (raft_state(m->raft) != RAFT_LEADER)
        return;
    if (store_entry_build(sim_cluster_id, guard_term(m->guard), store_time(m->fsm.store),
                          d->commands, d->n, &entry))
        abort();
    world_log(m, "trouble: %zu commands of an earlier daemon arrive", d->n);
    d->req.cb = applied;
    if (guard_propose(m->guard, RAFT_COMMAND, (struct raft_buffer){entry.data, entry.len},
                      &d->req) == RAFT_NOTLEADER)
        buf_fini(&entry);
}

void delayed_deliver(const struct member *m)
{
    struct delayed *d = left[m->i];

    left[m->i] = NULL;
    if (d && d->n && member_leader())
        world_after(world_exp(world_chance(500) ? 10 * MS : 200 * MS), member_leader(), propose, d);
}
