/* The client of the cluster's locks: fs/mount/locks/client.c. The way to the store is replaced: commands are kept, and answered by the test in whatever
 * order a cluster could. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "fs/mount/locks/client.h"
#include "fs/mount/wait/pending.h"
#include "store/base/clock.h"

/* ---- Fixture ------------------------------------------------------------------------------------------------------------------- */

enum { OWN = 7, COMMANDS_MAX = 320 };

static struct command { /* what was submitted, in order */
    struct store_op op;
    pending_settle_cb settle;
    void *data;
} commands[COMMANDS_MAX];
static size_t n_commands;
static int writable;     /* what replica says */
static bool holds;
static bool refuse;      /* pending_submit_patiently fails at once */
static struct store_lock listed[COMMANDS_MAX]; /* what the store has, by request; 0: nothing */
static int64_t last_listed; /* id of the row at which a listing was stopped; 0: at its end */
static int64_t now_ns;
static struct fs fs;
static struct fs_options opt;
static int replica, reader; /* only their addresses count */

void __wrap_pending_submit_patiently(struct fs *f, struct store_command *cmd, enum pending_news news, const _Atomic bool *given_up, pending_settle_cb settle, void *data);
int __wrap_pending_post(struct fs *f, pending_settle_cb settle, void *data);
int __wrap_replica_writable(struct replica *r);
uint64_t __wrap_replica_session(struct replica *r);
bool __wrap_replica_session_holds(struct replica *r);
int __wrap_replica_accepts(struct replica *r, const struct store_op *op);
int __wrap_store_locks_of(struct store_reader *r, uint64_t session, const struct store_lock *after, store_lock_cb cb, void *data);
int __wrap_store_locks_of_request(struct store_reader *r, uint64_t session, uint64_t owner, uint64_t request, store_lock_cb cb, void *data);

void __wrap_pending_submit_patiently(struct fs *f, struct store_command *cmd, enum pending_news news, const _Atomic bool *given_up, pending_settle_cb settle, void *data)
{
    (void)news, (void)given_up;
    assert_true(n_commands < COMMANDS_MAX);
    if (refuse) {
        settle(f, NULL, QE_NOMEM, 0, 0, data);
        return;
    }
    commands[n_commands++] = (struct command){cmd->ops[0], settle, data};
}

int __wrap_pending_post(struct fs *f, pending_settle_cb settle, void *data)
{
    (void)f, (void)settle, (void)data; /* the test looks by itself */
    return 0;
}

int __wrap_replica_writable(struct replica *r)
{
    (void)r;
    return writable;
}

uint64_t __wrap_replica_session(struct replica *r)
{
    (void)r;
    return OWN;
}

bool __wrap_replica_session_holds(struct replica *r)
{
    (void)r;
    return holds;
}

int __wrap_replica_accepts(struct replica *r, const struct store_op *op)
{
    (void)r, (void)op;
    return writable == QE_DISKFULL ? 0 : writable;
}

int __wrap_store_locks_of(struct store_reader *r, uint64_t session, const struct store_lock *after, store_lock_cb cb, void *data)
{
    (void)r;
    assert_int_equal(session, OWN);
    assert_int_equal(after != NULL, last_listed != 0);
    assert_true(!after || (after->id == last_listed && after->owner == listed[last_listed].owner));
    while (++last_listed < COMMANDS_MAX)
        if (listed[last_listed].request && !cb(data, &listed[last_listed]))
            return 0;
    last_listed = 0;
    return 0;
}

int __wrap_store_locks_of_request(struct store_reader *r, uint64_t session, uint64_t owner, uint64_t request, store_lock_cb cb, void *data)
{
    (void)r, (void)session, (void)owner;
    if (listed[request].request)
        cb(data, &listed[request]);
    return 0;
}

static int64_t read_clock(void *data)
{
    (void)data;
    return now_ns;
}

static struct told { /* to whom asked */
    int n_done, err, n_lost, n_settled, settle_err;
    int64_t token;
} told;
static char watched[64];

static void on_done(struct fs *f, void *data, int err, const struct lock_grant *grant)
{
    (void)f, (void)data;
    told.n_done++;
    told.err = err;
    told.token = grant ? grant->token : 0;
}

