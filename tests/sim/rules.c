/* One member, and a hand that writes its messages: each rule of the guard holds in the history that it is for, and the same history goes
 * wrong without it. For what the simulator meets too rarely. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "replica/dir/marker.h"
#include "sim.h"
#include "wishes.h"

/* ---- Fixture: member 1 of three; what it sends is kept here --------------------------------------------------------------- */

static struct raft_message sent[256];
static unsigned n_sent;
static int send_status; /* what becomes of it */
static bool queue_is_full;
static struct member *const m = &members[0];

struct sending { struct raft_io_send *req; raft_io_send_cb cb; };

static void sending_done(struct member *from, void *arg)
{
    struct sending *s = arg;

    (void)from;
    if (s->cb)
        s->cb(s->req, send_status);
}

int net_send(struct member *from, struct raft_io_send *req, const struct raft_message *message, raft_io_send_cb cb)
{
    struct sending *s = malloc(sizeof *s);

    if (!s)
        abort();
    if (queue_is_full) {
        free(s);
        return RAFT_NOCONNECTION;
    }
    *s = (struct sending){req, cb};
    sent[n_sent++ % 256] = *message;
    world_after(10, from, sending_done, s);
    return 0;
}

void net_break(unsigned from, unsigned to)
{
    (void)from;
    (void)to;
}

void client_applied(uint64_t session, uint64_t ino)
{
    (void)session;
    (void)ino;
}

/* Nobody has leases here. */
void lives_open(struct member *member) { (void)member; }
void lives_start(struct member *member) { (void)member; }
struct replica *lives_replica(struct member *member) { (void)member; return NULL; }
void reads_hook(struct guard_hooks *h) { (void)h; }
void lives_tick(struct member *member) { (void)member; }
void lives_told(void *member, const struct store_life_event *e, size_t n) { (void)member; (void)e; (void)n; }
void lives_locks(void *member, const struct store_lock_event *e, size_t n) { (void)member; (void)e; (void)n; }
void commands_result(struct member *member, const struct store_result *r) { (void)member; (void)r; }
void lives_members(void *member) { (void)member; }
void wishes_look(struct member *member) { (void)member; }
void lives_applying(struct member *member, uint64_t index) { (void)member; (void)index; }
void lives_applied(struct member *member, uint64_t index) { (void)member; (void)index; }
void lives_installed(struct member *member) { (void)member; }
bool lives_counts_on_promises(struct member *member) { (void)member; return false; }

/* ---- Helpers ------------------------------------------------------------------------------------------------------------- */

static void add_entry(uint64_t index, uint64_t term)
{
    struct disk *d = &m->disk;

    d->log = realloc(d->log, (d->n + 1) * sizeof *d->log);
    if (!d->log)
        abort();
    d->log[d->n++] = (struct disk_entry){index, term, RAFT_BARRIER, 8, calloc(1, 8)};
    d->cap = d->n;
}

/* A member whose log holds its configuration, and behind it entries of these terms. */
static void start(uint64_t term, unsigned voters, uint64_t first_id, const uint64_t *terms, unsigned n)
{
    struct disk_conf conf = {.n = voters};

    world.knobs = (struct knobs){.disk_min = 20 * MS, .disk_max = 20 * MS, .trailing_max = 1};
    m->id = 1;
    snprintf(m->address, sizeof m->address, "1");
    for (unsigned i = 0; i < voters; i++) {
        conf.servers[i].id = first_id + i;
        conf.servers[i].role = RAFT_VOTER;
    }
    disk_bootstrap(&m->disk, &conf);
    m->disk.term = term;
    for (unsigned i = 0; i < n; i++)
        add_entry(2 + i, terms[i]);
    member_start(m);
}

/* The start was long ago. */
static void begin(uint64_t term, unsigned voters, uint64_t first_id, const uint64_t *terms, unsigned n)
{
    start(term, voters, first_id, terms, n);
    m->guard->promised_ns = 0;
}

static void run(uint64_t us)
{
    uint64_t until = world.now + us;

    while (world.now < until && world_step())
        ;
}

static void receive(struct raft_message message, uint64_t from)
{
    char address[8];

    snprintf(address, sizeof address, "%u", (unsigned)from);
    message.server_id = from;
    message.server_address = address;
    m->recv(m->io, &message);
}

/* Entries with consecutive indexes behind `prev`; term 0: none. */
static void receive_entries(uint64_t from, uint64_t term, uint64_t prev, uint64_t prev_term, uint64_t entry_term, uint64_t commit)
{
    struct raft_message message = {.type = RAFT_APPEND_ENTRIES};
    struct raft_append_entries *ae = &message.append_entries;

    *ae = (struct raft_append_entries){.term = term, .prev_log_index = prev, .prev_log_term = prev_term, .leader_commit = commit};
    if (entry_term) {
        void *batch = raft_calloc(1, 8);

        ae->n_entries = 1;
        ae->entries = raft_calloc(1, sizeof *ae->entries);
        ae->entries[0] = (struct raft_entry){entry_term, RAFT_BARRIER, {batch, 8}, batch};
    }
    receive(message, from);
}

static void receive_vote_request(uint64_t from, uint64_t term, bool pre_vote)
{
    receive((struct raft_message){.type = RAFT_REQUEST_VOTE, .request_vote = {.term = term, .candidate_id = from, .last_log_index = 100,
                                  .last_log_term = term - 1, .disrupt_leader = !pre_vote, .pre_vote = pre_vote}}, from);
}

static void receive_vote(uint64_t from, uint64_t term, bool pre_vote)
{
    receive((struct raft_message){.type = RAFT_REQUEST_VOTE_RESULT, .request_vote_result = {.term = term, .vote_granted = true,
                                  .pre_vote = pre_vote}}, from);
}

static const struct raft_message *last_sent(unsigned short type)
{
    for (unsigned i = n_sent; i-- > 0;)
        if (sent[i % 256].type == type)
            return &sent[i % 256];
    world_fail(m, "nothing of type %d was sent", type);
}

