/* The commands and messages of simulated members (sim -l). submit, forward, intake, inbox and
 * propose are the real ones, behind a member's own table of the seam. Only sending is replaced.
 *
 * The commands of a session must take effect one after the other: none overtakes another, and none
 * takes effect twice. None is left out, unless its member has given it up. With -k
 * leaders refuse commands, so any may be left out. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "replica/apply/aside.h"
#include "replica/member.h"
#include "sim.h"

struct letter {
    uint32_t from;
    struct buf head, payload;
};

static struct session {
    uint64_t id;
    uint64_t seq; /* of its newest command that any member has applied */
    UT_hash_handle hh;
} * sessions;

static struct given_up {
    uint64_t session, seq;
    struct given_up *next;
} * given_up;

unsigned (*commands_copies)(int kind);

static void read_letter(struct member *m, void *arg)
{
    const struct letter *in = arg;
    struct replica *r = lives_replica(m);
    Qfs__PeerMessage *msg = qfs__peer_message__unpack(NULL, in->head.len, in->head.data);

    if (!msg)
        abort();
    if (!forward_message(r, in->from, msg) &&
        !intake_message(r, in->from, msg, in->payload.data, in->payload.len) &&
        !offer_message(r, in->from, msg) && !keepalive_message(r, msg) &&
        !tenure_message(r, in->from, msg) && !rounds_message(r, in->from, msg) &&
        !fresh_message(r, in->from, msg) && !read_index_message(r, in->from, msg) &&
        !change_message(r, in->from, msg) && !progress_message(r, in->from, msg) &&
        !standing_message(r, in->from, msg))
        world_fail(m, "simulator: a message that nobody takes");
    qfs__peer_message__free_unpacked(msg, NULL);
    lives_step(m);
}

/* In each fourth history frames of commands also get lost while their connection holds. */
static bool is_lost(const Qfs__PeerMessage *m)
{
    return m->kind_case == QFS__PEER_MESSAGE__KIND_FORWARD && world.opt.seed % 4 == 0 &&
           !world.healed && world_chance(50);
}

static int send_letter(struct replica *r, uint32_t to, const Qfs__PeerMessage *m,
                       const void *payload, size_t len)
{
    const unsigned copies = commands_copies ? commands_copies((int)m->kind_case) : 1;
    struct letter *out;

    if (is_lost(m) || copies == 0)
        return 0;
    out = calloc(1, sizeof *out);
    if (!out || buf_reserve(&out->head, qfs__peer_message__get_packed_size(m)) ||
        (len && buf_append(&out->payload, payload, len)))
        abort();
    out->from = r->id.member_id;
    out->head.len = qfs__peer_message__pack(m, out->head.data);
    if (copies == 2)
        net_post(&members[out->from - 1], to - 1, read_letter, out);
    return net_post(&members[out->from - 1], to - 1, read_letter, out) ? 0 : QE_AGAIN;
}

void commands_open(struct member *m)
{
    static const struct member_hooks hooks = {.warnings = aside_warn};
    static struct upstream upstreams[2];
    struct upstream *up = &upstreams[m->is_reader];
    struct replica *r = lives_replica(m);

    *up = m->is_reader ? readers_upstream : quorum_upstream;
    up->send = send_letter;
    r->up = up;
    r->hooks = &hooks;
    memcpy(r->id.cluster_id, sim_cluster_id, sizeof r->id.cluster_id);
    submit_init(r);
    submit_number(r, m->life, m->id << 1);
}

void commands_rewind(void)
{
    HASH_CLEAR(hh, sessions);
}

void commands_link_up(struct member *m, void *to)
{
    if (world.opt.progress)
        progress_up(lives_replica(m), (uint32_t)(uintptr_t)to);
    forward_up(lives_replica(m), (uint32_t)(uintptr_t)to);
    intake_up(lives_replica(m), (uint32_t)(uintptr_t)to);
}

static bool is_given_up(uint64_t session, uint64_t seq)
{
    for (const struct given_up *g = given_up; g; g = g->next)
        if (g->session == session && g->seq == seq)
            return true;
    return false;
}

void commands_given_up(struct member *m, const struct replica_request *req)
{
    const uint64_t session = replica_session(lives_replica(m)), seq = req->priv.command.seq;
    struct given_up *g;

    if (is_given_up(session, seq))
        return;
    g = malloc(sizeof *g);
    if (!g)
        abort();
    *g = (struct given_up){session, seq, given_up};
    given_up = g;
}

static void check_order(struct member *m, const struct store_result *result)
{
    struct session *s;

    HASH_FIND(hh, sessions, &result->session, sizeof s->id, s);
    if (!s) {
        s = calloc(1, sizeof *s);
        if (!s)
            abort();
        s->id = result->session;
        HASH_ADD(hh, sessions, id, sizeof s->id, s);
    }
    world.count.commands++;
    if (result->seq <= s->seq && (result->kept || result->err == QE_STALE))
        return;                               /* a repetition, which the store has recognized */
    if (world.tenant && s->seq < result->seq) /* a mount gives up commands, and resumes sessions */
        s->seq = result->seq - 1;
    while (s->seq + 1 < result->seq && is_given_up(s->id, s->seq + 1))
        s->seq++;
    if (result->seq != s->seq + 1)
        world_fail(m, "command %" PRIu64 " of session %" PRIu64 " takes effect after %" PRIu64,
                   result->seq, s->id, s->seq);
    s->seq = result->seq;
    world.count.acked++;
}

void commands_result(struct member *m, const struct store_result *result)
{
    struct replica *r = lives_replica(m);
    const uint64_t index = guard_applied(m->guard) + 1;

    if (result->session && index > lives_newest())
        check_order(m, result);
    if (world.healed && result->session && result->session == replica_session(r))
        chaos_acked(index);
    if (world.tenant)
        world.tenant->result(m);
    submit_result(r, result);
}

/* ---- What propose.c and standing.c use of the rest of a member ---- */

struct disk_room disk_room(struct replica *r)
{
    (void)r;
    return (struct disk_room){DISK_PLENTY, DISK_PLENTY, DISK_PLENTY, DISK_PLENTY, 0, false};
}

bool disk_has_room(struct replica *r)
{
    return members[r->id.member_id - 1].room == ROOM_FOR_ALL;
}

bool mend_is_damaged(struct replica *r)
{
    return atomic_load(&r->applier.broken);
}

void member_note_unfit(struct replica *r, const char *why)
{
    world_fail(&members[r->id.member_id - 1], "is unfit: %s", why);
}

bool disk_room_is_coming(struct replica *r)
{
    (void)r;
    return false;
}

int room_allow(struct replica *r, struct buf *out)
{
    (void)r, (void)out;
    return 0;
}

bool room_admits(struct replica *r, bool internal, size_t len)
{
    const enum room_left left = members[r->id.member_id - 1].room;
    const bool admits = left == ROOM_FOR_ALL || (left == ROOM_TO_GIVE_UP && internal);

    (void)len;
    world.count.unadmitted += !admits;
    return admits;
}

bool applier_full(struct replica *r)
{
    (void)r;
    return false;
}