static void on_lost(struct fs *f, void *data)
{
    (void)f, (void)data;
    told.n_lost++;
}

static void on_settled(struct fs *f, void *data, int err)
{
    (void)f, (void)data;
    told.n_settled++;
    told.settle_err = err;
}

static void on_watch(struct fs *f, const char *name)
{
    (void)f;
    strcpy(watched, name ? name : "(all)");
}

static int setup(void **state)
{
    static const struct clock_source clock = {read_clock, read_clock, NULL};

    (void)state;
    clock_set(&clock);
    now_ns = 1;
    n_commands = 0;
    last_listed = 0;
    memset(listed, 0, sizeof listed);
    writable = 0;
    holds = true;
    refuse = false;
    memset(&told, 0, sizeof told);
    memset(&fs, 0, sizeof fs);
    opt.timeout_ms = 60000;
    fs.opt = &opt;
    fs.replica = (struct replica *)&replica;
    fs.reader = (struct store_reader *)&reader;
    return locks_open(&fs);
}

static int teardown(void **state)
{
    (void)state;
    fs.stage = FS_STOPPED;
    locks_close(&fs);
    return 0;
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------------- */

static struct lock *ask(enum store_lock_class class, bool wait)
{
    static const struct lock_calls calls = {on_done, on_lost};
    const struct lock_want want = {.class = class, .ino = 42, .owner = 3, .exclusive = true, .wait = wait, .last = 9};
    struct lock *l = locks_ask(&fs, &want, &calls, NULL);

    assert_non_null(l);
    assert_int_equal(told.n_done, 0);
    return l;
}

static void store_has(uint64_t request, int64_t token)
{
    listed[request] = (struct store_lock){.class = STORE_LOCK_WHOLE, .ino = 42, .owner = 3, .request = request, .token = token, .last = 9};
    listed[request].id = (int64_t)request;
}

/* A result that was kept: the store may be anywhere by now. */
static void answer_late(size_t i, int err, int64_t rev)
{
    commands[i].settle(&fs, NULL, err, rev, 0, commands[i].data);
}

static void answer(size_t i, int err, int64_t rev)
{
    const struct store_op *op = &commands[i].op;

    if (op->kind == STORE_OP_LOCK && (!err || (err == QE_QUEUED && !listed[op->request].request)))
        store_has(op->request, rev);
    else if (op->kind == STORE_OP_UNLOCK && err == QE_BUSY && !listed[op->request].token)
        store_has(op->request, 1);
    else if (op->kind == STORE_OP_UNLOCK && !err)
        listed[op->request].request = 0;
    answer_late(i, err, rev);
}

static void event(enum store_lock_event_kind kind, uint64_t session, uint64_t request, int64_t token)
{
    const struct store_lock_event e = {.kind = kind, .class = STORE_LOCK_WHOLE, .name = {"db", 2}, .session = session, .request = request, .token = token};

    if (session == OWN)
        store_has(request, token);
    if (kind == STORE_LOCK_LOST)
        listed[request].request = 0;
    locks_changed(&fs, &e, 1, OWN);
    locks_look(&fs);
}

static void expect_command(size_t i, enum store_op_kind kind, uint64_t request)
{
    assert_true(i < n_commands);
    assert_int_equal(commands[i].op.kind, kind);
    assert_int_equal(commands[i].op.request, request);
}

static struct lock *ask_again(enum store_lock_class class)
{
    told.n_done = 0;
    return ask(class, true);
}

static void expect_unlock(size_t i, uint64_t request, uint32_t flags)
{
    expect_command(i, STORE_OP_UNLOCK, request);
    assert_int_equal(commands[i].op.flags, STORE_LOCK_RANGE | flags);
}

static void pass(int ms)
{
    now_ns += ms * INT64_C(1000000);
    locks_tick(&fs);
}

static void run_out_of_time(void)
{
    pass(3);
}

static void install(void)
{
    locks_installed(&fs);
    locks_look(&fs);
}

/* ---- Success ------------------------------------------------------------------------------------------------------------------- */

static void test_free_lock_is_held(void **state)
{
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    expect_command(0, STORE_OP_LOCK, 1);
    assert_int_equal(commands[0].op.flags, STORE_LOCK_WHOLE | STORE_LOCK_EXCLUSIVE);
    assert_false(locks_is_held(l));
    answer(0, 0, 100);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, 0);
    assert_int_equal(told.token, 100);
    assert_true(locks_is_held(l));
    locks_drop(&fs, l, on_settled, NULL);
    expect_command(1, STORE_OP_UNLOCK, 1);
    assert_int_equal(told.n_settled, 0);
    answer(1, 0, 0);
    assert_int_equal(told.n_settled, 1);
    assert_int_equal(told.settle_err, 0);
}

