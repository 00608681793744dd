/* Requests that wait: fs/mount/wait/pending.c. Replica is replaced: the test gives the results, on this thread, which is the FUSE loop as well. */
#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "fs/mount/host/kernel.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/wait/pending.h"

/* ---- Fixture ------------------------------------------------------------------------------------------------------------------- */

enum { UNANSWERED = -1 };

struct asker { /* what fuse_req_t points to */
    struct fuse_ctx ctx;
    int told;          /* the errno of the reply, or UNANSWERED */
    fuse_interrupt_func_t interrupted;
    void *data;
};

static struct asker asker;
static struct replica_request *asked; /* what replica has been asked for */
static bool dying;                    /* the caller is being killed */
static struct fs fs;
static struct fs_options opt;
static int replica;                   /* only its address counts */
static struct {
    int n_settled, err;
    int told_before;                  /* what the caller had been told by then */
    bool has_to_reply;
    int n_dropped;                    /* nodes that the kernel was told to drop */
    int n_applied, n_timed_out, n_held;
    enum pending_news news;
} seen;

void *__wrap_fuse_req_userdata(fuse_req_t req);
const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req);
int __wrap_fuse_reply_err(fuse_req_t req, int err);
void __wrap_fuse_req_interrupt_func(fuse_req_t req, fuse_interrupt_func_t func, void *data);
void __wrap_replica_submit_shared(struct replica *r, struct replica_request *req, const struct store_command *cmd, const struct replica_share *share);
void __wrap_replica_barrier(struct replica *r, struct replica_request *req);
bool __wrap_proc_is_dying(pid_t tid);
void __wrap_drops_file(struct fs *f, fuse_ino_t node);

void *__wrap_fuse_req_userdata(fuse_req_t req)
{
    (void)req;
    return &fs;
}

const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req)
{
    return &((struct asker *)req)->ctx;
}

int __wrap_fuse_reply_err(fuse_req_t req, int err)
{
    struct asker *a = (struct asker *)req;

    assert_int_equal(a->told, UNANSWERED); /* one reply */
    assert_null(a->interrupted);           /* libfuse would call it with a request that is gone */
    a->told = err;
    return 0;
}

void __wrap_fuse_req_interrupt_func(fuse_req_t req, fuse_interrupt_func_t func, void *data)
{
    struct asker *a = (struct asker *)req;

    a->interrupted = func;
    a->data = data;
}

void __wrap_replica_submit_shared(struct replica *r, struct replica_request *req, const struct store_command *cmd, const struct replica_share *share)
{
    (void)r, (void)share;
    assert_non_null(cmd->comm);
    asked = req;
}

void __wrap_replica_barrier(struct replica *r, struct replica_request *req)
{
    (void)r;
    asked = req;
}

bool __wrap_proc_is_dying(pid_t tid)
{
    (void)tid;
    return dying;
}

void __wrap_drops_file(struct fs *f, fuse_ino_t node)
{
    (void)f, (void)node;
    assert_int_equal(asker.told, UNANSWERED); /* who is told that something has changed must see it */
    seen.n_dropped++;
}

static void on_hold(struct fs *f, struct pending_hold *hold, const struct store_command *cmd)
{
    (void)f, (void)hold, (void)cmd;
    seen.n_held++;
}

static void on_let_go(struct fs *f, struct pending_hold *hold)
{
    (void)f, (void)hold;
    seen.n_held--;
}

static void on_applied(struct fs *f, int64_t rev, enum pending_news news)
{
    (void)f, (void)rev;
    seen.n_applied++;
    seen.news = news;
}

static void on_timed_out(struct fs *f)
{
    (void)f;
    seen.n_timed_out++;
}

static const struct pending_hooks hooks = {on_hold, on_let_go, on_applied, on_timed_out};

static int setup(void **state)
{
    (void)state;
    memset(&seen, 0, sizeof seen);
    memset(&fs, 0, sizeof fs);
    asker = (struct asker){.ctx = {.pid = 1}, .told = UNANSWERED};
    asked = NULL;
    dying = false;
    opt.timeout_ms = 60000;
    fs.opt = &opt;
    fs.replica = (struct replica *)&replica;
    kernel_loop_begins();
    return pending_open(&fs, &hooks);
}

