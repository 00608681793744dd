/* What a leader sends to its followers, and what it makes of their answers. */
#include <sys/param.h>

#include "replica/guard/guard_internal.h"

enum {
    BARRIER_BYTES = 8,
    WINDOW_MESSAGES = 4, /* of the full size, that a follower may leave unacknowledged */
};

void guard__leader_begin(struct guard *g)
{
    if (!leads(g))
        g->led_term = 0;
    if (!leads(g) || g->led_term == guard_term(g))
        return;
    g->led_term = guard_term(g);
    g->led_since = g->contacts_counted_at = now_ms(g);
    g->steps_down = false;
    g->n_followers = 0;
}

/* NULL: we do not lead, or that is no member. */
static struct guard_follower *follower_of(struct guard *g, raft_id id)
{
    unsigned place = 0;

    if (has_stopped(g) || !leads(g) || id == g->raft->id || guard__role_of(g, id) == GUARD_NO_ROLE)
        return NULL;
    for (unsigned i = 0; i < g->n_followers; i++)
        if (g->followers[i].id == id)
            return &g->followers[i];
    while (place < g->n_followers && guard__role_of(g, g->followers[place].id) != GUARD_NO_ROLE)
        place++;
    invariant(place < GUARD_MEMBERS_MAX);
    g->n_followers = MAX(g->n_followers, place + 1);
    g->followers[place] = (struct guard_follower){.id = id};
    return &g->followers[place];
}

/* ---- Sending ---- */

static bool can_send_after(const struct guard *g, uint64_t prev)
{
    return prev ? guard_term_of(g, prev) != 0 : g->log.offset == 0;
}

/* A leader that demotes the only other voter stores that entry before it sends it. Otherwise a
 * crash could leave it in need of the vote of a member that has a longer log, and never stands
 * itself. */
static bool must_store_first(const struct guard *g, uint64_t index)
{
    return index > guard_stored(g) && guard_entry_at(g, index)->type == RAFT_CHANGE &&
           guard__is_sole_voter(&g->raft->configuration, g->raft->id);
}

/* How many of the entries after `prev`, up to `last`, go into one message. */
static unsigned message_length(const struct guard *g, uint64_t prev, uint64_t last)
{
    size_t bytes = 0;
    unsigned n = 0;

    for (uint64_t i = prev + 1; i <= last && !must_store_first(g, i); i++, n++) {
        bytes += guard_entry_at(g, i)->buf.len;
        if (rule(g, GUARD_MESSAGE) && n > 0 &&
            (n == g->message_entries || bytes > GUARD_MESSAGE_BYTES))
            break;
    }
    return n;
}

/* More would only wait in the connection's queue, ahead of heartbeats and of answers to reads. */
static bool window_is_full(const struct guard *g, const struct guard_follower *f)
{
    const uint64_t done = MAX(f->start, f->acknowledged);
    size_t bytes = 0;

    if (f->sent >= done + (uint64_t)WINDOW_MESSAGES * GUARD_MESSAGE_ENTRIES)
        return true;
    for (uint64_t i = MAX(done, g->log.offset) + 1; i <= f->sent; i++)
        bytes += guard_entry_at(g, i)->buf.len;
    return bytes >= (size_t)WINDOW_MESSAGES * GUARD_MESSAGE_BYTES;
}

/* A member refuses all while it fetches the database for a marker. Entries or further markers would
 * only take bandwidth from that. */
static bool is_fetching(const struct guard *g, const struct guard_follower *f)
{
    return f->marker && now_ms(g) - f->marker_at < g->raft->install_snapshot_timeout;
}

static bool can_continue(const struct guard *g, const struct guard_follower *f)
{
    return f->is_streaming && can_send_after(g, f->sent);
}

static void start_stream(struct guard_follower *f, uint64_t prev)
{
    f->start = f->sent = prev;
    f->is_streaming = true;
}

/* Sends the next entries up to `last`, or a heartbeat. */
static void send_next(struct guard *g, struct guard_follower *f, uint64_t last)
{
    struct raft_append_entries ae = {.term = guard_term(g),
                                     .prev_log_index = f->sent,
                                     .prev_log_term = guard_term_of(g, f->sent),
                                     .leader_commit = guard_commit(g)};

    if (last > f->sent && !is_fetching(g, f) && !window_is_full(g, f))
        ae.n_entries = message_length(g, f->sent, last);
    if (guard__send(g, (struct raft_message){
                           .type = RAFT_APPEND_ENTRIES, .server_id = f->id, .append_entries = ae}))
        f->sent += ae.n_entries;
    f->commit = MIN(ae.leader_commit, f->sent);
}