static void test_waiter_is_granted_by_event(void **state)
{
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    assert_true(locks_is_queued(l));
    event(STORE_LOCK_GRANTED, OWN + 1, 1, 50); /* of another member */
    assert_int_equal(told.n_done, 0);
    event(STORE_LOCK_GRANTED, OWN, 1, 51);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.token, 51);
}

static void test_grant_before_the_answer(void **state)
{
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    event(STORE_LOCK_GRANTED, OWN, 1, 51);
    answer(0, QE_QUEUED, 0);
    assert_int_equal(told.n_done, 1);
    assert_true(locks_is_held(l));
}

static void test_session_does_not_hold(void **state)
{
    (void)state;
    ask(STORE_LOCK_WHOLE, true);
    holds = false;
    answer(0, 0, 100);
    locks_tick(&fs);
    assert_int_equal(told.n_done, 0);
    holds = true;
    locks_tick(&fs);
    assert_int_equal(told.n_done, 1);
}

static void test_lapse_queues_anew(void **state)
{
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    locks_lapsed(&fs);
    locks_look(&fs);
    assert_int_equal(n_commands, 1);
    event(STORE_LOCK_LOST, OWN, 1, 0);
    expect_command(1, STORE_OP_LOCK, 2);
    event(STORE_LOCK_GRANTED, OWN, 1, 70); /* of its former life */
    assert_int_equal(told.n_done, 0);
    answer(1, 0, 80);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.token, 80);
    assert_int_equal(told.n_lost, 0);
    assert_true(locks_is_held(l));
}

static void test_lost_before_the_answer(void **state)
{
    (void)state;
    ask(STORE_LOCK_WHOLE, true);
    event(STORE_LOCK_LOST, OWN, 1, 0);
    answer(0, 0, 100); /* what it got is what was lost */
    assert_int_equal(told.n_done, 0);
    answer(1, 0, 110);
    assert_int_equal(told.token, 110);
}

static void test_lapse_takes_what_is_held(void **state)
{
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    answer(0, 0, 100);
    listed[1].request = 0; /* a copy of the database hides the event */
    locks_lapsed(&fs);
    locks_look(&fs);
    assert_int_equal(told.n_lost, 1);
    assert_false(locks_is_held(l));
    event(STORE_LOCK_LOST, OWN, 1, 0);
    assert_int_equal(told.n_lost, 1);
    locks_drop(&fs, l, on_settled, NULL);
    locks_tick(&fs);
    assert_int_equal(told.n_settled, 1);
    assert_int_equal(n_commands, 1);
}

static void test_doubt_ends_when_the_row_is_found(void **state)
{
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    answer(0, 0, 100);
    locks_lapsed(&fs);
    assert_false(locks_is_held(l));
    holds = false;
    locks_look(&fs);
    holds = true;
    assert_false(locks_is_held(l));
    now_ns += INT64_C(1000000000);
    locks_tick(&fs);
    assert_true(locks_is_held(l));
    assert_int_equal(told.n_lost, 0);
    assert_int_equal(n_commands, 1);
}

static void test_install_is_compared(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++)
        ask(STORE_LOCK_WHOLE, true);
    answer(0, 0, 100);
    told.n_done = 0;
    for (size_t i = 1; i < 4; i++)
        answer(i, QE_QUEUED, 0);
    store_has(2, 120); /* granted meanwhile */
    listed[4].request = 0;
    locks_set_watch(&fs, on_watch);
    locks_installed(&fs);
    locks_look(&fs);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.token, 120);
    assert_int_equal(told.n_lost, 0);
    assert_int_equal(n_commands, 5); /* the fourth is not in the queue any more */
    expect_command(4, STORE_OP_LOCK, 5);
    assert_string_equal(watched, "(all)");
}

