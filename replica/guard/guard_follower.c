/* What a follower does with its leader's entries before and after libraft sees them. */
#include <string.h>
#include <sys/param.h>

#include "replica/dir/dir.h"
#include "replica/guard/guard_internal.h"
#include "store/base/clock.h"

/* An answer that tells our term, and acknowledges nothing. */
static void send_empty_result(struct guard *g, raft_id to)
{
    guard__send(g, (struct raft_message){.type = RAFT_APPEND_ENTRIES_RESULT,
                                         .server_id = to,
                                         .append_entries_result.term = guard_term(g)});
}

/* False: the message is of an earlier term, and is answered and freed. libraft's own answer would
 * have an uninitialised index, which the sender would believe if it led our term by then. */
bool guard__accept_leader(struct guard *g, struct raft_message *m, raft_term term)
{
    if (term >= guard_term(g)) {
        g->heard_ns = clock_boottime_ns();
        return true;
    }
    guard_free_message(m);
    send_empty_result(g, m->server_id);
    return false;
}

/* libraft compares nothing below its marker, and takes entries from index 1 on for new ones. All up
 * to the marker is committed, so it is the same in the leader's log (dissertation 5.1). */
static void trim(struct guard *g, struct raft_message *m)
{
    struct raft_append_entries *ae = &m->append_entries;
    uint64_t covered;

    if (!rule(g, GUARD_TRIM) || ae->prev_log_index >= g->marker.at.index)
        return;
    covered = g->marker.at.index - ae->prev_log_index;
    if (covered >= ae->n_entries) {
        guard_free_message(m);
    } else {
        ae->n_entries -= (unsigned)covered;
        memmove(ae->entries, ae->entries + covered, ae->n_entries * sizeof *ae->entries);
    }
    ae->prev_log_index = g->marker.at.index;
    ae->prev_log_term = g->marker.at.term;
}

static bool is_full(const struct guard *g)
{
    return rule(g, GUARD_FULL) && g->hooks.full && g->hooks.full(g->hooks.data);
}

/* Entries stay in memory until they are applied, and a leader does not wait for a slow follower.
 * What is left of the message is a heartbeat, and the leader will send the entries again. */
static void drop_entries_if_full(struct guard *g, struct raft_message *m)
{
    if (m->append_entries.n_entries > 0 && is_full(g))
        guard_free_message(m);
}

/* A refusal makes the leader send the dropped entries again, so it waits until we can take them.
 * Meanwhile the leader fills its window once, and then sends only heartbeats. */
void guard__send_result(struct guard *g, const struct raft_message *m)
{
    if (rule(g, GUARD_BACKPRESSURE) && m->append_entries_result.rejected && is_full(g))
        send_empty_result(g, m->server_id);
    else
        guard__send(g, *m);
}

/* If the leader's commit index is above ours, libraft takes the end of the message instead, even
 * if that is below ours. */
static void cap_commit(const struct guard *g, struct raft_append_entries *ae)
{
    if (rule(g, GUARD_COMMIT_CAP))
        ae->leader_commit = MIN(ae->leader_commit, ae->prev_log_index + ae->n_entries);
}

/* The first index at which the message shows our log to differ from the leader's. 0: none. */
static uint64_t first_conflict(const struct guard *g, const struct raft_append_entries *ae)
{
    for (unsigned i = ae->prev_log_index ? 0 : 1; i <= ae->n_entries; i++) {
        const uint64_t ours = guard_term_of(g, ae->prev_log_index + i);

        if (ours == 0)
            break;
        if (ours != (i ? ae->entries[i - 1].term : ae->prev_log_term))
            return ae->prev_log_index + i;
    }
    return 0;
}

/* After a start, libraft does not know that all is committed which the database has applied. That
 * counts only against a truncation: an install sets a database with another history aside. */
static bool loses_committed(const struct guard *g, uint64_t conflict, bool truncates)
{
    const bool store_is_of_log =
        g->store.term && guard_term_of(g, g->store.applied) == g->store.term;

    if (conflict <= raft_commit_index(g->raft))
        return true;
    return truncates && store_is_of_log && conflict <= g->store.applied;
}

/* A leader can lack committed entries only if a voter has lost what it had flushed. This directory
 * may have the last copy of them, so it stays as it is. */
static void refuse_to_forget(struct guard *g)
{
    void (*stop)(void *, const char *) = g->hooks.unfit ? g->hooks.unfit : g->hooks.fail;

    g->failed = true;
    stop(g->hooks.data, "the leader lacks committed changes that this member has, since another "
                        "member's disk has lost them; " DIR_REMEDY_SAVE);
}

static bool has_configuration(const struct raft_append_entries *ae)
{
    for (unsigned i = 0; i < ae->n_entries; i++)
        if (ae->entries[i].type == RAFT_CHANGE)
            return true;
    return false;
}

/* libraft gives a configuration the index of the first new entry of its message. After a truncation
 * it goes back to the last one that was applied, and passes over those between. So it is kept from
 * going back, and is told afterwards what the log says (dissertation 4.1). */
static void deliver_entries(struct guard *g, struct raft_message *m, bool truncates)
{
    const bool reloads =
        rule(g, GUARD_CONFIGURATION) && (truncates || has_configuration(&m->append_entries));

    if (reloads)
        g->raft->configuration_uncommitted_index = 0;
    guard__deliver(g, m);
    if (reloads)
        guard__reload_configuration(g);
    raft_free(
        m->append_entries.entries); /* the payloads are in the log, or libraft has freed them */
}

void guard__receive_entries(struct guard *g, struct raft_message *m)
{
    struct raft_append_entries *ae = &m->append_entries;
    uint64_t conflict;
    bool truncates;

    if (!guard__accept_leader(g, m, ae->term))
        return;
    if (g->hooks.heard)
        g->hooks.heard(g->hooks.data, m->server_id, ae);
    trim(g, m);
    drop_entries_if_full(g, m);
    cap_commit(g, ae);
    conflict = first_conflict(g, ae);
    truncates = conflict > ae->prev_log_index;
    if (conflict && loses_committed(g, conflict, truncates)) {
        guard_free_message(m);
        refuse_to_forget(g);
        return;
    }
    deliver_entries(g, m, truncates);
}

/* Heartbeats and their answers wait behind a large message. So its bytes count as a heartbeat, or
 * as an answer. Both only put off an election. */
void guard_member_sends(struct guard *g, raft_id id, bool entries)
{
    struct raft *r = g->raft;

    if (leads(g))
        guard__leader_hears(g, id);
    if (!entries || r->state != RAFT_FOLLOWER || r->follower_state.current_leader.id != id)
        return;
    r->election_timer_start = now_ms(g);
    g->heard_ns = clock_boottime_ns();
    send_empty_result(g, id);
}
