/* Whose commands the leader puts into which entry. intake.c, inbox.c and propose.c are the real
 * ones; the entry is noted instead of being given to libraft. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "tests/unit/replica/member_fixture.h"

enum { TERM = 7, LEADER = 1, MEMBERS = 3, READER = 10, IDS = 40 };

static struct replica *r;
static struct buf entry, restarts;
static int apply_result;
static uint64_t sent[IDS];

/* ---- The rest of a member -------------------------------------------------------------------- */

/* Each command has a comm like "sender 12.", which is found in the entry's bytes. */
int note_entry(struct guard *g, unsigned short type, struct raft_buffer payload,
               struct guard_request *req) __asm__("__wrap_guard_propose");
int note_entry(struct guard *g, unsigned short type, struct raft_buffer payload,
               struct guard_request *req)
{
    const char *p = payload.base, *end = p + payload.len;

    (void)g, (void)type, (void)req;
    if (apply_result)
        return apply_result;
    while ((p = memmem(p, (size_t)(end - p), "sender ", 7)) != NULL) {
        p += 7;
        buf_printf(&entry, "%s%ld", entry.len ? " " : "", strtol(p, NULL, 10));
    }
    free(payload.base);
    return 0;
}

int state_of(struct raft *raft) __asm__("__wrap_raft_state");
int state_of(struct raft *raft)
{
    (void)raft;
    return RAFT_LEADER;
}

int allow(struct replica *of, struct buf *out) __asm__("__wrap_room_allow");
int allow(struct replica *of, struct buf *out)
{
    (void)of, (void)out;
    return 0;
}

bool has_room(struct replica *of, bool internal, size_t len) __asm__("__wrap_room_admits");
bool has_room(struct replica *of, bool internal, size_t len)
{
    (void)of, (void)internal, (void)len;
    return true;
}

bool is_full(struct replica *of) __asm__("__wrap_applier_full");
bool is_full(struct replica *of)
{
    (void)of;
    return false;
}

void aim(struct replica *of) __asm__("__wrap_forward_aim");
void aim(struct replica *of)
{
    of->submit.leader = LEADER;
}

static int note_restart(struct replica *from, uint32_t to, const Qfs__PeerMessage *m,
                        const void *payload, size_t len)
{
    (void)from, (void)payload, (void)len;
    assert_int_equal(m->kind_case, QFS__PEER_MESSAGE__KIND_FORWARD_RESTART);
    return buf_printf(&restarts, "%s%u", restarts.len ? " " : "", to);
}

/* ---- Helpers --------------------------------------------------------------------------------- */

static int setup(void **state)
{
    static const struct upstream up = {.send = note_restart};
    static struct raft_server servers[MEMBERS] = {{.id = 1}, {.id = 2}, {.id = 3}};

    (void)state;
    r = calloc(1, sizeof *r);
    r->up = &up;
    r->id.member_id = LEADER;
    r->raft.current_term = TERM;
    r->raft.configuration = (struct raft_configuration){servers, MEMBERS};
    r->guard.raft = &r->raft;
    pthread_mutex_init(&r->lock, NULL);
    submit_init(r);
    steady_init(&r->steady, clock_realtime_ns());
    r->in_flight.n = IN_FLIGHT_MAX; /* nothing is proposed until next_entry */
    inbox_reset(&r->inboxes, TERM);
    memset(sent, 0, sizeof sent);
    apply_result = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    inbox_reset(&r->inboxes, 0);
    submit_fini(r);
    free(r);
    buf_fini(&entry);
    buf_fini(&restarts);
    return 0;
}

static void send_commands(uint32_t from, int n, enum store_op_kind kind, size_t size)
{
    void *zeros = calloc(size + 1, 1);
    const struct store_op op = {.kind = kind, .bytes = {zeros, size}};
    char comm[16];
    const struct store_command cmd = {.member = from, .comm = comm, .ops = &op, .n_ops = 1};
    Qfs__Forward f = QFS__FORWARD__INIT;
    struct buf payload = {0};
    uint32_t len;

    snprintf(comm, sizeof comm, "sender %u.", from);
    assert_int_equal(store_command_encode(&cmd, &payload), 0);
    len = (uint32_t)payload.len;
    f.term = TERM;
    f.stream = f.n_len = 1;
    f.len = &len;
    for (int i = 0; i < n; i++) {
        f.first = sent[from]++;
        intake_message(r, from, MESSAGE(FORWARD, forward, &f), payload.data, payload.len);
    }
    buf_fini(&payload);
    free(zeros);
}