static void test_who_leaves_has_left(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    locks_leave(l);
    locks_leave(l);
    expect_unlock(1, 1, STORE_LOCK_WAITING);
    assert_int_equal(n_commands, 2);
    assert_int_equal(told.n_done, 0);
    answer(1, 0, 0);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, QE_INTR);
}

static void test_who_leaves_before_the_answer(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    locks_leave(l);
    answer(0, QE_QUEUED, 0);
    assert_false(locks_is_queued(l)); /* it does not wait for long */
    answer(1, 0, 0);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, QE_INTR);
    l = ask_again(STORE_LOCK_RANGE);
    locks_leave(l);
    answer(2, 0, 90); /* was free */
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, 0);
    answer(3, QE_BUSY, 0);
    l = ask_again(STORE_LOCK_RANGE);
    locks_leave(l);
    answer(4, QE_DEADLOCK, 0);
    assert_int_equal(told.err, QE_DEADLOCK);
    answer(5, 0, 0);
    assert_int_equal(told.n_done, 1);
}

static void test_who_was_granted_does_not_leave(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    locks_leave(l);
    event(STORE_LOCK_GRANTED, OWN, 1, 100);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, 0);
    answer(1, QE_BUSY, 0);
    l = ask_again(STORE_LOCK_RANGE);
    answer(2, QE_QUEUED, 0);
    locks_leave(l);
    answer(3, QE_BUSY, 0); /* the event comes later, or was missed */
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, 0);
    event(STORE_LOCK_GRANTED, OWN, 2, 110);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(n_commands, 4);
}

/* What was granted to the former life is asked for anew, and left again. */
static void test_lapse_while_leaving(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    locks_leave(l);
    event(STORE_LOCK_LOST, OWN, 1, 0);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, QE_INTR);
    answer(1, 0, 0);
    l = ask_again(STORE_LOCK_RANGE);
    answer(2, QE_QUEUED, 0);
    locks_leave(l);
    holds = false;
    event(STORE_LOCK_GRANTED, OWN, 2, 100);
    answer(3, QE_BUSY, 0);
    event(STORE_LOCK_LOST, OWN, 2, 0);
    assert_int_equal(told.n_done, 0);
    expect_command(4, STORE_OP_LOCK, 3);
    holds = true;
    locks_leave(l);
    answer(4, QE_QUEUED, 0);
    answer(5, 0, 0);
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, QE_INTR);
}

static void test_install_while_leaving(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    locks_leave(l);
    listed[1].request = 0;
    locks_installed(&fs); /* not in the queue any more, for whatever reason: the answer will come */
    locks_look(&fs);
    assert_int_equal(told.n_done, 0);
    answer(1, 0, 0);
    assert_int_equal(told.err, QE_INTR);
    assert_int_equal(n_commands, 2);
}

static void test_watchers_hear_of_named_locks(void **state)
{
    (void)state;
    watched[0] = 0;
    event(STORE_LOCK_CHANGED, OWN + 1, 0, 0);
    assert_string_equal(watched, "");
    locks_set_watch(&fs, on_watch);
    event(STORE_LOCK_CHANGED, OWN + 1, 0, 0);
    assert_string_equal(watched, "db");
}

/* ---- Failure ------------------------------------------------------------------------------------------------------------------- */

static void test_refusals(void **state)
{
    static const int errors[] = {QE_WOULDBLOCK, QE_DEADLOCK, QE_NOLOCK, QE_DISKFULL};

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        told.n_done = 0;
        ask(STORE_LOCK_RANGE, false);
        assert_true(commands[i].op.flags & STORE_LOCK_NOWAIT);
        answer(i, errors[i], 0);
        assert_int_equal(told.n_done, 1);
        assert_int_equal(told.err, errors[i]);
    }
    assert_int_equal(n_commands, 4);
}