static void become_leader(uint64_t term)
{
    for (unsigned i = 0; i < 100 && raft_state(m->raft) != RAFT_CANDIDATE; i++)
        run(10 * MS);
    receive_vote(2, term, true);
    receive_vote(2, term, false);
    if (raft_state(m->raft) != RAFT_LEADER || guard_term(m->guard) != term)
        world_fail(m, "is not the leader of term %llu", (unsigned long long)term);
}

static void receive_result(uint64_t from, uint64_t rejected, uint64_t last)
{
    receive((struct raft_message){.type = RAFT_APPEND_ENTRIES_RESULT,
                                  .append_entries_result = {.term = guard_term(m->guard), .rejected = rejected, .last_log_index = last}}, from);
}

static void propose(size_t bytes)
{
    if (guard_propose(m->guard, RAFT_BARRIER, (struct raft_buffer){calloc(1, bytes), bytes}, NULL))
        world_fail(m, "an entry was refused");
}

/* ---- Rules: true if all is well ------------------------------------------------------------------------------------------ */

/* An entry of term 2 is on two members of three, and a leader of term 3 has not stored anything of its own: it can still be lost. */
static bool old_entries_are_not_counted(void)
{
    begin(2, 3, 1, (uint64_t[]){2}, 1);
    become_leader(3);
    receive((struct raft_message){.type = RAFT_APPEND_ENTRIES_RESULT, .append_entries_result = {.term = 3, .last_log_index = 2}}, 2);
    return guard_commit(m->guard) == 1;
}

/* Two entries are left from the leader of term 2; the one of term 3 has compared only the first. */
static bool leftovers_are_not_acknowledged(void)
{
    begin(2, 3, 1, (uint64_t[]){2, 2}, 2);
    receive_entries(2, 3, 1, 1, 0, 1);
    return last_sent(RAFT_APPEND_ENTRIES_RESULT)->append_entries_result.last_log_index == 1;
}

static bool leftovers_are_not_committed(void)
{
    begin(2, 3, 1, (uint64_t[]){2}, 1);
    receive_entries(2, 3, 1, 1, 0, 2);
    return guard_commit(m->guard) == 1;
}

/* The leader of term 2 transfers to 3 when another candidate of term 3 comes; it has its vote, and then 3 asks. */
static bool nobody_votes_twice(void)
{
    begin(1, 3, 1, NULL, 0);
    become_leader(2);
    run(25 * MS);
    if (guard_transfer(m->guard, 3))
        world_fail(m, "no transfer");
    receive_vote_request(2, 3, false);
    if (!last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted)
        world_fail(m, "no vote");
    n_sent = 0;
    receive_vote_request(3, 3, false);
    return n_sent == 0 || !last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted;
}

/* An entry is replaced and comes again while its first write is under way: that one's end says nothing about it. */
static bool late_writes_do_not_count(void)
{
    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 2, 1);
    receive_entries(3, 3, 1, 1, 3, 1);
    receive_entries(2, 4, 1, 1, 2, 1);
    run(20 * MS + 100);
    return guard_stored(m->guard) == 1;
}

/* The snapshot ends with an entry of term 2; ours there is of term 3, and was never committed. */
static bool snapshots_replace_what_differs(void)
{
    struct raft_message message = {.type = RAFT_INSTALL_SNAPSHOT, .install_snapshot = {.term = 4, .last_index = 2, .last_term = 2,
                                   .conf_index = 1, .data = {raft_malloc(MARKER_SIZE), MARKER_SIZE}}};
    struct disk_conf conf = {.n = 1, .servers = {{1, RAFT_VOTER}}};

    begin(3, 3, 1, (uint64_t[]){3}, 1);
    m->guard->hooks.install = NULL; /* not held: the database is here */
    m->fsm.applied = 2;
    marker_encode(&(struct marker){2, 2, 0, 0}, message.install_snapshot.data.base);
    disk_conf_copy(&conf, &message.install_snapshot.conf);
    receive(message, 2);
    run(100 * MS);
    return guard_term_of(m->guard, 2) == 2 && m->disk.snapshot.term == 2;
}

/* Members 2 and 3 are the cluster, by a configuration that we have and that was never committed; theirs has us. */
static bool votes_do_not_ask_the_configuration(void)
{
    begin(2, 2, 2, NULL, 0);
    receive_vote_request(2, 3, false);
    return last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted;
}

/* Its leader was not heard of for the timeout, and its own timer, which is longer, has not run out. */
static bool silent_leaders_are_forgotten(void)
{
    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 0, 1);
    run((m->raft->election_timeout - 10) * MS);
    receive_vote_request(3, 3, true);
    if (last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted)
        world_fail(m, "gives its vote too early");
    run(11 * MS);
    if (raft_state(m->raft) != RAFT_FOLLOWER)
        world_fail(m, "is no follower any more");
    receive_vote_request(3, 3, true);
    return last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted;
}

/* Its leader's process has ended: it votes for another one, and is a candidate itself before long. */
static bool leaders_that_are_gone_are_followed_at_once(void)
{
    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 0, 1);
    run(10 * MS);
    guard_member_gone(m->guard, 3); /* not the leader */
    receive_vote_request(3, 3, true);
    if (last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted)
        world_fail(m, "forgets a leader that is there");
    guard_member_gone(m->guard, 2);
    receive_vote_request(3, 3, true);
    if (!last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted)
        return false;
    run(m->raft->heartbeat_timeout * 4 * MS);
    return raft_state(m->raft) == RAFT_CANDIDATE;
}

static bool votes_for_three(uint64_t term)
{
    n_sent = 0;
    receive_vote_request(3, term, false);
    return n_sent > 0 && last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted;
}

