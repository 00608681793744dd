/* Open files and their commits: fs/mount/file/handle.c and fs/mount/commit/commit.c. The store is a real one. The way there is replaced: a command is kept, as
 * on its way to the cluster, until the test lets it be applied or refused. Thread ids are made up: 123 is a thread of process 120 in session 100. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "fs/mount/commit/commit.h"
#include "fs/mount/file/loss.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/inotify/replay.h"
#include "fs/mount/tree/tree.h"
#include "tests/unit/store/kit.h"

/* ---- Fixture ------------------------------------------------------------------------------------------------------------------- */

enum { SENT_MAX = 16, ROOT = STORE_ROOT_INO, UNANSWERED = -1, MAKER = 111, SAME_SESSION = 121, STRANGER = 211 };

struct asker { /* what fuse_req_t points to */
    struct fuse_ctx ctx;
    int told;          /* the errno of the reply, or UNANSWERED */
};

static struct sent { /* on its way to the cluster */
    struct buf bytes;
    struct pending_call call;
} sent[SENT_MAX];
static size_t n_sent, n_arrived;
static int awaited;  /* for whom completions wake the loop */
static struct kit *kit;
static struct fs fs;
static struct fs_options opt;
static int replica; /* only its address counts */

void __wrap_pending_submit(struct fs *f, struct store_command *cmd, const struct pending_call *call);
void __wrap_pending_awaited(struct fs *f, int change);
int __wrap_fuse_reply_err(fuse_req_t req, int err);
int __wrap_fuse_reply_write(fuse_req_t req, size_t count);
const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req);
void *__wrap_fuse_req_userdata(fuse_req_t req);
int __wrap_fuse_req_getgroups(fuse_req_t req, int size, gid_t list[]);
int __wrap_replica_writable(struct replica *r);
void __wrap_replica_glance(struct replica *r, struct store_glance *out);
void __wrap_replay_closed(struct fs *f, uint64_t fh, uint64_t ino, int64_t rev);
pid_t __wrap_proc_session(pid_t tid);
pid_t __wrap_proc_tgid(pid_t tid);
bool __wrap_proc_is_in(pid_t tid, pid_t tgid);
bool __wrap_proc_has_threads(pid_t tid);

void __wrap_pending_submit(struct fs *f, struct store_command *cmd, const struct pending_call *call)
{
    struct store_command stamped = *cmd, stamp = kit_command(kit, cmd->ops, cmd->n_ops);

    (void)f;
    assert_true(n_sent < SENT_MAX);
    stamped.session = stamp.session;
    stamped.seq = stamp.seq;
    stamped.acked = stamp.acked;
    stamped.member = stamp.member;
    sent[n_sent].call = *call;
    assert_int_equal(store_command_encode(&stamped, &sent[n_sent++].bytes), 0);
}

void __wrap_pending_awaited(struct fs *f, int change)
{
    (void)f;
    awaited += change;
}

int __wrap_fuse_reply_err(fuse_req_t req, int err)
{
    struct asker *a = (struct asker *)req;

    assert_int_equal(a->told, UNANSWERED);
    a->told = err;
    return 0;
}

int __wrap_fuse_reply_write(fuse_req_t req, size_t count)
{
    (void)count;
    return __wrap_fuse_reply_err(req, 0);
}

const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req)
{
    return &((struct asker *)req)->ctx;
}

void *__wrap_fuse_req_userdata(fuse_req_t req)
{
    (void)req;
    return &fs;
}

int __wrap_fuse_req_getgroups(fuse_req_t req, int size, gid_t list[])
{
    (void)req, (void)size, (void)list;
    return 0;
}

int __wrap_replica_writable(struct replica *r)
{
    (void)r;
    return 0;
}

void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    (void)r;
    store_glance(kit->s, out);
}

void __wrap_replay_closed(struct fs *f, uint64_t fh, uint64_t ino, int64_t rev)
{
    (void)f, (void)fh, (void)ino, (void)rev;
}

pid_t __wrap_proc_session(pid_t tid)
{
    return tid / 100 * 100;
}