static void test_no_quorum_is_told_at_once(void **state)
{
    (void)state;
    writable = QE_TIMEDOUT;
    ask(STORE_LOCK_WHOLE, true);
    locks_tick(&fs);
    assert_int_equal(told.err, QE_TIMEDOUT);
    assert_int_equal(n_commands, 0);
}

static void test_late_lock_is_withdrawn(void **state)
{
    (void)state;
    opt.timeout_ms = 1;
    ask(STORE_LOCK_WHOLE, true);
    run_out_of_time();
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, QE_TIMEDOUT);
    expect_command(1, STORE_OP_UNLOCK, 1);
    answer(0, 0, 100); /* granted to nobody */
    assert_int_equal(told.n_done, 1);
    answer(1, 0, 0);
}

static void test_queued_waiter_is_never_late(void **state)
{
    (void)state;
    opt.timeout_ms = 1;
    ask(STORE_LOCK_WHOLE, true);
    answer(0, QE_QUEUED, 0);
    run_out_of_time();
    assert_int_equal(told.n_done, 0);
}

static void test_range_that_was_given_up(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    locks_drop(&fs, l, on_settled, NULL);
    expect_unlock(1, 1, STORE_LOCK_WAITING);
    event(STORE_LOCK_GRANTED, OWN, 1, 100); /* just before that was known */
    answer(1, QE_BUSY, 0);
    assert_int_equal(told.settle_err, QE_STALE); /* before anybody else can have the bytes */
    expect_unlock(2, 1, 0);
    answer(2, 0, 0);
    assert_int_equal(told.n_settled, 1);
    assert_int_equal(told.n_done, 0);
}

static void test_range_that_was_given_up_in_time(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    locks_drop(&fs, l, on_settled, NULL);
    answer(1, 0, 0);
    assert_int_equal(told.n_settled, 1);
    assert_int_equal(told.settle_err, 0);
    assert_int_equal(n_commands, 2);
}

static void test_leaving_without_a_quorum(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    writable = QE_TIMEDOUT;
    locks_leave(l);
    expect_unlock(1, 1, STORE_LOCK_WAITING);
    assert_int_equal(told.n_done, 0);
    run_out_of_time();
    assert_int_equal(told.n_done, 1);
    assert_int_equal(told.err, QE_TIMEDOUT);
    locks_drop(&fs, l, on_settled, NULL);
    pass(100000); /* the loss is reported, however late it is known */
    answer(1, QE_BUSY, 0); /* its caller was told already */
    assert_int_equal(told.n_done, 1);
    answer(2, QE_BUSY, 0);
    expect_unlock(3, 1, 0);
    answer(3, 0, 0);
    assert_int_equal(told.settle_err, QE_STALE);
}

static void test_leaving_is_tried_again(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    answer(0, QE_QUEUED, 0);
    refuse = true;
    locks_leave(l);
    locks_tick(&fs);
    assert_int_equal(told.n_done, 0);
    refuse = false;
    locks_tick(&fs);
    expect_unlock(1, 1, STORE_LOCK_WAITING);
    answer(1, 0, 0);
    assert_int_equal(told.err, QE_INTR);
}

static void test_giving_back_is_tried_again(void **state)
{
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    answer(0, 0, 100);
    refuse = true;
    locks_drop(&fs, l, on_settled, NULL);
    locks_tick(&fs);
    assert_int_equal(told.n_settled, 0);
    refuse = false;
    locks_tick(&fs);
    expect_command(1, STORE_OP_UNLOCK, 1);
    answer(1, 0, 0);
    assert_int_equal(told.n_settled, 1);
}

static void test_giving_back_without_a_quorum(void **state)
{
    (void)state;
    opt.timeout_ms = 1;
    assert_int_equal(locks_unrange(&fs, 42, 3, 0, 9, on_settled, NULL), 0);
    expect_command(0, STORE_OP_UNLOCK, 0);
    run_out_of_time();
    assert_int_equal(told.settle_err, QE_TIMEDOUT);
    answer(0, 0, 0); /* in the end the cluster knows */
    assert_int_equal(told.n_settled, 1);
}