static const char *next_entry(void)
{
    buf_clear(&entry);
    r->in_flight = (struct in_flight){0};
    propose_pump(r);
    r->in_flight.n = IN_FLIGHT_MAX;
    return buf_cstr(&entry);
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void all_readers_count_as_one_member(void **state)
{
    (void)state;
    for (uint32_t id = READER; id < READER + 3; id++)
        send_commands(id, 2, STORE_OP_COMMIT, 1);
    send_commands(2, 3, STORE_OP_COMMIT, 1);
    send_commands(3, 1, STORE_OP_COMMIT, 1);
    assert_string_equal(next_entry(), "10 2 3 11 2 12 2 10 11 12");
    assert_string_equal(next_entry(), "");
}

static void sessions_of_readers_leave_each_second_entry_to_members(void **state)
{
    (void)state;
    for (uint32_t id = READER; id < READER + 3; id++)
        send_commands(id, 1, STORE_OP_SESSION, 0);
    send_commands(2, 3, STORE_OP_COMMIT, 1);
    assert_string_equal(next_entry(), "10");
    assert_string_equal(next_entry(), "2 2 2");
    send_commands(2, 2, STORE_OP_COMMIT, 1);
    assert_string_equal(next_entry(), "11");
    assert_string_equal(next_entry(), "2 2");
    assert_string_equal(next_entry(), "12");
}

static void large_commands_take_turns(void **state)
{
    static const char *const order[] = {"10", "2", "3", "11", "2", "3", "10", "11", ""};

    (void)state;
    for (uint32_t i = 0; i < 2; i++) {
        send_commands(READER + i, 2, STORE_OP_COMMIT, MEMBER_BATCH_BYTES);
        send_commands(2 + i, 2, STORE_OP_COMMIT, MEMBER_BATCH_BYTES);
    }
    for (size_t i = 0; i < sizeof order / sizeof *order; i++)
        assert_string_equal(next_entry(), order[i]);
}

/* From here on, commands are proposed as they come, and stay in flight until commit_oldest. */
static void let_entries_overlap(void)
{
    r->in_flight = (struct in_flight){0};
    r->heartbeat_ns = INT64_MAX;
}

static void commit_oldest(void)
{
    in_flight_remove(&r->in_flight, &r->in_flight.ring[r->in_flight.first].request);
    propose_pump(r);
}

static void only_a_few_entries_are_in_flight(void **state)
{
    (void)state;
    let_entries_overlap();
    send_commands(2, IN_FLIGHT_MAX + 2, STORE_OP_COMMIT, 1);
    assert_string_equal(buf_cstr(&entry), "2 2 2 2");
    commit_oldest();
    assert_string_equal(buf_cstr(&entry), "2 2 2 2 2 2");
}

static void entries_in_flight_share_the_budget_of_one(void **state)
{
    (void)state;
    let_entries_overlap();
    send_commands(2, 3, STORE_OP_COMMIT, MEMBER_BATCH_BYTES / 3);
    assert_string_equal(buf_cstr(&entry), "2 2");
    commit_oldest();
    assert_string_equal(buf_cstr(&entry), "2 2 2");
}

static void large_commands_are_in_flight_alone_and_do_not_starve(void **state)
{
    static const char *const proposed[] = {"2", "2 10", "2 10 3", "2 10 3 3"};

    (void)state;
    let_entries_overlap();
    send_commands(2, 1, STORE_OP_COMMIT, 1);
    send_commands(READER, 1, STORE_OP_COMMIT, MEMBER_BATCH_BYTES);
    send_commands(3, 1, STORE_OP_COMMIT, 1);
    send_commands(3, 1, STORE_OP_COMMIT, MEMBER_BATCH_BYTES);
    for (size_t i = 0; i < sizeof proposed / sizeof *proposed; i++) {
        assert_string_equal(buf_cstr(&entry), proposed[i]);
        commit_oldest();
    }
}

static void a_further_entry_needs_enough_commands(void **state)
{
    (void)state;
    let_entries_overlap();
    r->in_flight.min_commands = 3;
    send_commands(2, 2, STORE_OP_COMMIT, 1);
    send_commands(3, 1, STORE_OP_COMMIT, 1);
    assert_int_equal(r->in_flight.n, 1);
    send_commands(READER, 1, STORE_OP_COMMIT, 1);
    assert_int_equal(r->in_flight.n, 2);
}

static void nothing_follows_an_entry_that_is_overdue(void **state)
{
    (void)state;
    let_entries_overlap();
    r->heartbeat_ns = 0;
    send_commands(2, 2, STORE_OP_COMMIT, 1);
    assert_string_equal(buf_cstr(&entry), "2");
}

static void only_those_who_lose_commands_send_again(void **state)
{
    (void)state;
    send_commands(READER, 1, STORE_OP_COMMIT, 1);
    assert_string_equal(next_entry(), "10");
    send_commands(2, 2, STORE_OP_COMMIT, 1);
    send_commands(READER + 1, 1, STORE_OP_COMMIT, 1);
    send_commands(READER + 2, 1, STORE_OP_SESSION, 0);
    apply_result = RAFT_NOTLEADER;
    next_entry();
    assert_string_equal(buf_cstr(&restarts), "12 2 11");
    apply_result = 0;
    send_commands(2, 1, STORE_OP_COMMIT, 1); /* it must not overtake what was lost */
    send_commands(READER, 1, STORE_OP_COMMIT, 1);
    assert_string_equal(next_entry(), "10");
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(all_readers_count_as_one_member),
        TEST(sessions_of_readers_leave_each_second_entry_to_members),
        TEST(large_commands_take_turns),
        TEST(only_a_few_entries_are_in_flight),
        TEST(entries_in_flight_share_the_budget_of_one),
        TEST(large_commands_are_in_flight_alone_and_do_not_starve),
        TEST(a_further_entry_needs_enough_commands),
        TEST(nothing_follows_an_entry_that_is_overdue),
        TEST(only_those_who_lose_commands_send_again),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests_name("turns", tests, NULL, NULL);
}