pid_t __wrap_proc_tgid(pid_t tid)
{
    return tid / 10 * 10;
}

bool __wrap_proc_is_in(pid_t tid, pid_t tgid)
{
    return __wrap_proc_tgid(tid) == tgid;
}

bool __wrap_proc_has_threads(pid_t tid)
{
    return tid % 10;
}

static int setup(void **state)
{
    void *made = NULL;

    if (kit_setup(&made))
        return -1;
    *state = kit = made;
    n_sent = n_arrived = 0;
    memset(&fs, 0, sizeof fs);
    fs.opt = &opt;
    fs.replica = (struct replica *)&replica;
    fs.reader = kit->r;
    return inode_open_table(&fs);
}

static int teardown(void **state)
{
    assert_int_equal(n_arrived, n_sent);
    assert_int_equal(awaited, 0);
    for (size_t i = 0; i < n_sent; i++)
        buf_fini(&sent[i].bytes);
    memset(sent, 0, sizeof sent);
    loss_close(&fs);
    assert_int_equal(atomic_load(&fs.n_open), 0);
    assert_int_equal(atomic_load(&fs.n_dirty), 0);
    assert_int_equal(atomic_load(&fs.dirty_bytes), 0);
    assert_int_equal(atomic_load(&fs.inodes->content_bytes), 0);
    inode_close_table(&fs);
    return kit_teardown(state);
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------------- */

static fuse_req_t request(struct asker *a, pid_t tid, uid_t uid)
{
    *a = (struct asker){.ctx = {.pid = tid, .uid = uid, .gid = uid}, .told = UNANSWERED};
    return (fuse_req_t)a;
}

/* open(2) with O_CREAT of a name that nobody has. */
static struct handle *create_by(pid_t tid, uid_t uid, const char *name, int flags)
{
    const struct store_op op = {.parent = ROOT, .mode = 0644, .uid = uid, .gid = uid};
    struct inode *in = inode_add(&fs, kit_ino(kit, STORE_FILE));
    struct handle *h;
    struct asker a;

    assert_int_equal(file_create_pending(request(&a, tid, uid), in, &op, name, flags | O_CREAT, &h), 0);
    return h;
}

static struct handle *create(const char *name)
{
    return create_by(MAKER, 0, name, O_WRONLY);
}

static struct handle *open_node(uint64_t node, pid_t tid, int flags)
{
    const struct fuse_ctx ctx = {.pid = tid};
    struct handle *h;

    assert_int_equal(file_open_handle(&fs, inode_add(&fs, node), flags, &ctx, false, &h), 0);
    return h;
}

static struct handle *open_name(const char *name, pid_t tid, int flags)
{
    return open_node(kit_lookup(kit, STORE_HEAD, ROOT, name), tid, flags);
}

static void write_at(struct handle *h, off_t off, const char *text)
{
    assert_int_equal(handle_write(h, text, strlen(text), off, false), 0);
}

static void expect_read(struct handle *h, off_t off, size_t size, const char *text)
{
    const void *data;
    size_t len;

    assert_int_equal(handle_read(h, size, off, &data, &len), 0);
    assert_int_equal(len, strlen(text));
    assert_memory_equal(data, text, len);
}

/* The oldest command on its way comes to that result, as pending.c would tell it. */
static void arrives(int err, int64_t rev, uint64_t ino)
{
    const struct pending_call *c = &sent[n_arrived++].call;
    bool done = c->req && c->done && !(err && err == c->undecided);

    if (done)
        c->done(c->req, err, ino, c->arg);
    c->settle(&fs, done ? NULL : c->req, err, rev, ino, c->data);
}

static void is_applied(void)
{
    const struct buf *b = &sent[n_arrived].bytes;

    assert_true(n_arrived < n_sent);
    assert_int_equal(kit_apply_encoded(kit, &(struct store_bytes){b->data, b->len}, 1), 0);
    arrives(kit->res.err, kit->res.rev, kit->res.ino);
}

static void is_refused(int err)
{
    assert_true(n_arrived < n_sent);
    arrives(err, 0, 0);
}

/* fsync(2): the errno, when all that was sent is applied. */
static int fsync_now(struct handle *h)
{
    struct asker a;

    commit_fsync(request(&a, h->tid, h->uid), h);
    while (n_arrived < n_sent)
        is_applied();
    return a.told;
}

static void close_file(struct handle *h)
{
    h->released = true;
    commit_abandon(h);
    handle_unref(h);
}

static void expect_content(const char *name, const char *text)
{
    kit_assert_content(kit, STORE_HEAD, kit_lookup(kit, STORE_HEAD, ROOT, name), text);
}

/* ---- New files ----------------------------------------------------------------------------------------------------------------- */

static void a_new_file_is_its_sessions_until_it_is_committed(void **state)
{
    struct handle *h = create("f"), *reader;
    uint64_t node = h->in->node;

    (void)state;
    write_at(h, 0, "text");
    assert_non_null(creation_find(&fs, 0, ROOT, "f", __wrap_proc_session(SAME_SESSION)));
    assert_null(creation_find(&fs, 0, ROOT, "f", __wrap_proc_session(STRANGER)));
    reader = open_node(node, SAME_SESSION, O_RDONLY);
    expect_read(reader, 0, 9, "text");
    assert_int_equal(kit_lookup(kit, STORE_HEAD, ROOT, "f"), 0);
    assert_int_equal(fsync_now(h), 0);
    expect_content("f", "text");
    assert_int_equal(h->in->making, CREATION_NONE);
    expect_read(reader, 0, 9, "text");
    close_file(reader);
    close_file(h);
}

static void what_is_written_during_the_first_commit_comes_behind_it(void **state)
{
    struct handle *h = create("f"), *other = open_node(h->in->node, SAME_SESSION, O_WRONLY | O_APPEND);
    struct asker first, second, third;

    (void)state;
    write_at(h, 0, "one ");
    commit_fsync(request(&first, MAKER, 0), h);
    write_at(h, 4, "two ");
    commit_fsync(request(&second, MAKER, 0), h);
    write_at(other, 0, "three");
    commit_fsync(request(&third, SAME_SESSION, 0), other);
    assert_int_equal(n_sent, 1); /* only its result says which inode has the name */
    is_applied();
    assert_int_equal(first.told, 0);
    assert_int_equal(second.told, UNANSWERED);
    is_applied();
    is_applied();
    assert_int_equal(second.told, 0);
    assert_int_equal(third.told, 0);
    expect_content("f", "one two three");
    close_file(other);
    close_file(h);
}

static void a_name_that_somebody_else_took_gets_the_edits(void **state)
{
    struct handle *h = create_by(MAKER, 0, "f", O_WRONLY | O_APPEND);
    uint64_t node = h->in->node;

    (void)state;
    write_at(h, 0, " mine");
    assert_int_equal(kit_put(kit, ROOT, "f", "theirs"), 0);
    assert_int_equal(fsync_now(h), 0);
    expect_content("f", "theirs mine");
    assert_int_equal(inode_ino(&fs, node), kit_lookup(kit, STORE_HEAD, ROOT, "f"));
    write_at(h, 0, " too");
    assert_int_equal(fsync_now(h), 0);
    expect_content("f", "theirs mine too");
    close_file(h);
}

static void a_file_that_its_maker_could_not_have_opened_stays_as_it_is(void **state)
{
    struct handle *h = create_by(MAKER, 4321, "f", O_WRONLY | O_TRUNC);

    (void)state;
    write_at(h, 0, "mine");
    assert_int_equal(kit_put(kit, ROOT, "f", "theirs"), 0); /* another user's, 0644 */
    assert_int_equal(fsync_now(h), EACCES);
    expect_content("f", "theirs");
    write_at(h, 0, "again");
    assert_int_equal(fsync_now(h), EACCES);
    expect_content("f", "theirs");
    close_file(h);
}

static void the_new_file_of_a_killed_writer_never_was(void **state)
{
    struct handle *h = create("f"), *other = open_node(h->in->node, SAME_SESSION, O_WRONLY);

    (void)state;
    write_at(h, 0, "half a sen");
    close_file(h); /* drops what is left */
    assert_int_equal(other->in->making, CREATION_GONE);
    write_at(other, 0, "more");
    assert_int_equal(fsync_now(other), ESTALE);
    assert_int_equal(n_sent, 0);
    assert_null(creation_find(&fs, 0, ROOT, "f", PROC_ANY_SESSION));
    close_file(other);
}

static void an_unlinked_new_file_is_written_in_vain_but_not_wrongly(void **state)
{
    struct handle *h = create("f");

    (void)state;
    write_at(h, 0, "temporary");
    creation_end(&fs, h->in, 0);
    assert_int_equal(fsync_now(h), 0);
    assert_int_equal(n_sent, 0);
    close_file(h);
}

/* The result of the commit was never heard, but the file is there. */
static void a_file_that_is_found_after_all_is_an_ordinary_one(void **state)
{
    struct handle *h = create("f");
    struct inode *in = h->in;
    struct asker a;

    (void)state;
    inode_remember(in);
    write_at(h, 0, "text");
    commit_fsync(request(&a, MAKER, 0), h);
    is_refused(QE_TIMEDOUT);
    assert_int_equal(a.told, ETIMEDOUT);
    assert_true(creation_is_private(&fs, in));
    close_file(h);
    inode_remember(in);
    assert_false(creation_is_private(&fs, in));
}

/* ---- Commits that fail --------------------------------------------------------------------------------------------------------- */

static void no_part_of_a_new_content_is_published(void **state)
{
    struct handle *h;
    struct asker a;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", "the old content"), 0);
    h = open_name("f", MAKER, O_WRONLY | O_TRUNC);
    write_at(h, 0, "begin");
    commit_fsync(request(&a, MAKER, 0), h);
    write_at(h, 5, "rest"); /* into the old content it would be a mixture */
    is_refused(QE_NOSPC);
    assert_int_equal(a.told, ENOSPC);
    assert_int_equal(h->broken, QE_NOSPC); /* file.c refuses further writes */
    assert_int_equal(fsync_now(h), ENOSPC);
    assert_int_equal(n_sent, 1);
    expect_content("f", "the old content");
    assert_int_equal(handle_truncate(h, 0), 0); /* begun anew */
    assert_int_equal(h->broken, 0);
    write_at(h, 0, "new");
    assert_int_equal(fsync_now(h), 0);
    expect_content("f", "new");
    close_file(h);
}

static void a_failed_append_does_not_take_the_next_one_with_it(void **state)
{
    struct handle *h;
    struct asker a;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "log", "a"), 0);
    h = open_name("log", MAKER, O_WRONLY | O_APPEND);
    write_at(h, 0, "b");
    commit_fsync(request(&a, MAKER, 0), h);
    write_at(h, 0, "c");
    is_refused(QE_TIMEDOUT);
    assert_int_equal(a.told, ETIMEDOUT);
    assert_int_equal(fsync_now(h), 0);
    expect_content("log", "ac");
    close_file(h);
}