static void test_conversion_that_fails_leaves_nothing(void **state)
{
    static const struct lock_calls calls = {on_done, on_lost};
    const struct lock_want want = {.class = STORE_LOCK_WHOLE, .ino = 42, .owner = 3, .instead_of = ask(STORE_LOCK_WHOLE, true)};

    (void)state;
    answer(0, 0, 100);
    writable = QE_TIMEDOUT;
    assert_non_null(locks_ask(&fs, &want, &calls, NULL));
    locks_tick(&fs);
    assert_int_equal(told.err, QE_TIMEDOUT);
    expect_command(1, STORE_OP_UNLOCK, 1);
    answer(1, 0, 0);
}

static void test_conversion_takes_the_place(void **state)
{
    static const struct lock_calls calls = {on_done, on_lost};
    const struct lock_want want = {.class = STORE_LOCK_WHOLE, .ino = 42, .owner = 3, .wait = true, .instead_of = ask(STORE_LOCK_WHOLE, true)};

    (void)state;
    answer(0, 0, 100);
    assert_non_null(locks_ask(&fs, &want, &calls, NULL));
    answer(1, QE_QUEUED, 0);
    locks_installed(&fs); /* the store does not know the old one any more: nobody has lost anything */
    listed[1].request = 0;
    locks_look(&fs);
    event(STORE_LOCK_GRANTED, OWN, 2, 120);
    assert_int_equal(told.n_done, 2);
    assert_int_equal(told.n_lost, 0);
    assert_int_equal(n_commands, 2);
}

static void test_no_memory_for_the_command(void **state)
{
    (void)state;
    refuse = true;
    ask(STORE_LOCK_WHOLE, true);
    assert_int_equal(told.n_done, 0);
    locks_tick(&fs);
    assert_int_equal(told.err, QE_NOMEM);
}

/* ---- The store decides --------------------------------------------------------------------------------------------------------- */

static void test_a_kept_result_is_not_believed(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) { /* a copy has hidden the lapse that followed */
        told.n_done = 0;
        ask(STORE_LOCK_WHOLE, true);
        install();
        answer_late(2 * i, i ? QE_QUEUED : 0, 100);
        pass(5000);
        assert_int_equal(told.n_done, 0);
        expect_command(2 * i + 1, STORE_OP_LOCK, 2 * i + 2);
        answer(2 * i + 1, 0, 200);
        assert_int_equal(told.token, 200);
    }
}

static void test_a_lock_that_the_store_lacks_is_lost(void **state)
{
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    answer(0, 0, 100);
    pass(5000);
    assert_int_equal(locks_repairs(&fs), 0);
    listed[1].request = 0;
    pass(5000);
    assert_int_equal(told.n_lost, 1);
    assert_false(locks_is_held(l));
    assert_int_equal(locks_repairs(&fs), 1);
}

static void test_a_lock_of_nobody_is_given_back(void **state)
{
    (void)state;
    ask(STORE_LOCK_WHOLE, false);
    answer(0, QE_WOULDBLOCK, 0);
    store_has(20, 100);
    pass(5000);
    expect_command(1, STORE_OP_UNLOCK, 20);
    pass(5000); /* once */
    answer(1, 0, 0);
    assert_int_equal(n_commands, 2);
    assert_int_equal(locks_repairs(&fs), 1);
    pass(5000);
    assert_int_equal(locks_tick(&fs), -1); /* an idle mount sleeps */
}

static void test_an_unlock_is_repeated_until_it_has_run(void **state)
{
    static const int errors[] = {QE_DISKFULL, QE_TIMEDOUT, QE_NOMEM, QE_IO};
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    answer(0, 0, 100);
    writable = QE_DISKFULL;
    locks_drop(&fs, l, on_settled, NULL);
    for (size_t i = 0; i < 4; i++) {
        answer(1 + i, errors[i], 0);
        pass(0);
        assert_int_equal(n_commands, 2 + i); /* not in a tight loop */
        pass(50);
        expect_command(2 + i, STORE_OP_UNLOCK, 1);
    }
    assert_int_equal(told.n_settled, 0);
    answer(5, 0, 0);
    assert_int_equal(told.n_settled, 1);
    assert_int_equal(told.settle_err, 0);
}