/* Its leader seems to be gone, and asks it to stand: it waits until its promise is over. */
static bool who_has_promised_neither_votes_nor_stands(void)
{
    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 0, 1);
    if (guard_promise(m->guard, 3, GUARD_PROMISE_MS) || !guard_promise(m->guard, 2, GUARD_PROMISE_MS))
        world_fail(m, "promises another one than its leader");
    m->guard->promised_ns += 1000 * MS * 1000; /* longer, since nothing happens for some ticks */
    guard_member_gone(m->guard, 2);
    m->raft->election_timer_start -= m->raft->follower_state.randomized_election_timeout; /* its time to stand has come */
    run(500 * MS);
    receive((struct raft_message){.type = RAFT_TIMEOUT_NOW, .timeout_now = {.term = 2, .last_log_index = 1, .last_log_term = 1}}, 2);
    if (raft_state(m->raft) != RAFT_FOLLOWER || votes_for_three(3))
        return false;
    m->guard->promised_ns -= 1000 * MS * 1000;
    if (!votes_for_three(3))
        world_fail(m, "keeps its promise for too long");
    return true;
}

/* Asked to stand a moment too early; what a leader has given up is not done later. */
static bool who_is_asked_to_stand_waits_for_the_end_of_its_promise(void)
{
    const struct raft_message stand = {.type = RAFT_TIMEOUT_NOW, .timeout_now = {.term = 2, .last_log_index = 1, .last_log_term = 1}};

    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 0, 1);
    guard_promise(m->guard, 2, GUARD_PROMISE_MS);
    receive(stand, 2);
    guard_promise(m->guard, 2, GUARD_PROMISE_MS);
    m->guard->promised_ns = 0;
    receive_entries(2, 2, 1, 1, 0, 1);
    if (raft_state(m->raft) != RAFT_FOLLOWER)
        world_fail(m, "stands although its leader goes on");
    guard_promise(m->guard, 2, GUARD_PROMISE_MS);
    receive(stand, 2);
    if (raft_state(m->raft) != RAFT_FOLLOWER)
        world_fail(m, "breaks its promise");
    m->guard->promised_ns = 0;
    receive_entries(2, 2, 1, 1, 0, 1);
    return raft_state(m->raft) == RAFT_CANDIDATE;
}

static bool who_has_promised_stands_as_soon_as_it_may(void)
{
    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 0, 1);
    guard_promise(m->guard, 2, GUARD_PROMISE_MS);
    m->raft->election_timer_start -= m->raft->follower_state.randomized_election_timeout;
    run((GUARD_PROMISE_MS + 2 * m->raft->heartbeat_timeout) * MS);
    return raft_state(m->raft) == RAFT_CANDIDATE;
}

/* Nobody knows what was promised before. */
static bool starts_count_as_promises(void)
{
    start(1, 3, 1, NULL, 0);
    if (votes_for_three(2))
        return false;
    m->guard->promised_ns -= GUARD_PROMISE_LONG_MS * MS * 1000;
    return votes_for_three(2);
}

/* Its pre-votes may be on their way. */
static bool candidates_promise_nothing(void)
{
    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 0, 1);
    for (unsigned i = 0; i < 100 && raft_state(m->raft) != RAFT_CANDIDATE; i++)
        run(10 * MS);
    return raft_state(m->raft) == RAFT_CANDIDATE && !guard_promise(m->guard, 2, GUARD_PROMISE_MS);
}

static bool refused_pre_votes_tell_the_term(void)
{
    begin(10, 3, 1, NULL, 0);
    receive_vote_request(2, 5, true);
    return last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.term == 10;
}

/* Entries are being written: no candidate before they are. */
static bool writers_are_no_candidates(void)
{
    begin(1, 3, 1, NULL, 0);
    world.knobs.disk_min = world.knobs.disk_max = 1000 * MS;
    receive_entries(2, 2, 1, 1, 2, 1);
    run(900 * MS);
    return raft_state(m->raft) == RAFT_FOLLOWER;
}

/* A leader that hands over under load asks right behind its last entry. */
static bool writers_that_are_asked_to_stand_do_so_afterwards(void)
{
    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 2, 1);
    receive((struct raft_message){.type = RAFT_TIMEOUT_NOW, .timeout_now = {.term = 2, .last_log_index = 2, .last_log_term = 2}}, 2);
    if (raft_state(m->raft) != RAFT_FOLLOWER)
        world_fail(m, "stands while it writes");
    run(25 * MS);
    return raft_state(m->raft) == RAFT_CANDIDATE;
}

/* With the answer of member 2 an entry is committed; it hears so at once, though there is nothing else to send. */
static bool commits_are_told_at_once(void)
{
    begin(1, 3, 1, NULL, 0);
    become_leader(2);
    run(25 * MS); /* the barrier, entry 2, is written */
    for (n_sent = 0; n_sent == 0;)
        run(1 * MS); /* so that no heartbeat is due */
    n_sent = 0;
    receive((struct raft_message){.type = RAFT_APPEND_ENTRIES_RESULT, .append_entries_result = {.term = 2, .last_log_index = 2}}, 2);
    return n_sent > 0 && last_sent(RAFT_APPEND_ENTRIES)->append_entries.leader_commit == 2;
}

/* The leader's word comes while the entry is being written: it is obeyed when that is done, not with the next heartbeat. */
static bool commits_told_during_a_write_count(void)
{
    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 2, 1);
    receive_entries(2, 2, 2, 2, 0, 2);
    run(25 * MS);
    return guard_commit(m->guard) == 2;
}

/* The leader of term 2 has offered its entry. We get that only from the leader of term 4, after a vote in term 3 for a member that may have
 * another entry there, and may still be elected (Raft, figure 8). */
static bool offers_end_with_their_term(void)
{
    begin(2, 3, 1, NULL, 0);
    guard_take_offer(m->guard, 2, 2);
    receive_vote_request(3, 3, false);
    guard_take_offer(m->guard, 2, 2);
    receive_entries(2, 4, 1, 1, 2, 1);
    run(25 * MS);
    return guard_stored(m->guard) == 2 && guard_commit(m->guard) == 1;
}

/* The offer has overtaken the entry that replaces ours. */
static bool offers_commit_no_leftovers(void)
{
    begin(2, 3, 1, (uint64_t[]){2}, 1);
    receive_entries(2, 3, 1, 1, 0, 1);
    guard_take_offer(m->guard, 3, 2);
    return guard_commit(m->guard) == 1;
}

