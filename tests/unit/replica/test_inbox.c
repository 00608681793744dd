/* What a leader takes of the streams that other members send: each command once, in order, nothing left out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "replica/quorum/inbox.h"
#include "store/base/buf.h"
#include "store/store.h"

enum { TERM = 7, MEMBER = 2, READER = 100 /* and all higher ids */ };

/* ---- Fixture ------------------------------------------------------------------------------------------------------------- */

static struct inboxes in;
static Qfs__Forward timing; /* what `frame` says of its time */

static int setup(void **state)
{
    (void)state;
    inbox_reset(&in, TERM);
    timing = (Qfs__Forward)QFS__FORWARD__INIT;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    inbox_reset(&in, 0);
    return 0;
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------- */

static size_t encode(struct buf *out, uint32_t member, uint64_t seq, enum store_op_kind kind, size_t size)
{
    char *text = calloc(size + 1, 1);
    struct store_edit edit = {.kind = STORE_EDIT_APPEND, .bytes = {text, size}};
    struct store_op op = {.kind = kind, .parent = 1, .name = {"f", 1}, .edits = &edit, .n_edits = size > 0};
    struct store_command cmd = {.session = 5, .seq = seq, .member = member, .comm = "test", .ops = &op, .n_ops = 1};
    size_t before = out->len;

    assert_int_equal(store_command_encode(&cmd, out), 0);
    free(text);
    return out->len - before;
}

/* A frame of the commands seq, seq + 1, ... at position `first`. */
static enum inbox_verdict frame(uint64_t term, uint64_t stream, uint64_t first, uint64_t seq, unsigned n)
{
    Qfs__Forward f = timing;
    struct buf payload = {0};
    uint32_t len[16];
    enum inbox_verdict verdict;

    for (unsigned i = 0; i < n; i++)
        len[i] = (uint32_t)encode(&payload, MEMBER, seq + i, STORE_OP_COMMIT, 3);
    f.term = term;
    f.stream = stream;
    f.first = first;
    f.n_len = n;
    f.len = len;
    verdict = inbox_take(&in, MEMBER, false, &f, payload.data, payload.len);
    buf_fini(&payload);
    return verdict;
}

static enum inbox_verdict single(uint32_t from, uint32_t says, enum store_op_kind kind, size_t size, uint64_t first)
{
    Qfs__Forward f = QFS__FORWARD__INIT;
    struct buf payload = {0};
    uint32_t len = (uint32_t)encode(&payload, says, 1, kind, size);
    enum inbox_verdict verdict;

    f.term = TERM;
    f.stream = 1;
    f.first = first;
    f.n_len = 1;
    f.len = &len;
    verdict = inbox_take(&in, from, from >= READER, &f, payload.data, payload.len);
    buf_fini(&payload);
    return verdict;
}

/* What the leader would propose, in order: "4 5 6". Takes it all. */
static void assert_holds(const char *seqs)
{
    struct buf text = {0};
    struct inbox_command *c;

    while (in.members.first && (c = inbox_pop(&in, in.members.first)) != NULL) {
        buf_printf(&text, "%s%d", text.len ? " " : "", (int)c->seq);
        free(c);
    }
    assert_string_equal(buf_cstr(&text), seqs);
    assert_true(in.members.bytes == 0 && in.members.n == 0);
    buf_fini(&text);
}

/* ---- Success ------------------------------------------------------------------------------------------------------------- */

static void frames_that_continue_the_stream_are_taken(void **state)
{
    (void)state;
    assert_int_equal(frame(TERM, 1, 0, 4, 2), INBOX_TAKEN);
    assert_int_equal(frame(TERM, 1, 2, 6, 1), INBOX_TAKEN);
    assert_holds("4 5 6");
    assert_int_equal(frame(TERM, 1, 3, 7, 1), INBOX_TAKEN);
    assert_holds("7");
}

static void a_repeated_frame_is_taken_once(void **state)
{
    (void)state;
    assert_int_equal(frame(TERM, 1, 0, 4, 2), INBOX_TAKEN);
    assert_int_equal(frame(TERM, 1, 0, 4, 2), INBOX_OLD);
    assert_int_equal(frame(TERM, 1, 1, 5, 2), INBOX_TAKEN); /* the first of these is here already */
    assert_int_equal(frame(TERM, 1, 0, 4, 1), INBOX_OLD);
    assert_holds("4 5 6");
    assert_int_equal(frame(TERM, 1, 2, 6, 1), INBOX_OLD);
    assert_holds("");
}

static void a_frame_that_comes_too_early_ends_the_stream(void **state)
{
    (void)state;
    assert_int_equal(frame(TERM, 1, 0, 4, 1), INBOX_TAKEN);
    assert_int_equal(frame(TERM, 1, 2, 6, 1), INBOX_RESTART);
    assert_int_equal(frame(TERM, 1, 1, 5, 1), INBOX_RESTART); /* the rest must not come before what is sent again */
    assert_holds("");
    assert_int_equal(frame(TERM, 2, 0, 4, 3), INBOX_TAKEN);
    assert_holds("4 5 6");
}

static void a_new_stream_replaces_what_waits_of_the_old_one(void **state)
{
    (void)state;
    assert_int_equal(frame(TERM, 1, 0, 4, 3), INBOX_TAKEN);
    assert_int_equal(frame(TERM, 2, 0, 5, 1), INBOX_TAKEN); /* 4 was answered with a timeout meanwhile */
    assert_int_equal(frame(TERM, 1, 3, 7, 1), INBOX_OLD);
    assert_int_equal(frame(TERM, 2, 1, 6, 2), INBOX_TAKEN);
    assert_holds("5 6 7");
}

static void a_new_stream_must_come_from_its_beginning(void **state)
{
    (void)state;
    assert_int_equal(frame(TERM, 3, 1, 5, 1), INBOX_RESTART);
    assert_int_equal(frame(TERM, 3, 0, 4, 1), INBOX_RESTART);
    assert_int_equal(frame(TERM, 4, 0, 4, 1), INBOX_TAKEN);
    assert_holds("4");
}

static void only_frames_of_our_term_are_taken(void **state)
{
    (void)state;
    assert_int_equal(frame(TERM - 1, 9, 0, 4, 1), INBOX_OLD);
    assert_int_equal(frame(TERM + 1, 9, 0, 4, 1), INBOX_RESTART);
    assert_int_equal(frame(TERM, 1, 0, 4, 1), INBOX_TAKEN);
    inbox_reset(&in, TERM + 2);
    assert_int_equal(frame(TERM, 1, 1, 5, 1), INBOX_OLD);
    assert_holds("");
}

/* Senders come and go while one leads: it takes what the newest one sends, however many there were before. */
static void the_place_of_a_silent_sender_goes_to_a_new_one(void **state)
{
    uint64_t sent = 0;

    (void)state;
    for (uint32_t m = READER; m < READER + INBOXES_MAX + 10; m++) {
        assert_int_equal(single(m, m, STORE_OP_COMMIT, 1, 0), INBOX_TAKEN);
        free(inbox_pop(&in, in.readers.first));
        if (m % 1000 != READER)
            continue;
        assert_int_equal(frame(TERM, 1, sent++, 4, 1), INBOX_TAKEN); /* one that goes on keeps its place */
        assert_holds("4");
    }
    assert_int_equal(HASH_COUNT(in.all), INBOXES_MAX);
    assert_int_equal(frame(TERM, 1, sent, 4, 1), INBOX_TAKEN);
    assert_int_equal(single(READER + 11, READER + 11, STORE_OP_COMMIT, 1, 1), INBOX_TAKEN);
    assert_int_equal(single(READER + 10, READER + 10, STORE_OP_COMMIT, 1, 1), INBOX_RESTART); /* it had lost its place */
}

static void only_senders_with_commands_take_turns(void **state)
{
    static const uint32_t commands[] = {3, 1, 2}, order[] = {0, 1, 2, 0, 2, 0};

    (void)state;
    for (uint32_t m = 0; m < 3; m++)
        for (uint32_t i = 0; i < commands[m]; i++)
            assert_int_equal(single(READER + m, READER + m, STORE_OP_COMMIT, 1, i), INBOX_TAKEN);
    assert_int_equal(in.readers.n, 3);
    assert_null(in.members.first);
    for (size_t i = 0; i < sizeof order / sizeof *order; i++) {
        assert_int_equal(in.readers.first->member, READER + order[i]);
        free(inbox_pop(&in, in.readers.first));
    }
    assert_true(!in.readers.first && in.readers.n == 0 && in.readers.bytes == 0);
}

/* A new member may send before raft's configuration has it. */
static void a_sender_may_turn_out_to_be_a_member(void **state)
{
    Qfs__Forward f = QFS__FORWARD__INIT;
    struct buf payload = {0};
    uint32_t len = (uint32_t)encode(&payload, MEMBER, 1, STORE_OP_COMMIT, 1);

    (void)state;
    f.term = TERM;
    f.stream = f.n_len = 1;
    f.len = &len;
    assert_int_equal(inbox_take(&in, MEMBER, true, &f, payload.data, payload.len), INBOX_TAKEN);
    assert_int_equal(frame(TERM, 1, 1, 2, 1), INBOX_TAKEN);
    free(inbox_pop(&in, in.readers.first));
    free(inbox_pop(&in, in.readers.first));
    assert_int_equal(in.readers.bytes, 0);
    assert_int_equal(frame(TERM, 1, 2, 3, 1), INBOX_TAKEN);
    assert_holds("3");
    buf_fini(&payload);
}

static void sessions_stand_alone_and_own_needs_are_known(void **state)
{
    struct inbox_command *c;

    (void)state;
    assert_int_equal(single(MEMBER, MEMBER, STORE_OP_SESSION, 0, 0), INBOX_TAKEN);
    assert_int_equal(single(MEMBER, MEMBER, STORE_OP_RESERVE, 0, 1), INBOX_TAKEN);
    assert_int_equal(single(MEMBER, MEMBER, STORE_OP_COMMIT, 1, 2), INBOX_TAKEN);
    for (int i = 0; i < 3; i++) {
        c = inbox_pop(&in, in.members.first);
        assert_int_equal(c->alone, i == 0);
        assert_int_equal(c->internal, i < 2);
        free(c);
    }
}

/* ---- Failure ------------------------------------------------------------------------------------------------------------- */

static void too_much_ends_the_stream_and_is_dropped(void **state)
{
    enum inbox_verdict verdict = INBOX_TAKEN;
    uint64_t n = 0;

    (void)state;
    while (verdict == INBOX_TAKEN && n < 100)
        verdict = single(MEMBER, MEMBER, STORE_OP_COMMIT, 1 << 20, n++);
    assert_int_equal(verdict, INBOX_RESTART);
    assert_true(n > 20);
    assert_int_equal(inbox_find(&in, MEMBER)->bytes, 0);
    verdict = INBOX_TAKEN;
    for (n = 0; verdict == INBOX_TAKEN && n < 20000; n += 16)
        verdict = frame(TERM, 2, n, n + 1, 16);
    assert_int_equal(verdict, INBOX_RESTART);
    assert_true(n > 4096);
}

static void what_no_member_would_send_is_refused(void **state)
{
    Qfs__Forward f = QFS__FORWARD__INIT;
    uint32_t len[2] = {4, 4};

    (void)state;
    assert_int_equal(single(MEMBER, 3, STORE_OP_COMMIT, 1, 0), INBOX_MALFORMED); /* somebody else's */
    f.term = TERM;
    f.stream = 2;
    assert_int_equal(inbox_take(&in, MEMBER, false, &f, (const uint8_t *)"", 0), INBOX_MALFORMED);
    f.n_len = 2;
    f.len = len;
    assert_int_equal(inbox_take(&in, MEMBER, false, &f, (const uint8_t *)"1234567", 7), INBOX_MALFORMED);
    assert_int_equal(inbox_take(&in, MEMBER, false, &f, (const uint8_t *)"123456789", 9), INBOX_MALFORMED);
    assert_int_equal(inbox_take(&in, MEMBER, false, &f, (const uint8_t *)"\xff\xff\xff\xff\xff\xff\xff\xff", 8), INBOX_MALFORMED);
    f.first = UINT64_MAX;
    assert_int_equal(inbox_take(&in, MEMBER, false, &f, (const uint8_t *)"12345678", 8), INBOX_MALFORMED);
    assert_holds("");
}

static void readers_beyond_the_limit_are_not_served(void **state)
{
    (void)state;
    for (uint32_t m = READER; m < READER + INBOXES_MAX; m++)
        assert_int_equal(single(m, m, STORE_OP_COMMIT, 1, 0), INBOX_TAKEN);
    assert_int_equal(single(READER + INBOXES_MAX, READER + INBOXES_MAX, STORE_OP_COMMIT, 1, 0), INBOX_RESTART);
    assert_int_equal(single(MEMBER, MEMBER, STORE_OP_COMMIT, 1, 0), INBOX_TAKEN);
}

/* Readers from `first` on send one command each. Returns the first that is told to restart. */
static uint32_t fill(uint32_t first, size_t size)
{
    uint32_t m = first;

    while (in.readers.bytes <= INBOX_READERS_BYTES && single(m, m, STORE_OP_COMMIT, size, 0) == INBOX_TAKEN)
        m++;
    assert_true(in.readers.bytes <= INBOX_READERS_BYTES);
    return m;
}

static void large_commands_of_readers_leave_room_for_others(void **state)
{
    const uint32_t m = fill(fill(READER, 4 << 20) + 1, 64 << 10);

    (void)state;
    assert_true(m > READER + 20);
    assert_int_equal(single(m + 1, m + 1, STORE_OP_COMMIT, 8 << 10, 0), INBOX_TAKEN);
    assert_int_equal(single(MEMBER, MEMBER, STORE_OP_COMMIT, 4 << 20, 0), INBOX_TAKEN);
    assert_int_equal(single(m + 2, m + 2, STORE_OP_COMMIT, 1 << 20, 0), INBOX_RESTART);
    free(inbox_pop(&in, in.readers.first));
    assert_int_equal(single(m + 3, m + 3, STORE_OP_COMMIT, 1 << 20, 0), INBOX_TAKEN);
}

static void small_commands_of_readers_have_a_limit_too(void **state)
{
    (void)state;
    fill(fill(READER, 4 << 20) + 1, 15 << 10);
    assert_true(in.readers.bytes > INBOX_READERS_BYTES - (16 << 10));
    assert_int_equal(single(MEMBER, MEMBER, STORE_OP_COMMIT, 4 << 20, 0), INBOX_TAKEN);
}

static enum inbox_verdict frame_after(int64_t transit_ms, bool refuse_if_late, uint64_t stream, uint64_t first)
{
    in.wall_ms = 1000000;
    timing.sent_ms = in.wall_ms - transit_ms;
    timing.refuse_if_late = refuse_if_late;
    return frame(TERM, stream, first, first + 1, 1);
}

static void a_delayed_commit_is_asked_for_again_whatever_the_clocks_say(void **state)
{
    (void)state;
    timing.is_requested = true;
    for (int64_t skew_ms = -60000; skew_ms <= 60000; skew_ms += 60000) {
        inbox_reset(&in, TERM);
        assert_int_equal(frame_after(skew_ms, true, 1, 0), skew_ms > 0 ? INBOX_RESTART : INBOX_TAKEN);
        assert_int_equal(frame_after(skew_ms, false, 2, 0), INBOX_TAKEN);
        assert_int_equal(frame_after(skew_ms + INBOX_LATE_MS, true, 2, 1), INBOX_TAKEN);
        assert_int_equal(frame_after(skew_ms + 2000, false, 2, 2), INBOX_TAKEN);
        assert_int_equal(frame_after(skew_ms + 2000, true, 2, 3), INBOX_RESTART);
        assert_int_equal(frame_after(skew_ms + 2000, true, 2, 4), INBOX_RESTART);
        assert_int_equal(frame_after(skew_ms, true, 3, 0), INBOX_TAKEN);
    }
}

static void so_is_one_that_was_repeated_during_the_same_cut(void **state)
{
    (void)state;
    assert_int_equal(frame_after(3000, true, 1, 0), INBOX_RESTART);
    assert_int_equal(frame_after(2000, false, 2, 0), INBOX_TAKEN);
    assert_int_equal(frame_after(1000, true, 3, 0), INBOX_RESTART);
    timing.is_requested = true;
    assert_int_equal(frame_after(1000, true, 4, 0), INBOX_TAKEN);
}

static void a_commit_that_has_queued_behind_others_is_taken(void **state)
{
    enum { FRAMES = 10, STEP_MS = INBOX_LATE_MS - 100 };

    (void)state;
    for (int64_t i = 0; i < FRAMES; i++) {
        in.now_ns += STEP_MS * INT64_C(1000000);
        assert_int_equal(frame_after(i * STEP_MS, true, 1, (uint64_t)i), INBOX_TAKEN);
    }
    in.now_ns += INT64_C(2000000000); /* a cut */
    assert_int_equal(frame_after(2000, false, 1, FRAMES), INBOX_TAKEN);
    assert_int_equal(frame_after(2000, true, 1, FRAMES + 1), INBOX_RESTART);
}

/* A commit of 100 KB. Its notice has taken `notice_ms`; -1: there was none. */
static enum inbox_verdict large_frame_after(int64_t notice_ms, int64_t transit_ms, uint32_t from, uint64_t stream)
{
    Qfs__ForwardNotice notice = QFS__FORWARD_NOTICE__INIT;
    Qfs__Forward f = QFS__FORWARD__INIT;
    struct buf payload = {0};
    uint32_t len = (uint32_t)encode(&payload, from, stream, STORE_OP_COMMIT, 100000);
    enum inbox_verdict verdict;

    in.now_ns += INT64_C(60000000000); /* it has not queued behind the last one */
    notice.term = f.term = TERM;
    notice.sent_ms = f.sent_ms = 1000000;
    in.wall_ms = notice.sent_ms + notice_ms;
    if (notice_ms >= 0)
        inbox_take_notice(&in, from, from >= READER, &notice);
    f.stream = stream;
    f.n_len = 1;
    f.len = &len;
    f.refuse_if_late = true;
    in.wall_ms = f.sent_ms + transit_ms;
    verdict = inbox_take(&in, from, from >= READER, &f, payload.data, payload.len);
    buf_fini(&payload);
    return verdict;
}

static void a_large_commit_may_be_slow_only_if_its_notice_was_in_time(void **state)
{
    static const uint32_t senders[] = {MEMBER, READER};

    (void)state;
    for (size_t i = 0; i < sizeof senders / sizeof *senders; i++) {
        assert_int_equal(large_frame_after(10, 5000, senders[i], 1), INBOX_TAKEN);
        assert_int_equal(large_frame_after(-1, 5000, senders[i], 2), INBOX_RESTART);
        assert_int_equal(large_frame_after(2000, 2100, senders[i], 3), INBOX_RESTART);
        assert_int_equal(large_frame_after(10, 20000, senders[i], 4), INBOX_RESTART);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(frames_that_continue_the_stream_are_taken),
        TEST(a_repeated_frame_is_taken_once),
        TEST(a_delayed_commit_is_asked_for_again_whatever_the_clocks_say),
        TEST(so_is_one_that_was_repeated_during_the_same_cut),
        TEST(a_commit_that_has_queued_behind_others_is_taken),
        TEST(a_large_commit_may_be_slow_only_if_its_notice_was_in_time),
        TEST(a_frame_that_comes_too_early_ends_the_stream),
        TEST(a_new_stream_replaces_what_waits_of_the_old_one),
        TEST(a_new_stream_must_come_from_its_beginning),
        TEST(only_frames_of_our_term_are_taken),
        TEST(the_place_of_a_silent_sender_goes_to_a_new_one),
        TEST(only_senders_with_commands_take_turns),
        TEST(a_sender_may_turn_out_to_be_a_member),
        TEST(sessions_stand_alone_and_own_needs_are_known),
        TEST(too_much_ends_the_stream_and_is_dropped),
        TEST(what_no_member_would_send_is_refused),
        TEST(readers_beyond_the_limit_are_not_served),
        TEST(large_commands_of_readers_leave_room_for_others),
        TEST(small_commands_of_readers_have_a_limit_too),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests_name("inbox", tests, NULL, NULL);
}