/* Nobody waits for the commit of a file that is gone. */
static void a_failure_that_nobody_was_told_is_told_by_the_next_fsync(void **state)
{
    const struct commit_call unheard = {.kind = COMMIT_UNASKED};
    struct handle *h, *other;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", "old"), 0);
    h = open_name("f", MAKER, O_WRONLY);
    write_at(h, 0, "new");
    commit_start(h, &unheard);
    is_refused(QE_NOSPC);
    close_file(h);
    other = open_name("f", STRANGER, O_WRONLY);
    other->uid = 1000; /* another user's */
    assert_int_equal(fsync_now(other), 0);
    other->uid = 0;
    assert_int_equal(fsync_now(other), ENOSPC);
    assert_int_equal(fsync_now(other), 0);
    assert_int_equal(atomic_load(&fs.failed_commits), 1);
    close_file(other);
}

static void an_fsync_waits_for_what_another_one_has_sent(void **state)
{
    struct handle *h;
    struct asker a, b;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", ""), 0);
    h = open_name("f", MAKER, O_WRONLY);
    write_at(h, 0, "text");
    commit_fsync(request(&a, MAKER, 0), h);
    commit_fsync(request(&b, MAKER, 0), h);
    assert_int_equal(b.told, UNANSWERED);
    assert_int_equal(awaited, 1);
    is_refused(QE_NOSPC);
    assert_int_equal(a.told, ENOSPC);
    assert_int_equal(b.told, ENOSPC); /* its data is not there, either */
    close_file(h);
}