/* Until our write ends only the leader has the entry, and the next leader may replace it. */
static bool offers_wait_for_our_disk(void)
{
    bool has_waited;

    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 2, 1);
    guard_take_offer(m->guard, 2, 2);
    has_waited = raft_commit_index(m->raft) == 1;
    run(25 * MS);
    return has_waited && guard_commit(m->guard) == 2;
}

/* The leader answers reads without that entry now. Only a higher offer makes them wait for it again. */
static bool withdrawn_offers_commit_nothing(void)
{
    bool is_dropped;

    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 2, 1);
    guard_take_offer(m->guard, 2, 2);
    is_dropped = guard_drop_offers(m->guard, 2) == 1;
    run(25 * MS);
    guard_take_offer(m->guard, 2, 2);
    is_dropped = is_dropped && guard_commit(m->guard) == 1 && guard_drop_offers(m->guard, 2) == 2;
    guard_take_offer(m->guard, 2, 3);
    return is_dropped && guard_commit(m->guard) == 2;
}

/* Nothing could be sent to a member that has not answered this leader yet: it is not given the whole log for that. */
static bool absent_members_are_asked_first(void)
{
    begin(1, 3, 1, (uint64_t[]){1, 1, 1}, 3);
    become_leader(2);
    run(5 * MS);
    send_status = RAFT_NOCONNECTION;
    run(30 * MS);
    return last_sent(RAFT_APPEND_ENTRIES)->append_entries.prev_log_index == raft_last_index(m->raft);
}

/* The AppendEntries that member 2 was sent last, waited for. */
static const struct raft_append_entries *entries_for_2(void)
{
    for (unsigned ms = 0; ms < 1000; ms++, run(1 * MS))
        for (unsigned i = n_sent; i-- > 0;)
            if (sent[i % 256].type == RAFT_APPEND_ENTRIES && sent[i % 256].server_id == 2)
                return &sent[i % 256].append_entries;
    world_fail(m, "nothing was sent to member 2");
}

/* How many entries member 2 was sent since the last call. They must follow `prev` without a gap or a repetition. */
static uint64_t streamed_after(uint64_t prev)
{
    uint64_t n = 0;

    for (unsigned i = 0; i < n_sent; i++) {
        if (sent[i].type != RAFT_APPEND_ENTRIES || sent[i].server_id != 2)
            continue;
        if (sent[i].append_entries.prev_log_index != prev + n)
            world_fail(m, "a message begins after entry %llu", sent[i].append_entries.prev_log_index);
        n += sent[i].append_entries.n_entries;
    }
    n_sent = 0;
    return n;
}

/* Member 2 has only the first of 14 entries, and a message holds two. */
static void lead_a_follower_that_is_behind(void)
{
    begin(1, 3, 1, (uint64_t[]){1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}, 12);
    m->guard->message_entries = 2;
    become_leader(2);
    run(25 * MS);
    n_sent = 0;
    receive_result(2, 13, 1);
}

/* It gets two entries, and more with each answer, none of them twice. */
static bool messages_are_bounded(void)
{
    lead_a_follower_that_is_behind();
    for (uint64_t have = 1; have < 7; have += 2) {
        if (streamed_after(have) != 2)
            return false;
        receive_result(2, 0, have + 2);
    }
    return true;
}

/* Member 2 does not answer its probe. It gets four large entries once, and the next when it has stored one. */
static bool unanswered_bytes_are_bounded(void)
{
    begin(1, 3, 1, NULL, 0);
    become_leader(2);
    for (unsigned i = 0; i < 6; i++)
        propose(GUARD_MESSAGE_BYTES);
    run(85 * MS);
    if (streamed_after(1) != 1 + 4) /* with the barrier */
        return false;
    receive_result(2, 0, 3);
    return streamed_after(6) == 1;
}

static bool a_full_queue_leaves_no_gap(void)
{
    lead_a_follower_that_is_behind();
    queue_is_full = true;
    receive_result(2, 0, 3);
    queue_is_full = false;
    run(20 * MS);
    return streamed_after(1) > 2;
}

static unsigned markers_sent(void)
{
    unsigned n = 0;

    for (unsigned i = 0; i < n_sent; i++)
        n += sent[i].type == RAFT_INSTALL_SNAPSHOT;
    n_sent = 0;
    return n;
}

/* Member 2 has only the first entry, and was sent the marker at entry 4. */
static void lead_a_member_that_fetches(void)
{
    begin(1, 3, 1, (uint64_t[]){1, 1}, 2);
    become_leader(2);
    guard_marker_force(m->guard, 0);
    receive_result(3, 0, 4);
    run(90 * MS);
    receive_result(2, 4, 1);
    if (markers_sent() != 1)
        world_fail(m, "sends no marker");
}

/* Its refusals bring no further marker, which might be too new for its copy. A new connection does. */
static bool a_member_that_fetches_gets_one_marker(void)
{
    lead_a_member_that_fetches();
    receive_result(2, 4, 1);
    if (markers_sent() != 0)
        return false;
    guard_member_up(m->guard, 2);
    return markers_sent() == 1;
}

/* On a thin link its answers are late, so libraft takes it for absent and begins to probe it. */
static bool a_member_that_fetches_gets_no_entries(void)
{
    lead_a_member_that_fetches();
    raft_set_install_snapshot_timeout(m->raft, 100 * ELECTION_MS);
    propose(8);
    for (unsigned i = 0; i < 40; i++) {
        receive_result(3, 0, 5);
        if (i >= 30)
            receive_result(2, 4, 1);
        run(ELECTION_MS / 10 * MS);
        if (streamed_after(4) != 0)
            return false;
    }
    receive_result(2, 0, 4);
    return streamed_after(4) == 1;
}

/* The leader's wait ends during the fetch, and it sends its next marker. The member installs the first one. */
static bool entries_follow_an_earlier_marker(void)
{
    lead_a_member_that_fetches();
    propose(8);
    run(25 * MS);
    guard_marker_force(m->guard, 0);
    receive_result(3, 0, 5);
    m->guard->trailing = 2; /* the simulator has chosen 1 */
    do {
        receive_result(3, 0, 5);
        receive_result(2, guard_snapshot_index(m->guard), 1);
        run(10 * MS);
    } while (markers_sent() == 0);
    if (guard_snapshot_index(m->guard) != 5)
        world_fail(m, "has made no second marker");
    receive_result(2, 0, 4);
    return streamed_after(4) == 1;
}

