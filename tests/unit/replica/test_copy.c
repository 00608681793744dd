/* Who gets which copy of the database. copy.c runs on a loop of the test's. A file of numbered
 * bytes stands in for the database, and what would be sent is noted. */
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "tests/unit/replica/member_fixture.h"

enum { MEMBERS = 4, GUEST = 9, READER = 10, IDS = 400, BYTES = COPY_PIECE_BYTES + 1000 };
#define MS INT64_C(1000000)

static struct replica *r;
static _Atomic uint64_t applied; /* of the next copy */
static _Atomic int exports, export_err;
static uv_sem_t exported;
static struct answers {
    Qfs__CopyInfo info; /* the newest */
    int n_infos, n_pieces, piece_err;
    uint64_t have; /* bytes that came, and were right */
} heard[IDS];

/* ---- The rest of a member -------------------------------------------------------------------- */

static uint8_t byte_at(uint64_t offset)
{
    return (uint8_t)(offset % 251);
}

static int note(struct replica *from, uint32_t to, const Qfs__PeerMessage *m, const void *payload,
                size_t len)
{
    struct answers *a = &heard[to];

    (void)from;
    if (m->kind_case == QFS__PEER_MESSAGE__KIND_COPY_INFO) {
        a->info = *m->copy_info;
        a->n_infos++;
        return 0;
    }
    a->n_pieces++;
    a->piece_err = m->copy_piece->err;
    for (size_t i = 0; i < len; i++)
        a->have += ((const uint8_t *)payload)[i] == byte_at(m->copy_piece->offset + i);
    return 0;
}

int guest_send(struct peer_guest *g, const Qfs__PeerMessage *m, const void *payload,
               size_t len) __asm__("__wrap_peer_guest_send");
int guest_send(struct peer_guest *g, const Qfs__PeerMessage *m, const void *payload, size_t len)
{
    (void)g;
    return note(r, GUEST, m, payload, len);
}

int passing_file(struct replica *of, int *fd) __asm__("__wrap_replica_passing_file");
int passing_file(struct replica *of, int *fd)
{
    (void)of;
    *fd = memfd_create("copy", MFD_CLOEXEC);
    return *fd < 0 ? QE_IO : 0;
}

int export_to(struct replica *of, int fd, bool (*go_on)(void *), void *data,
              struct store_export *out) __asm__("__wrap_replica_export");
int export_to(struct replica *of, int fd, bool (*go_on)(void *), void *data,
              struct store_export *out)
{
    uint8_t *bytes = malloc(BYTES);
    int err = go_on(data) ? export_err : QE_SHUTDOWN;

    for (size_t i = 0; i < BYTES; i++)
        bytes[i] = byte_at(i);
    if (!err && write(fd, bytes, BYTES) != BYTES)
        err = QE_IO;
    *out = (struct store_export){.bytes = err ? 0 : BYTES, .position.applied = applied};
    replica_passing(of, out->bytes);
    free(bytes);
    exports++;
    uv_sem_post(&exported);
    return err;
}

/* ---- Helpers --------------------------------------------------------------------------------- */

static void settle(void)
{
    uv_run(&r->loop.uv, UV_RUN_DEFAULT);
}

static int64_t files(void)
{
    return (r->disk.passing - r->disk.passed) / BYTES;
}

static int setup(void **state)
{
    static const struct upstream up = {.send = note};

    (void)state;
    r = calloc(1, sizeof *r);
    r->up = &up;
    pthread_mutex_init(&r->lock, NULL);
    member_table_init(&r->members);
    r->members.rows = calloc(MEMBERS, sizeof *r->members.rows);
    for (uint32_t id = 1; id <= MEMBERS; id++)
        r->members.rows[r->members.n++].id = id;
    for (int i = 0; i < IDS; i++)
        heard[i] = (struct answers){0};
    applied = 10;
    exports = export_err = 0;
    return uv_sem_init(&exported, 0) || uv_loop_init(&r->loop.uv);
}

static int teardown(void **state)
{
    (void)state;
    copy_stop(r);
    settle();
    assert_int_equal(files(), 0);
    assert_int_equal(uv_loop_close(&r->loop.uv), 0);
    uv_sem_destroy(&exported);
    member_table_fini(&r->members);
    free(r);
    return 0;
}

static struct copy_asker asker(uint32_t id)
{
    return id == GUEST ? (struct copy_asker){.guest = (void *)&heard[GUEST]}
                       : (struct copy_asker){.member = id};
}

static void say(uint32_t id, const Qfs__PeerMessage *m)
{
    const struct copy_asker from = asker(id);

    assert_true(copy_message(r, &from, m));
}