static int teardown(void **state)
{
    (void)state;
    assert_true(pending_none(&fs));
    assert_int_equal(seen.n_settled, 1);
    pending_close(&fs);
    return 0;
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------------- */

static fuse_req_t request(void)
{
    return (fuse_req_t)&asker;
}

static void on_settled(struct fs *f, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    (void)f, (void)rev, (void)ino, (void)data;
    seen.n_settled++;
    seen.err = err;
    seen.told_before = asker.told;
    seen.has_to_reply = req != NULL;
    if (req)
        fuse_reply_err(req, fs_errno(err));
}

/* A command whose caller is told its error. */
static void submit(const struct pending_call *how)
{
    struct pending_call call = *how;
    struct store_command cmd = {0};

    call.req = request();
    call.done = pending_done_err;
    call.settle = on_settled;
    pending_submit(&fs, &cmd, &call);
    assert_int_equal(asker.told, UNANSWERED);
}

static void result(int err, uint64_t ino)
{
    asked->cb(asked, err, 7, ino);
}

static void signal_caller(bool fatal)
{
    dying = fatal;
    asker.interrupted(request(), asker.data);
    pending_drain(&fs);
}

/* ---- Success ------------------------------------------------------------------------------------------------------------------- */

static void a_caller_is_told_before_the_loop_settles(void **state)
{
    (void)state;
    submit(&(struct pending_call){0});
    assert_int_equal(seen.n_held, 1);
    result(0, 0);
    assert_int_equal(asker.told, UNANSWERED); /* replica's thread only wakes the loop */
    assert_int_equal(poll(&(struct pollfd){.fd = pending_fd(&fs), .events = POLLIN}, 1, 0), 1);
    assert_int_equal(seen.n_settled, 0);
    pending_woken(&fs);
    assert_int_equal(seen.told_before, 0);
    assert_false(seen.has_to_reply);
    assert_int_equal(seen.news, PENDING_ANNOUNCED);
    assert_int_equal(seen.n_held, 0);
}

static void the_kernel_drops_what_has_changed_before_the_caller_knows(void **state)
{
    (void)state;
    submit(&(struct pending_call){.changed = {5, 6}, .expected = 5});
    result(0, 8); /* another inode than the one that was meant */
    assert_int_equal(seen.n_dropped, 3);
    pending_drain(&fs);
}

static void an_undecided_error_is_left_to_settle(void **state)
{
    (void)state;
    submit(&(struct pending_call){.undecided = QE_CANCELED});
    result(QE_CANCELED, 0);
    assert_int_equal(asker.told, UNANSWERED);
    pending_drain(&fs);
    assert_true(seen.has_to_reply);
    assert_int_equal(asker.told, ECANCELED);
}

/* ---- Failure ------------------------------------------------------------------------------------------------------------------- */

static void a_killed_caller_does_not_wait_and_its_command_goes_on(void **state)
{
    (void)state;
    submit(&(struct pending_call){0});
    signal_caller(true);
    assert_int_equal(asker.told, EINTR);
    assert_int_equal(seen.n_settled, 0);
    assert_false(pending_none(&fs));
    result(0, 0);
    pending_drain(&fs);
    assert_false(seen.has_to_reply);
    assert_int_equal(seen.err, 0);
    assert_int_equal(seen.news, PENDING_ORPHAN); /* the kernel has told watchers nothing */
}

static void another_signal_changes_nothing(void **state)
{
    (void)state;
    submit(&(struct pending_call){0});
    signal_caller(false);
    assert_int_equal(asker.told, UNANSWERED);
    result(QE_NOSPC, 0);
    pending_drain(&fs);
    assert_int_equal(asker.told, ENOSPC);
    assert_int_equal(seen.n_applied, 0);
}

static void a_barrier_ends_in_time_whatever_replica_does(void **state)
{
    struct pollfd woken = {.fd = pending_fd(&fs), .events = POLLIN};

    (void)state;
    opt.timeout_ms = 1;
    pending_barrier(&fs, request(), on_settled, NULL);
    assert_int_equal(poll(&woken, 1, 10000), 1);
    pending_woken(&fs);
    assert_int_equal(asker.told, ETIMEDOUT);
    result(0, 0); /* too late: nobody is told twice */
    pending_drain(&fs);
    assert_false(seen.has_to_reply);
    assert_int_equal(seen.n_applied, 0); /* it was no command */
}

static void what_took_effect_is_not_called_a_failure_at_the_end(void **state)
{
    (void)state;
    pending_submit(&fs, &(struct store_command){0}, &(struct pending_call){.req = request(), .settle = on_settled});
    result(0, 0);
    assert_int_equal(asker.told, UNANSWERED);
    pending_end(&fs);
    assert_int_equal(asker.told, ETIMEDOUT); /* "it may have happened" */
    assert_false(seen.has_to_reply);
}

static void a_member_that_has_stopped_refuses_at_once(void **state)
{
    (void)state;
    fs.stage = FS_STOPPED;
    pending_barrier(&fs, request(), on_settled, NULL);
    assert_int_equal(asker.told, ESHUTDOWN);
    assert_int_equal(seen.err, QE_SHUTDOWN);
    assert_false(seen.has_to_reply);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_caller_is_told_before_the_loop_settles),
        TEST(the_kernel_drops_what_has_changed_before_the_caller_knows),
        TEST(an_undecided_error_is_left_to_settle),
        TEST(a_killed_caller_does_not_wait_and_its_command_goes_on),
        TEST(another_signal_changes_nothing),
        TEST(a_barrier_ends_in_time_whatever_replica_does),
        TEST(what_took_effect_is_not_called_a_failure_at_the_end),
        TEST(a_member_that_has_stopped_refuses_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