static bool refuse_sync(void *data, uint64_t index, uint64_t term)
{
    (void)data, (void)index, (void)term;
    return false;
}

/* Member 2 has entry 4, whose term is sent with entry 5. The simulator's hook would choose its own number of entries. */
static bool markers_keep_the_last_entry_of_a_follower(void)
{
    enum { LACKED = 30 };

    begin(1, 3, 1, (uint64_t[]){1, 1}, 2);
    become_leader(2);
    receive_result(2, 0, 4);
    for (unsigned i = 0; i < LACKED; i++)
        propose(8);
    m->guard->hooks.sync = refuse_sync;
    m->guard->marker_bytes = 8;
    m->guard->keep_bytes = 1 << 20;
    m->guard->away_bytes = 0;
    receive_result(3, 0, 4 + LACKED);
    run(60 * MS);
    return m->guard->trailing == LACKED + 1;
}

static uint64_t wanted_index; /* of the database */

static void note_install(void *data, raft_id leader, const struct raft_install_snapshot *snapshot)
{
    (void)data;
    (void)leader;
    wanted_index = snapshot->last_index;
}

static void receive_marker(uint64_t term, uint64_t index)
{
    struct disk_conf conf = {.n = 3, .servers = {{1, RAFT_VOTER}, {2, RAFT_VOTER}, {3, RAFT_VOTER}}};
    struct raft_message message = {.type = RAFT_INSTALL_SNAPSHOT, .install_snapshot = {.term = term, .last_index = index, .last_term = term,
                                   .conf_index = 1, .data = {raft_malloc(MARKER_SIZE), MARKER_SIZE}}};

    marker_encode(&(struct marker){index, term, 0, 0}, message.install_snapshot.data.base);
    disk_conf_copy(&conf, &message.install_snapshot.conf);
    receive(message, 2);
}

static bool only_a_new_term_outdates_a_fetch(void)
{
    begin(2, 3, 1, NULL, 0);
    m->guard->hooks.install = note_install;
    receive_marker(2, 5);
    receive_marker(2, 9);
    if (wanted_index != 5)
        return false;
    receive_marker(3, 12);
    return wanted_index == 12;
}

static uint64_t marker_for_copy_at(uint64_t applied)
{
    begin(2, 3, 1, NULL, 0);
    m->guard->hooks.install = note_install;
    receive_entries(2, 2, 1, 1, 0, 0);
    receive_marker(2, 5);
    receive_marker(2, 7);
    receive_marker(2, 9);
    m->guard->store.applied = m->fsm.applied = applied;
    guard_install_release(m->guard);
    return guard_snapshot_index(m->guard);
}

static bool a_new_copy_gets_the_first_marker(void)
{
    return marker_for_copy_at(9) == 5;
}

static bool an_old_copy_gets_the_first_marker(void)
{
    return marker_for_copy_at(8) == 5;
}

/* The leader repeats an entry that our marker covers. */
static bool entries_below_the_marker_are_known(void)
{
    begin(2, 3, 1, (uint64_t[]){2, 2, 2}, 3);
    guard_marker_force(m->guard, 0);
    receive_entries(2, 2, 4, 2, 0, 4);
    run(90 * MS);
    receive_entries(2, 2, 1, 1, 2, 4);
    if (last_sent(RAFT_APPEND_ENTRIES_RESULT)->append_entries_result.rejected)
        return false;
    receive_entries(2, 2, 0, 0, 1, 4);
    return raft_last_index(m->raft) == 4;
}

/* Two entries are proposed in a row while a follower is far behind: no message to it begins behind the end of the one before. */
static bool proposals_in_a_row_leave_no_gap(void)
{
    lead_a_follower_that_is_behind();
    receive_result(2, 0, 3);
    propose(8);
    propose(8);
    run(60 * MS);
    return streamed_after(1) > 6;
}

/* A hundred members have come and gone while one leads: of the next one it knows all the same whether it is there. */
static bool newcomers_are_heard_after_many_others(void)
{
    static struct guard_request change;
    struct guard_server servers[GUARD_MEMBERS_MAX];
    struct raft_message answer = {.type = RAFT_APPEND_ENTRIES_RESULT, .append_entries_result = {.term = 2, .last_log_index = 2}};
    unsigned n;

    begin(1, 3, 1, NULL, 0);
    become_leader(2);
    run(25 * MS); /* the barrier, entry 2, is written */
    receive(answer, 2);
    for (uint64_t step = 200; step < 400; step++) {
        if (guard_change(m->guard, step / 2, step % 2 ? GUARD_NO_ROLE : RAFT_SPARE, NULL))
            world_fail(m, "cannot add or remove a member");
        receive(answer, step / 2);
        receive_result(2, 0, raft_last_index(m->raft));
        run(65 * MS);
    }
    if (guard_change(m->guard, 50, RAFT_SPARE, &change))
        world_fail(m, "cannot add a member");
    receive(answer, 50);
    n = guard_configuration(m->guard, servers);
    return n == 4 && servers[3].id == 50 && servers[3].silent_ms == 0;
}

static bool too_much(void *data)
{
    (void)data;
    return true;
}

/* While it has too much to apply a follower stores nothing new, and its answers say so; afterwards the same entry is welcome. */
static bool who_is_full_takes_no_entries(void)
{
    begin(1, 3, 1, NULL, 0);
    m->guard->hooks.full = too_much;
    receive_entries(2, 2, 1, 1, 2, 1);
    run(50 * MS);
    if (guard_stored(m->guard) != 1 || last_sent(RAFT_APPEND_ENTRIES_RESULT)->append_entries_result.last_log_index != 1)
        return false;
    m->guard->hooks.full = NULL;
    receive_entries(2, 2, 2, 2, 2, 1);
    if (last_sent(RAFT_APPEND_ENTRIES_RESULT)->append_entries_result.rejected != 2)
        return false;
    receive_entries(2, 2, 1, 1, 2, 1);
    run(50 * MS);
    return guard_stored(m->guard) == 2 && last_sent(RAFT_APPEND_ENTRIES_RESULT)->append_entries_result.last_log_index == 2;
}