/* ---- What open files show ------------------------------------------------------------------------------------------------------ */

static void appends_of_two_writers_both_stay(void **state)
{
    struct handle *h, *other;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "log", "0"), 0);
    h = open_name("log", MAKER, O_WRONLY | O_APPEND);
    other = open_name("log", STRANGER, O_WRONLY | O_APPEND);
    write_at(h, 0, "1");
    write_at(other, 0, "2");
    assert_int_equal(fsync_now(other), 0);
    assert_int_equal(fsync_now(h), 0);
    expect_content("log", "021");
    close_file(h);
    close_file(other);
}

static void a_reader_finishes_what_it_has_begun(void **state)
{
    struct handle *h;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", "old text"), 0);
    h = open_name("f", STRANGER, O_RDONLY);
    expect_read(h, 0, 4, "old ");
    assert_int_equal(kit_put(kit, ROOT, "f", "NEW TEXT, LONGER"), 0);
    expect_read(h, 4, 99, "text");
    expect_read(h, 8, 99, "");
    expect_read(h, 0, 99, "NEW TEXT, LONGER");
    close_file(h);
}

/* `program >log 2>log`: one process empties the file twice, and writes through both. */
static void a_process_does_not_empty_what_it_writes_itself(void **state)
{
    struct handle *out, *err;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "log", "old"), 0);
    out = open_name("log", MAKER, O_WRONLY | O_TRUNC | O_APPEND);
    err = open_name("log", MAKER, O_WRONLY | O_TRUNC | O_APPEND);
    write_at(out, 0, "out");
    assert_int_equal(fsync_now(out), 0);
    write_at(err, 0, "err");
    assert_int_equal(fsync_now(err), 0);
    expect_content("log", "outerr");
    close_file(out);
    close_file(err);
}