static void test_a_lock_waits_for_its_owners_unlock(void **state)
{
    (void)state;
    assert_int_equal(locks_unrange(&fs, 42, 3, 0, 9, NULL, NULL), 0);
    ask(STORE_LOCK_RANGE, true);
    answer(0, QE_DISKFULL, 0);
    pass(50);
    assert_int_equal(n_commands, 2);
    expect_command(1, STORE_OP_UNLOCK, 0);
    answer(1, 0, 0);
    expect_command(2, STORE_OP_LOCK, 1);
}

static void test_a_stop_ends_all_waits(void **state)
{
    (void)state;
    ask(STORE_LOCK_WHOLE, true);
    ask(STORE_LOCK_WHOLE, true);
    answer(0, QE_QUEUED, 0);
    fs.stage = FS_STOPPING;
    locks_stop(&fs);
    assert_int_equal(told.n_done, 2);
    event(STORE_LOCK_GRANTED, OWN, 1, 100);
    answer(1, 0, 110);
    assert_int_equal(told.n_done, 2);
    ask_again(STORE_LOCK_WHOLE);
    pass(0);
    assert_int_equal(told.err, QE_SHUTDOWN);
    assert_int_equal(n_commands, 2);
}

static void test_a_loss_counts_before_the_hook_of_the_lapse(void **state)
{
    struct lock *l = ask(STORE_LOCK_WHOLE, true);

    (void)state;
    answer(0, 0, 100);
    holds = false;
    assert_false(locks_is_held(l));
    holds = true;
    event(STORE_LOCK_LOST, OWN + 1, 1, 0);
    assert_true(locks_is_held(l));
    event(STORE_LOCK_LOST, OWN, 1, 0);
    assert_int_equal(told.n_lost, 1);
}

static void test_a_lock_with_an_unknown_result_is_given_back(void **state)
{
    (void)state;
    ask(STORE_LOCK_WHOLE, true);
    answer(0, QE_TIMEDOUT, 0);
    expect_command(1, STORE_OP_UNLOCK, 1);
}

static void test_a_grant_waits_for_all_unlocks_of_its_owner(void **state)
{
    (void)state;
    ask(STORE_LOCK_RANGE, true);
    assert_int_equal(locks_unrange(&fs, 42, 3, 20, 29, NULL, NULL), 0);
    assert_int_equal(locks_unrange(&fs, 42, 3, 30, 39, NULL, NULL), 0);
    answer(0, 0, 100);
    answer(1, 0, 0);
    assert_int_equal(told.n_done, 0);
    answer(2, QE_STALE, 0);
    assert_int_equal(told.n_done, 1);
}

static void test_who_leaves_before_its_command_sends_none(void **state)
{
    (void)state;
    assert_int_equal(locks_unrange(&fs, 42, 3, 0, 9, on_settled, NULL), 0);
    locks_leave(ask(STORE_LOCK_RANGE, true));
    answer(0, QE_NOLOCK, 0);
    assert_int_equal(told.settle_err, QE_NOLOCK);
    assert_int_equal(told.err, QE_INTR);
    assert_int_equal(n_commands, 1);
}

static void test_nothing_is_repaired_during_a_lapse_or_an_unlock(void **state)
{
    (void)state;
    ask(STORE_LOCK_RANGE, true);
    answer(0, 0, 100);
    listed[1].request = 0;
    store_has(20, 90);
    listed[20].class = STORE_LOCK_RANGE;
    holds = false;
    install();
    holds = true;
    assert_int_equal(locks_unrange(&fs, 42, 3, 0, 9, NULL, NULL), 0);
    install();
    assert_int_equal(locks_repairs(&fs), 0);
}

static void test_many_locks_are_compared_to_the_last_one(void **state)
{
    enum { MANY = 300 }; /* more than two steps */

    (void)state;
    for (size_t i = 0; i < MANY; i++) {
        ask_again(STORE_LOCK_WHOLE);
        answer(i, 0, 100);
    }
    store_has(MANY + 1, 100);
    install();
    pass(5);
    pass(5);
    expect_command(MANY, STORE_OP_UNLOCK, MANY + 1);
    answer(MANY, 0, 0);
    assert_int_equal(told.n_lost, 0);
    listed[MANY].request = 0;
    install();
    pass(5);
    pass(5);
    assert_int_equal(told.n_lost, MANY);
}