/* A refusal would bring the same entries again. */
static bool who_is_full_asks_for_nothing(void)
{
    const struct raft_append_entries_result *result;

    begin(1, 3, 1, NULL, 0);
    m->guard->hooks.full = too_much;
    receive_entries(2, 2, 1, 1, 2, 1);
    receive_entries(2, 2, 2, 2, 0, 1);
    result = &last_sent(RAFT_APPEND_ENTRIES_RESULT)->append_entries_result;
    return result->rejected == 0 && result->last_log_index == 0;
}

static void take_over_in_term_3(void)
{
    receive_entries(2, 2, 1, 1, 0, 1);
    receive((struct raft_message){.type = RAFT_TIMEOUT_NOW, .timeout_now = {.term = 2, .last_log_index = 1, .last_log_term = 1}}, 2);
}

/* Its own write and that of the voter each take longer than any election timeout. */
static bool candidates_wait_for_slow_voters(void)
{
    begin(2, 3, 1, NULL, 0);
    m->disk.delay = 3 * ELECTION_MS * MS;
    take_over_in_term_3();
    run(2 * m->disk.delay);
    receive_vote(3, 3, false);
    return raft_state(m->raft) == RAFT_LEADER;
}

static bool new_leaders_wait_for_slow_voters(void)
{
    begin(1, 3, 1, NULL, 0);
    become_leader(2);
    run(3 * ELECTION_MS * MS);
    if (raft_state(m->raft) != RAFT_LEADER)
        return false;
    run(3 * ELECTION_MS * MS);
    return raft_state(m->raft) != RAFT_LEADER;
}

static bool a_lost_election_is_followed_by_a_pre_vote(void)
{
    const struct raft_request_vote *request;

    begin(2, 3, 1, NULL, 0);
    take_over_in_term_3();
    run(8 * ELECTION_MS * MS);
    request = &last_sent(RAFT_REQUEST_VOTE)->request_vote;
    return guard_term(m->guard) == 3 && request->pre_vote && !request->disrupt_leader;
}

/* A follower has committed entry 2 and begins a marker. Its entry 3 was never committed. After `us` the next
 * leader replaces that entry, or the whole log, and repeats this with each heartbeat. */
static bool replaced_after(uint64_t us, bool installs)
{
    struct disk_conf conf = {.n = 3, .servers = {{1, RAFT_VOTER}, {2, RAFT_VOTER}, {3, RAFT_VOTER}}};
    const struct disk *d = &m->disk;

    begin(2, 3, 1, (uint64_t[]){2, 2}, 2);
    m->guard->hooks.install = NULL;
    guard_marker_force(m->guard, 0);
    receive_entries(2, 2, 3, 2, 0, 2);
    run(us);
    for (unsigned i = 0; i < 10 && !m->guard->failed; i++) {
        struct raft_message message = {.type = RAFT_INSTALL_SNAPSHOT, .install_snapshot = {.term = 4, .last_index = 5, .last_term = 4, .conf_index = 1}};

        if (!installs || i == 0)
            receive_entries(3, 3, 2, 2, 3, 2);
        if (installs) {
            m->fsm.applied = 5;
            message.install_snapshot.data = (struct raft_buffer){raft_malloc(MARKER_SIZE), MARKER_SIZE};
            marker_encode(&(struct marker){5, 4, 0, 0}, message.install_snapshot.data.base);
            disk_conf_copy(&conf, &message.install_snapshot.conf);
            receive(message, 2);
        }
        run(20 * MS);
    }
    if (m->guard->failed)
        return false;
    if (installs)
        return d->snapshot.index == 5 && d->n == 0;
    return d->snapshot.index == 2 && d->n == 2 && d->log[1].index == 3 && d->log[1].term == 3 &&
           last_sent(RAFT_APPEND_ENTRIES_RESULT)->append_entries_result.last_log_index == 3;
}

/* Before the marker is written, while it is, and afterwards; each history in a process of its own. */
static bool markers_meet_truncations_and_installs(void)
{
    bool well = true;

    for (unsigned i = 0; i < 2 * 16; i++) {
        int status;
        pid_t pid = fork();

        if (pid == 0)
            _exit(!replaced_after(i / 2 * 5 * MS, i % 2));
        well = pid > 0 && waitpid(pid, &status, 0) == pid && status == 0 && well;
    }
    return well;
}

/* For three election timeouts nothing comes but the bytes of one message. */
static bool long_messages_are_heartbeats(void)
{
    begin(1, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 0, 1);
    for (unsigned i = 0; i < 30; i++) {
        n_sent = 0;
        guard_member_sends(m->guard, 2, true);
        if (n_sent != 1 || sent[0].append_entries_result.term != 2 || sent[0].append_entries_result.last_log_index != 0)
            return false;
        run(ELECTION_MS / 10 * MS);
    }
    for (unsigned i = 0; i < 30 && raft_state(m->raft) == RAFT_FOLLOWER; i++) { /* only the leader's entries count */
        guard_member_sends(m->guard, 2, false);
        guard_member_sends(m->guard, 3, true);
        run(ELECTION_MS / 10 * MS);
    }
    return raft_state(m->raft) == RAFT_CANDIDATE;
}

static bool long_messages_are_answers(void)
{
    begin(1, 3, 1, NULL, 0);
    become_leader(2);
    for (unsigned i = 0; i < 30; i++) {
        guard_member_sends(m->guard, 2, false);
        run(ELECTION_MS / 10 * MS);
    }
    return raft_state(m->raft) == RAFT_LEADER && guard_commit(m->guard) == 1;
}