static void a_write_that_would_not_fit_fails_at_once(void **state)
{
    struct store_glance g;
    struct handle *h;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", "old"), 0);
    store_glance(kit->s, &g);
    h = open_name("f", MAKER, O_WRONLY);
    assert_int_equal(handle_write(h, "x", 1, g.max_value, false), QE_FBIG);
    assert_int_equal(handle_truncate(h, g.max_value + 1), QE_FBIG);
    assert_int_equal(fsync_now(h), 0);
    assert_int_equal(n_sent, 0);
    close_file(h);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_new_file_is_its_sessions_until_it_is_committed),
        TEST(what_is_written_during_the_first_commit_comes_behind_it),
        TEST(a_name_that_somebody_else_took_gets_the_edits),
        TEST(a_file_that_its_maker_could_not_have_opened_stays_as_it_is),
        TEST(the_new_file_of_a_killed_writer_never_was),
        TEST(an_unlinked_new_file_is_written_in_vain_but_not_wrongly),
        TEST(a_file_that_is_found_after_all_is_an_ordinary_one),
        TEST(no_part_of_a_new_content_is_published),
        TEST(a_failed_append_does_not_take_the_next_one_with_it),
        TEST(a_failure_that_nobody_was_told_is_told_by_the_next_fsync),
        TEST(an_fsync_waits_for_what_another_one_has_sent),
        TEST(appends_of_two_writers_both_stay),
        TEST(a_reader_finishes_what_it_has_begun),
        TEST(a_process_does_not_empty_what_it_writes_itself),
        TEST(a_write_that_would_not_fit_fails_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