static void ask(uint32_t id, uint64_t ticket, bool shares, uint64_t at_least)
{
    Qfs__CopyBegin begin = QFS__COPY_BEGIN__INIT;

    begin.ticket = ticket;
    begin.shares = shares;
    begin.at_least = at_least;
    say(id, MESSAGE(COPY_BEGIN, copy_begin, &begin));
}

/* The id of the copy that it gets, or the error. */
static int64_t get(uint32_t id, bool shares, uint64_t at_least)
{
    const int before = heard[id].n_infos;

    ask(id, (uint64_t)before + 1, shares, at_least);
    settle();
    assert_int_equal(heard[id].n_infos, before + 1);
    assert_int_equal(heard[id].info.ticket, before + 1);
    return heard[id].info.err ? heard[id].info.err : (int64_t)heard[id].info.copy;
}

static void read_at(uint32_t id, uint64_t copy, uint64_t offset)
{
    Qfs__CopyRead read = QFS__COPY_READ__INIT;

    read.copy = copy;
    read.offset = offset;
    say(id, MESSAGE(COPY_READ, copy_read, &read));
}

static void end(uint32_t id)
{
    Qfs__CopyEnd m = QFS__COPY_END__INIT;

    m.copy = heard[id].info.copy;
    say(id, MESSAGE(COPY_END, copy_end, &m));
}

static void age_copies(void)
{
    for (int i = 0; i < COPIES_MAX; i++)
        r->copies.list[i].begun_ns -= (COPY_SHARE_MS + 1) * MS;
}

/* ---- Tests ----------------------------------------------------------------------------------- */

static void readers_that_ask_together_read_one_copy(void **state)
{
    const uint32_t last = READER + COPY_READERS_MAX;

    (void)state;
    for (uint32_t id = READER; id < last; id++)
        ask(id, 1, true, 0);
    assert_int_equal(get(last, true, 0), QE_BUSY);
    assert_int_equal(exports, 1);
    for (uint64_t offset = 0; offset < BYTES; offset += COPY_PIECE_BYTES) {
        for (uint32_t id = READER; id < last; id++)
            read_at(id, heard[id].info.copy, offset);
        settle();
    }
    for (uint32_t id = READER; id < last; id++)
        assert_int_equal(heard[id].have, BYTES);
    assert_int_equal(get(1, false, 0), 2); /* members still have places */
    end(READER);
    assert_int_equal(get(last, true, 0), 2);
}

static void an_asker_that_does_not_share_has_its_own(void **state)
{
    (void)state;
    assert_int_equal(get(1, false, 0), 1);
    assert_int_equal(get(GUEST, false, 0), 2);
    assert_int_equal(get(2, false, 0), 3);
    assert_int_equal(get(3, false, 0), QE_BUSY);
    assert_int_equal(get(1, false, 0), 4); /* another ticket */
    read_at(2, 4, 0);
    assert_int_equal(heard[2].piece_err, QE_NOENT);
    end(1);
    copy_guest_gone(r, asker(GUEST).guest);
    assert_int_equal(files(), 1);
}

static void a_question_may_be_repeated(void **state)
{
    (void)state;
    ask(READER, 7, true, 0);
    ask(READER, 7, true, 0);
    assert_int_equal(heard[READER].info.err, QE_AGAIN);
    settle();
    age_copies();
    ask(READER, 7, true, 0);
    assert_int_equal(heard[READER].n_infos, 3);
    assert_int_equal(heard[READER].info.copy, 1);
}

static void a_copy_is_shared_while_it_is_new_enough(void **state)
{
    (void)state;
    assert_int_equal(get(READER, true, 0), 1);
    end(READER);
    assert_int_equal(get(GUEST, true, 10), 1); /* it has stayed */
    applied = 11;
    assert_int_equal(get(READER + 1, true, 11), 2);
    end(GUEST);
    end(READER + 1);
    age_copies();
    assert_int_equal(get(READER + 2, true, 0), 3);
    copy_tick(r, clock_boottime_ns());
    assert_int_equal(files(), 1);
}

static void a_copy_that_turns_out_too_old_is_made_again(void **state)
{
    (void)state;
    ask(READER, 1, true, 0);
    uv_sem_wait(&exported); /* the loop does not know yet */
    applied = 20;
    ask(READER + 1, 1, true, 10);
    ask(READER + 2, 1, true, 20);
    ask(READER + 3, 1, true, 99); /* we never get there, and must not try for ever */
    settle();
    assert_int_equal(exports, 2);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(heard[READER + i].n_infos, 1);
        assert_int_equal(heard[READER + i].info.applied, i < 2 ? 10 : 20);
    }
}