/* Both followers have the barrier before the leader's own disk has. A crash now must not make it an old copy. */
static bool leaders_tell_only_of_commits_that_they_have_stored(void)
{
    begin(1, 3, 1, NULL, 0);
    world.knobs.disk_min = world.knobs.disk_max = 50 * MS;
    become_leader(2);
    receive_result(2, 0, 2);
    receive_result(3, 0, 2);
    run(11 * MS);
    if (guard_applied(m->guard) != 1 || last_sent(RAFT_APPEND_ENTRIES)->append_entries.leader_commit != 1)
        return false;
    run(50 * MS);
    return guard_applied(m->guard) == 2 && last_sent(RAFT_APPEND_ENTRIES)->append_entries.leader_commit == 2;
}

/* The leader repeats an early part of its log, with its newest commit index. */
static bool commit_indexes_never_go_back(void)
{
    begin(2, 3, 1, (uint64_t[]){2, 2}, 2);
    receive_entries(2, 2, 3, 2, 0, 3);
    receive_entries(2, 2, 1, 1, 2, 4);
    return guard_commit(m->guard) == 3;
}

/* Member 2 has not answered for a few ticks. It still gets a new entry at once. */
static bool quiet_followers_get_entries_at_once(void)
{
    begin(1, 3, 1, NULL, 0);
    become_leader(2);
    receive_result(2, 0, 2);
    run(35 * MS);
    n_sent = 0;
    entries_for_2(); /* so that no heartbeat is due */
    n_sent = 0;
    propose(8);
    return n_sent > 0 && entries_for_2()->n_entries == 1;
}

/* The answer to a pre-vote comes when the leader has been heard again. */
static bool late_pre_votes_begin_no_term(void)
{
    begin(2, 3, 1, NULL, 0);
    receive_entries(2, 2, 1, 1, 0, 1);
    m->raft->follower_state.current_leader.address = NULL; /* libraft reads one of its bytes as a candidate's flag */
    receive_vote(3, 3, true);
    return guard_term(m->guard) == 2;
}

/* The disk of member 2 has lost two entries that it had acknowledged. */
static bool lost_entries_are_sent_again(void)
{
    begin(1, 3, 1, (uint64_t[]){1, 1}, 2);
    become_leader(2);
    receive_result(2, 0, 4);
    n_sent = 0;
    receive_result(2, 4, 2);
    return entries_for_2()->prev_log_index == 2 && entries_for_2()->n_entries == 2;
}

/* A candidate asks twice. If that wrote the term again, a crash could erase the vote. */
static bool repeated_votes_write_nothing(void)
{
    begin(1, 3, 1, NULL, 0);
    if (!votes_for_three(2) || m->disk.vote != 3)
        return false;
    m->disk.fail_meta = true;
    return votes_for_three(2);
}

/* Its sender may lead term 3 by now. */
static bool messages_of_earlier_terms_are_not_acknowledged(void)
{
    const struct raft_append_entries_result *result;

    begin(3, 3, 1, (uint64_t[]){2}, 1);
    receive_entries(2, 2, 0, 0, 1, 1);
    result = &last_sent(RAFT_APPEND_ENTRIES_RESULT)->append_entries_result;
    return result->term == 3 && result->last_log_index == 0;
}

/* It does not know that it was promoted, and libraft starts its timer anew with each tick. */
static bool members_without_a_vote_forget_silent_leaders(void)
{
    begin(1, 2, 2, NULL, 0);
    receive_entries(2, 2, 1, 1, 0, 1);
    run(2 * ELECTION_MS * MS);
    receive_vote_request(3, 3, true);
    return last_sent(RAFT_REQUEST_VOTE_RESULT)->request_vote_result.vote_granted;
}

/* It knows that its whole log is committed, so libraft appends nothing. */
static bool new_leaders_commit_an_entry_of_their_term(void)
{
    begin(1, 3, 1, NULL, 0);
    become_leader(2);
    run(25 * MS);
    receive_result(2, 0, raft_last_index(m->raft));
    return guard_settled(m->guard);
}

static bool leaders_step_down_without_a_write(void)
{
    begin(1, 3, 1, NULL, 0);
    become_leader(2);
    receive_result(2, 0, 2);
    guard_step_down(m->guard);
    run(11 * MS);
    return raft_state(m->raft) == RAFT_FOLLOWER && m->disk.term == 2;
}

/* A crash has left the leader's marker at entry 3 beside a log that has another entry there. */
static bool markers_outrank_the_log_that_they_replace(void)
{
    m->disk.snapshot = (struct disk_snapshot){.index = 3, .term = 3, .conf_index = 1, .len = MARKER_SIZE,
                                              .conf = {.n = 2, .servers = {{1, RAFT_VOTER}, {2, RAFT_VOTER}}}};
    marker_encode(&(struct marker){3, 3, 0, 0}, m->disk.snapshot.data);
    m->fsm.applied = m->fsm.installed_at = 3;
    begin(3, 3, 1, (uint64_t[]){2, 2, 2}, 3);
    receive_entries(2, 3, 3, 3, 3, 4);
    run(100 * MS);
    return guard_commit(m->guard) == 4 && guard_term_of(m->guard, 4) == 3;
}