static void test_a_range_that_its_owner_has_replaced_is_not_lost(void **state)
{
    (void)state;
    ask(STORE_LOCK_RANGE, true);
    answer(0, 0, 100);
    ask_again(STORE_LOCK_RANGE);
    listed[1].request = 0;
    install();
    assert_int_equal(told.n_lost, 0);
    answer(1, QE_QUEUED, 0); /* so it has replaced nothing */
    install();
    assert_int_equal(told.n_lost, 1);
}

static void test_a_range_goes_back_with_its_last_part(void **state)
{
    struct lock *l = ask(STORE_LOCK_RANGE, true);

    (void)state;
    answer(0, 0, 100);
    locks_share(l);
    locks_share(l);
    locks_drop(&fs, l, NULL, NULL);
    locks_forget(l);
    assert_int_equal(n_commands, 1);
    locks_drop(&fs, l, NULL, NULL);
    expect_unlock(1, 1, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_free_lock_is_held, setup, teardown),
        cmocka_unit_test_setup_teardown(test_waiter_is_granted_by_event, setup, teardown),
        cmocka_unit_test_setup_teardown(test_grant_before_the_answer, setup, teardown),
        cmocka_unit_test_setup_teardown(test_session_does_not_hold, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lapse_queues_anew, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lost_before_the_answer, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lapse_takes_what_is_held, setup, teardown),
        cmocka_unit_test_setup_teardown(test_doubt_ends_when_the_row_is_found, setup, teardown),
        cmocka_unit_test_setup_teardown(test_install_is_compared, setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_leaves_has_left, setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_leaves_before_the_answer, setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_was_granted_does_not_leave, setup, teardown),
        cmocka_unit_test_setup_teardown(test_lapse_while_leaving, setup, teardown),
        cmocka_unit_test_setup_teardown(test_install_while_leaving, setup, teardown),
        cmocka_unit_test_setup_teardown(test_watchers_hear_of_named_locks, setup, teardown),
        cmocka_unit_test_setup_teardown(test_refusals, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_quorum_is_told_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(test_late_lock_is_withdrawn, setup, teardown),
        cmocka_unit_test_setup_teardown(test_queued_waiter_is_never_late, setup, teardown),
        cmocka_unit_test_setup_teardown(test_range_that_was_given_up, setup, teardown),
        cmocka_unit_test_setup_teardown(test_range_that_was_given_up_in_time, setup, teardown),
        cmocka_unit_test_setup_teardown(test_leaving_without_a_quorum, setup, teardown),
        cmocka_unit_test_setup_teardown(test_leaving_is_tried_again, setup, teardown),
        cmocka_unit_test_setup_teardown(test_giving_back_is_tried_again, setup, teardown),
        cmocka_unit_test_setup_teardown(test_giving_back_without_a_quorum, setup, teardown),
        cmocka_unit_test_setup_teardown(test_conversion_that_fails_leaves_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(test_conversion_takes_the_place, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_memory_for_the_command, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_kept_result_is_not_believed, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_lock_that_the_store_lacks_is_lost, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_lock_of_nobody_is_given_back, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_unlock_is_repeated_until_it_has_run, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_lock_waits_for_its_owners_unlock, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_stop_ends_all_waits, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_loss_counts_before_the_hook_of_the_lapse, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_lock_with_an_unknown_result_is_given_back, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_grant_waits_for_all_unlocks_of_its_owner, setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_leaves_before_its_command_sends_none, setup, teardown),
        cmocka_unit_test_setup_teardown(test_nothing_is_repaired_during_a_lapse_or_an_unlock, setup, teardown),
        cmocka_unit_test_setup_teardown(test_many_locks_are_compared_to_the_last_one, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_range_that_its_owner_has_replaced_is_not_lost, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_range_goes_back_with_its_last_part, setup, teardown),
    };

    return cmocka_run_group_tests_name("locks", tests, NULL, NULL);
}
