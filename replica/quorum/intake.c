#include "replica/quorum/intake.h"

#include <inttypes.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/log.h"

static void say_restart(struct replica *r, uint32_t to, uint64_t term, uint64_t stream)
{
    Qfs__ForwardRestart restart = QFS__FORWARD_RESTART__INIT;

    restart.term = term;
    restart.stream = stream;
    member_send(r, to, MESSAGE(FORWARD_RESTART, forward_restart, &restart), NULL,
                0); /* lost: the other side notices the silence */
}

static bool is_member(const struct replica *r, uint32_t id)
{
    struct guard_server servers[GUARD_MEMBERS_MAX];
    const unsigned n = guard_configuration(&r->guard, servers);

    for (unsigned i = 0; i < n; i++)
        if (servers[i].id == id)
            return true;
    return false;
}

/* A reader's directory may be an old copy, whose streams begin below those that we have had. */
static void tell_newest(struct replica *r, uint32_t to, const Qfs__Forward *f)
{
    const struct inbox *box = inbox_find(&r->inboxes, to);
    Qfs__ForwardRestart restart = QFS__FORWARD_RESTART__INIT;

    if (!box || !box->of_reader || f->term != r->inboxes.term || f->stream >= box->stream)
        return;
    restart.term = f->term;
    restart.stream = f->stream;
    restart.newest = box->stream;
    member_send(r, to, MESSAGE(FORWARD_RESTART, forward_restart, &restart), NULL, 0);
}

static void set_clocks(struct inboxes *in)
{
    in->now_ns = clock_boottime_ns();
    in->wall_ms = clock_realtime_ns() / 1000000;
}

static void on_forward(struct replica *r, uint32_t from, const Qfs__Forward *f,
                       const uint8_t *payload, size_t len)
{
    set_clocks(&r->inboxes);
    switch (inbox_take(&r->inboxes, from, !is_member(r, from), f, payload, len)) {
    case INBOX_TAKEN:
        offer_note_sender(r, from, f->takes_offers);
        propose_pump(r);
        break;
    case INBOX_RESTART:
        say_restart(r, from, f->term, f->stream);
        break;
    case INBOX_MALFORMED:
        log_warn(
            "replica",
            "member %" PRIu32
            " sent commands that cannot be understood: check that it runs a compatible release",
            from);
        break;
    case INBOX_OLD:
        tell_newest(r, from, f);
        break;
    }
}

bool intake_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m,
                    const uint8_t *payload, size_t len)
{
    switch (m->kind_case) {
    case QFS__PEER_MESSAGE__KIND_FORWARD:
        on_forward(r, from, m->forward, payload, len);
        return true;
    case QFS__PEER_MESSAGE__KIND_FORWARD_NOTICE:
        set_clocks(&r->inboxes);
        inbox_take_notice(&r->inboxes, from, !is_member(r, from), m->forward_notice);
        return true;
    default:
        return false;
    }
}

/* What we had to say to it, a refusal perhaps, may be lost. */
void intake_up(struct replica *r, uint32_t member)
{
    const struct inbox *box = inbox_find(&r->inboxes, member);
    Qfs__ForwardRestart restart = QFS__FORWARD_RESTART__INIT;

    if (!box || r->inboxes.term == 0)
        return;
    restart.term = r->inboxes.term;
    restart.stream = box->stream;
    member_send(r, member, MESSAGE(FORWARD_RESTART, forward_restart, &restart), NULL, 0);
}

void intake_refuse(struct replica *r, const struct inbox_command *c, int err)
{
    const struct inbox *in = inbox_find(&r->inboxes, c->member);
    Qfs__ForwardRefused refused = QFS__FORWARD_REFUSED__INIT;

    if (!in)
        return;
    refused.term = r->inboxes.term;
    refused.stream = in->stream;
    refused.seq = c->seq;
    refused.disk_full = err == QE_DISKFULL;
    member_send(r, c->member, MESSAGE(FORWARD_REFUSED, forward_refused, &refused), NULL,
                0); /* lost with the connection: intake_up makes the member send again */
}

static void lose(struct replica *r, struct inbox *box)
{
    inbox_lose(&r->inboxes, box);
    say_restart(r, box->member, r->inboxes.term, box->stream);
}

void intake_lose_all(struct replica *r, const struct inbox_command *taken)
{
    struct inboxes *in = &r->inboxes;

    while (in->members.first)
        lose(r, in->members.first);
    while (in->readers.first)
        lose(r, in->readers.first);
    for (const struct inbox_command *c = taken; c; c = c->next) {
        struct inbox *box = inbox_find(in, c->member);

        if (box && !box->lost)
            lose(r, box);
    }
}