static const struct {
    const char *name;
    unsigned rule;
    bool (*fn)(void);
} cases[] = {
    {"old_entries_are_not_counted", 0, old_entries_are_not_counted},
    {"leftovers_are_not_acknowledged", 0, leftovers_are_not_acknowledged},
    {"leftovers_are_not_committed", 0, leftovers_are_not_committed},
    {"nobody_votes_twice", 0, nobody_votes_twice},
    {"late_writes_do_not_count", GUARD_LATE_WRITE, late_writes_do_not_count},
    {"snapshots_replace_what_differs", 0, snapshots_replace_what_differs},
    {"votes_do_not_ask_the_configuration", GUARD_VOTER, votes_do_not_ask_the_configuration},
    {"refused_pre_votes_tell_the_term", GUARD_PRE_VOTE, refused_pre_votes_tell_the_term},
    {"silent_leaders_are_forgotten", GUARD_LEADER, silent_leaders_are_forgotten},
    {"leaders_that_are_gone_are_followed_at_once", GUARD_LEADER, leaders_that_are_gone_are_followed_at_once},
    {"who_has_promised_neither_votes_nor_stands", GUARD_PROMISE, who_has_promised_neither_votes_nor_stands},
    {"who_is_asked_to_stand_waits_for_the_end_of_its_promise", 0, who_is_asked_to_stand_waits_for_the_end_of_its_promise},
    {"who_has_promised_stands_as_soon_as_it_may", 0, who_has_promised_stands_as_soon_as_it_may},
    {"starts_count_as_promises", GUARD_PROMISE, starts_count_as_promises},
    {"candidates_promise_nothing", 0, candidates_promise_nothing},
    {"writers_are_no_candidates", 0, writers_are_no_candidates},
    {"writers_that_are_asked_to_stand_do_so_afterwards", 0, writers_that_are_asked_to_stand_do_so_afterwards},
    {"absent_members_are_asked_first", 0, absent_members_are_asked_first},
    {"commits_are_told_at_once", GUARD_NUDGE, commits_are_told_at_once},
    {"commits_told_during_a_write_count", 0, commits_told_during_a_write_count},
    {"offers_end_with_their_term", GUARD_OFFER_TERM, offers_end_with_their_term},
    {"offers_commit_no_leftovers", GUARD_OFFER_ENTRY, offers_commit_no_leftovers},
    {"offers_wait_for_our_disk", GUARD_OFFER_STORED, offers_wait_for_our_disk},
    {"withdrawn_offers_commit_nothing", GUARD_OFFER_DROP, withdrawn_offers_commit_nothing},
    {"messages_are_bounded", GUARD_MESSAGE, messages_are_bounded},
    {"proposals_in_a_row_leave_no_gap", 0, proposals_in_a_row_leave_no_gap},
    {"unanswered_bytes_are_bounded", 0, unanswered_bytes_are_bounded},
    {"a_full_queue_leaves_no_gap", 0, a_full_queue_leaves_no_gap},
    {"a_member_that_fetches_gets_one_marker", 0, a_member_that_fetches_gets_one_marker},
    {"a_member_that_fetches_gets_no_entries", 0, a_member_that_fetches_gets_no_entries},
    {"entries_follow_an_earlier_marker", 0, entries_follow_an_earlier_marker},
    {"markers_keep_the_last_entry_of_a_follower", 0, markers_keep_the_last_entry_of_a_follower},
    {"only_a_new_term_outdates_a_fetch", 0, only_a_new_term_outdates_a_fetch},
    {"a_new_copy_gets_the_first_marker", 0, a_new_copy_gets_the_first_marker},
    {"an_old_copy_gets_the_first_marker", 0, an_old_copy_gets_the_first_marker},
    {"entries_below_the_marker_are_known", GUARD_TRIM, entries_below_the_marker_are_known},
    {"who_is_full_takes_no_entries", GUARD_FULL, who_is_full_takes_no_entries},
    {"who_is_full_asks_for_nothing", GUARD_BACKPRESSURE, who_is_full_asks_for_nothing},
    {"candidates_wait_for_slow_voters", GUARD_SLOW_VOTE, candidates_wait_for_slow_voters},
    {"new_leaders_wait_for_slow_voters", GUARD_SLOW_VOTE, new_leaders_wait_for_slow_voters},
    {"a_lost_election_is_followed_by_a_pre_vote", GUARD_RETRY, a_lost_election_is_followed_by_a_pre_vote},
    {"markers_meet_truncations_and_installs", 0, markers_meet_truncations_and_installs},
    {"long_messages_are_heartbeats", 0, long_messages_are_heartbeats},
    {"long_messages_are_answers", 0, long_messages_are_answers},
    {"leaders_tell_only_of_commits_that_they_have_stored", GUARD_STORED, leaders_tell_only_of_commits_that_they_have_stored},
    {"commit_indexes_never_go_back", GUARD_COMMIT_CAP, commit_indexes_never_go_back},
    {"quiet_followers_get_entries_at_once", GUARD_CONTACT, quiet_followers_get_entries_at_once},
    {"late_pre_votes_begin_no_term", GUARD_LATE_VOTE, late_pre_votes_begin_no_term},
    {"lost_entries_are_sent_again", GUARD_RESEND, lost_entries_are_sent_again},
    {"repeated_votes_write_nothing", 0, repeated_votes_write_nothing},
    {"messages_of_earlier_terms_are_not_acknowledged", 0, messages_of_earlier_terms_are_not_acknowledged},
    {"members_without_a_vote_forget_silent_leaders", GUARD_LEADER, members_without_a_vote_forget_silent_leaders},
    {"new_leaders_commit_an_entry_of_their_term", GUARD_BARRIER, new_leaders_commit_an_entry_of_their_term},
    {"leaders_step_down_without_a_write", 0, leaders_step_down_without_a_write},
    {"markers_outrank_the_log_that_they_replace", 0, markers_outrank_the_log_that_they_replace},
    {"newcomers_are_heard_after_many_others", 0, newcomers_are_heard_after_many_others}, /* 0: no rule, just so */
};

/* 1: all is well; 0: it is not; anything else: the history did not come so far. In a process of its own. */
static int outcome(unsigned i, unsigned off)
{
    int status;
    pid_t pid;

    fflush(stdout);
    pid = fork();
    if (pid == 0) {
        world.opt = (struct options){.seed = 1, .off = off};
        _exit(cases[i].fn() ? 10 : 11);
    }
    if (pid < 0 || waitpid(pid, &status, 0) != pid)
        return -1;
    return WIFEXITED(status) && WEXITSTATUS(status) == 10 ? 1 : WIFEXITED(status) && WEXITSTATUS(status) == 11 ? 0 : -1;
}

int main(void)
{
    int bad = 0;

    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        int with = outcome(i, 0), without = cases[i].rule ? outcome(i, cases[i].rule) : 0;

        printf("%s %s: with the rule %d, without %d (wanted: 1, 0)\n", with == 1 && without == 0 ? "ok    " : "not ok", cases[i].name, with, without);
        bad += with != 1 || without != 0;
    }
    return bad ? 1 : 0;
}