static void readers_leave_a_copy_for_members(void **state)
{
    (void)state;
    assert_int_equal(get(READER, true, 0), 1);
    assert_int_equal(get(READER + 1, false, 0), 2);
    age_copies();
    assert_int_equal(get(READER + 2, true, 0), QE_BUSY);
    assert_int_equal(get(GUEST, true, 0), QE_BUSY);
    assert_int_equal(get(1, false, 0), 3);
    assert_int_equal(get(READER + 2, true, 0), QE_BUSY); /* it would keep the third one */
    end(1);
    assert_int_equal(get(GUEST, false, 0), 4);
    end(READER);
    assert_int_equal(get(READER + 2, true, 0), 4);
}

static void a_copy_without_users_gives_way(void **state)
{
    (void)state;
    for (uint32_t i = 1; i <= 2 * COPIES_MAX; i++) {
        assert_int_equal(get(READER, true, ++applied), i);
        end(READER);
    }
    for (uint32_t id = 1; id <= COPIES_MAX; id++)
        assert_int_equal(get(id, false, 0), 2 * COPIES_MAX + id);
    assert_int_equal(files(), COPIES_MAX);
}

static void all_hear_of_a_failure(void **state)
{
    (void)state;
    export_err = QE_DISKFULL;
    ask(READER, 1, true, 0);
    assert_int_equal(get(READER + 1, true, 0), QE_DISKFULL);
    assert_int_equal(heard[READER].info.err, QE_DISKFULL);
    export_err = 0;
    assert_int_equal(get(READER, true, 0), 2);
}

static void askers_go_one_by_one(void **state)
{
    (void)state;
    for (uint32_t id = GUEST; id <= READER + 1; id++)
        assert_int_equal(get(id, true, 0), 1);
    age_copies();
    read_at(GUEST, 1, 0);
    copy_guest_gone(r, asker(GUEST).guest); /* while it reads */
    copy_asker_gone(r, &(struct copy_asker){.member = READER});
    read_at(READER, 1, 0);
    read_at(READER + 1, 1, 0);
    read_at(READER + 1, 1, 0);
    settle();
    assert_int_equal(heard[GUEST].n_pieces, 0);
    assert_int_equal(heard[READER].piece_err, QE_NOENT);
    assert_int_equal(heard[READER + 1].have, COPY_PIECE_BYTES);
    copy_tick(r, clock_boottime_ns());
    assert_int_equal(files(), 1);
    copy_tick(r, clock_boottime_ns() + (COPY_IDLE_MS + 1) * MS);
    assert_int_equal(files(), 0);
}

static int64_t resume(uint32_t id, uint64_t copy, uint64_t its_applied)
{
    Qfs__CopyBegin begin = QFS__COPY_BEGIN__INIT;

    begin.ticket = (uint64_t)heard[id].n_infos + 1;
    begin.resumes = copy;
    begin.resumes_applied = its_applied;
    say(id, MESSAGE(COPY_BEGIN, copy_begin, &begin));
    settle();
    return (int64_t)heard[id].info.copy;
}

static void an_asker_that_went_midway_gets_its_copy_again(void **state)
{
    Qfs__CopyRead read = QFS__COPY_READ__INIT;

    (void)state;
    read.copy = (uint64_t)get(GUEST, false, 0);
    read.most = 1000;
    say(GUEST, MESSAGE(COPY_READ, copy_read, &read));
    settle();
    assert_int_equal(heard[GUEST].have, 1000);
    copy_guest_gone(r, asker(GUEST).guest);
    copy_tick(r, clock_boottime_ns() + (COPY_SILENT_MS + 1) * MS);
    assert_int_equal(resume(1, 1, applied - 1), 2); /* that one was of an earlier start */
    assert_int_equal(resume(GUEST, 1, applied), 1);
    copy_guest_gone(r, asker(GUEST).guest);
    assert_int_equal(get(2, false, 0), 3);
    assert_int_equal(get(3, false, 0), 4); /* it has given way */
}

static void a_stop_waits_for_what_is_under_way(void **state)
{
    (void)state;
    assert_int_equal(get(READER, true, 0), 1);
    read_at(READER, 1, 0);
    ask(1, 1, false, 0);
    copy_stop(r);
    assert_true(copy_making(r));
    settle();
    assert_true(!copy_making(r) && files() == 0);
    assert_true(heard[READER].n_pieces == 0 && heard[1].n_infos == 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(readers_that_ask_together_read_one_copy),
        TEST(an_asker_that_does_not_share_has_its_own),
        TEST(a_question_may_be_repeated),
        TEST(a_copy_is_shared_while_it_is_new_enough),
        TEST(a_copy_that_turns_out_too_old_is_made_again),
        TEST(readers_leave_a_copy_for_members),
        TEST(a_copy_without_users_gives_way),
        TEST(all_hear_of_a_failure),
        TEST(askers_go_one_by_one),
        TEST(an_asker_that_went_midway_gets_its_copy_again),
        TEST(a_stop_waits_for_what_is_under_way),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests_name("copy", tests, NULL, NULL);
}