static void send_marker(struct guard *g, struct guard_follower *f)
{
    const struct raft_message m = {
        .type = RAFT_INSTALL_SNAPSHOT, .server_id = f->id, .install_snapshot.term = guard_term(g)};

    f->marker = guard__send(g, m) ? g->marker.at.index : 0;
    f->marker_at = now_ms(g);
    f->is_streaming = false;
}

/* libraft counts entries and not bytes, and does not know whether a message was sent. While it
 * probes a follower, it repeats the same entries with each heartbeat. So a message begins where
 * libraft says only after a refusal, and otherwise where the last one has ended. */
void guard__leader_send(struct guard *g, const struct raft_message *m)
{
    const struct raft_append_entries *ae = &m->append_entries;
    struct guard_follower *f = follower_of(g, m->server_id);

    invariant(f);
    if (m->type == RAFT_INSTALL_SNAPSHOT) {
        send_marker(g, f);
        return;
    }
    if (!can_continue(g, f))
        start_stream(f, ae->prev_log_index);
    f->offered = ae->prev_log_index + ae->n_entries;
    send_next(g, f, f->offered);
}

/* ---- Answers ---- */

static void deliver_result(struct guard *g, raft_id from, uint64_t rejected, uint64_t last)
{
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES_RESULT, .server_id = from};

    m.append_entries_result = (struct raft_append_entries_result){
        .term = guard_term(g), .rejected = rejected, .last_log_index = last};
    guard__deliver(g, &m);
}

void guard__leader_hears(struct guard *g, raft_id id)
{
    deliver_result(g, id, 0, 0);
}

/* An entry is committed only when the holders of read leases have heard of it (fresh.h). Until then
 * an answer counts as if it had come later, which Raft permits. */
static void count(struct guard *g, struct guard_follower *f)
{
    uint64_t counted = f->acknowledged;

    if (g->hooks.counts)
        counted = g->hooks.counts(g->hooks.data, f->id, counted);
    f->is_uncounted = counted < f->acknowledged;
    deliver_result(g, f->id, 0, counted);
}

void guard_recount(struct guard *g)
{
    for (unsigned i = 0; leads(g) && i < g->n_followers; i++)
        if (g->followers[i].is_uncounted)
            count(g, &g->followers[i]);
    guard__finish(g);
}

/* libraft assumes that a follower keeps all that it has acknowledged, and would never send that
 * again. A disk that has lost its last writes breaks this assumption. */
static void resend(struct guard *g, struct guard_follower *f, uint64_t prev)
{
    if (!can_send_after(g, prev)) {
        send_marker(g, f);
        return;
    }
    start_stream(f, prev);
    send_next(g, f, f->offered);
}

static void take_refusal(struct guard *g, struct guard_follower *f, uint64_t rejected,
                         uint64_t last)
{
    const uint64_t match = guard__match_of(g, f->id), prev = MIN(last, rejected - 1);

    f->is_streaming = false;
    guard__leader_hears(g, f->id);
    if (is_fetching(g, f))
        return;
    if (rejected > match)
        deliver_result(g, f->id, rejected, MAX(prev, match));
    else if (rule(g, GUARD_RESEND))
        resend(g, f, prev);
}

/* When a refusal names the marker, libraft sends what the member lacks: entries, or a marker. */
static void give_up_marker(struct guard *g, struct guard_follower *f)
{
    const uint64_t marker = f->marker;

    f->marker = 0;
    take_refusal(g, f, marker, guard__match_of(g, f->id));
}

static void take_acknowledgement(struct guard *g, struct guard_follower *f, uint64_t last)
{
    const bool advances = last > f->acknowledged;
    const uint64_t sent = MAX(f->sent, last);

    f->acknowledged = MAX(f->acknowledged, last);
    f->sent = sent;
    if (last >= f->marker)
        f->marker = 0;
    count(g, f);               /* libraft may send the next entries by itself */
    if (advances && f->marker) /* it has installed an earlier one */
        give_up_marker(g, f);
    else if (advances && f->sent == sent && sent < f->offered && can_continue(g, f))
        send_next(g, f, f->offered);
}

void guard__receive_result(struct guard *g, struct raft_message *m)
{
    const struct raft_append_entries_result *result = &m->append_entries_result;
    struct guard_follower *f = follower_of(g, m->server_id);

    if (result->term > guard_term(g)) {
        guard__deliver(g, m);
        return;
    }
    if (!f || result->term < guard_term(g))
        return;
    f->was_heard = true;
    f->heard_at = now_ms(g);
    if (result->rejected)
        take_refusal(g, f, result->rejected, result->last_log_index);
    else
        take_acknowledgement(g, f, MIN(result->last_log_index, entries_last(&g->log)));
}

/* A marker may have been lost with the connection, or with the member's process. */
void guard_member_up(struct guard *g, raft_id id)
{
    struct guard_follower *f = follower_of(g, id);

    if (f && f->marker)
        give_up_marker(g, f);
}

/* ---- Time ---- */

void guard_step_down(struct guard *g)
{
    g->steps_down = true;
}

int guard_transfer(struct guard *g, raft_id to)
{
    if (guard_changing(g))
        return RAFT_CANTCHANGE;
    return guard__step(g, (struct raft_event){.type = RAFT_TRANSFER, .transfer.server_id = to});
}

/* After a handover, the old leader's vote has sufficed. If that member then stops, the majority
 * needs one that may still be writing the term. Stepping down would make it write another. */
static void excuse_slow_voters(struct guard *g)
{
    if (now_ms(g) - g->led_since >= guard__vote_allowance(g))
        return;
    for (unsigned i = 0; i < g->n_followers; i++)
        if (!g->followers[i].was_heard && guard__role_of(g, g->followers[i].id) == RAFT_VOTER)
            guard__leader_hears(g, g->followers[i].id);
}

/* libraft takes a follower for absent that has not answered since election_timer_start, and moves
 * that time with each tick. An absent one gets new entries only with a heartbeat. So answers are
 * counted only once in an election timeout.
 *
 * There is no call for stepping down. Nobody has answered since a time in the future, which has
 * that effect. */
void guard__leader_tick(struct guard *g)
{
    struct raft *r = g->raft;
    const raft_time now = now_ms(g);
    const bool counts = now - g->contacts_counted_at >= r->election_timeout;

    excuse_slow_voters(g);
    if (g->steps_down)
        r->election_timer_start = now + 1;
    else if (rule(g, GUARD_CONTACT))
        r->election_timer_start = counts ? g->contacts_counted_at : g->led_since;
    if (counts)
        g->contacts_counted_at = now;
    g->steps_down = false;
    guard__step(g, (struct raft_event){.type = RAFT_TIMEOUT});
}

/* ---- After each event ---- */

/* Reads and changes of members wait for a committed entry of the leader's own term (Raft 8).
 * libraft appends one only if it has uncommitted entries. A sole voter has committed all that it
 * has. */
static void begin_term_with_barrier(struct guard *g)
{
    struct raft_buffer payload = {.len = BARRIER_BYTES};

    if (!rule(g, GUARD_BARRIER) || guard_term_of(g, entries_last(&g->log)) == guard_term(g) ||
        guard__is_sole_voter(&g->raft->configuration, g->raft->id))
        return;
    payload.base = raft_calloc(1, payload.len); /* if this fails, the next event tries again */
    if (payload.base && guard_propose(g, RAFT_BARRIER, payload, NULL) == RAFT_NOTLEADER)
        raft_free(payload.base);
}

/* libraft tells of a commit only with the next entry or heartbeat, and a caller on a follower would
 * wait for that long. */
static void tell_commit(struct guard *g, struct guard_follower *f)
{
    if (f->commit < MIN(guard_commit(g), f->sent) && can_continue(g, f) &&
        guard__role_of(g, f->id) != GUARD_NO_ROLE)
        send_next(g, f, f->sent);
}

void guard__leader_finish(struct guard *g)
{
    if (has_stopped(g) || !leads(g))
        return;
    begin_term_with_barrier(g);
    for (unsigned i = 0; rule(g, GUARD_NUDGE) && i < g->n_followers; i++)
        tell_commit(g, &g->followers[i]);
}
