/* The file .quorum/request, as an ordinary user drives it. An input is a list of steps: a byte that
 * says which, a size, and for a write its bytes. The tree has only root's directories "open" (0777)
 * and "shut" (0700). Each step gets one reply, a request runs once and whole, and nothing is read
 * or changed beyond the user's rights. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/common/served_socket.h"
#include "fs/mount/control/state.h"
#include "fs/mount/control/tree.h"
#include "fs/mount/file/inode.h"
#include "fs/mount/wait/work.h"
#include "fs/service/request/commit.h"
#include "tests/fuzz/fuzz.h"

#pragma GCC diagnostic ignored "-Wmissing-prototypes" /* of the functions for --wrap */

enum step { WRITE, READ, FINISH, REOPEN, FOREIGN_WRITE, FOREIGN_READ, STEPS };
enum { USER = 1000, OPEN_DIR = 40 + STORE_DIR, SHUT_DIR = 80 + STORE_DIR };

static struct fs_options opt = {.default_permissions = true};
static struct control control;
static struct inode_table inodes;
static struct fs fs = {.opt = &opt, .control = &control, .inodes = &inodes};
static struct fuse_ctx ctx;
static int n_unanswered, last_error;

static struct {
    struct fuse_file_info fi;
    size_t n_runs;
    bool is_spoiled; /* a write was refused */
} file;

static struct {
    work_run_cb run; /* NULL: no request runs */
    struct pending_call call;
} job;

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
#define BYTES(text) (const uint8_t *)(text), sizeof(text) - 1
#define PUT "\42\27\10\1\20\1\110\1\72\17\12\6open/f\20\244\203\2\72\1x"
#define ANSWER "\1\100\2\0\1\100"
    static const struct store_bytes seeds[] = {
        {BYTES("\0\40" SERVED_CALL PUT ANSWER)},
        {BYTES("\0\3cal\0\4l 1\n\0\31" PUT "\1\1\1\1\2\0\0\1x\1\100")},
        {BYTES("\0\40" SERVED_CALL PUT "\0\40" SERVED_CALL PUT ANSWER)},
        {BYTES("\0\40" SERVED_CALL PUT "\5\1\4\1x" ANSWER "\3\0\1\100")},
        {BYTES("\0\33" SERVED_CALL "\62\22\10\1\20\1\52\4open\62\6shut/f\1\1\3\0")},
        {BYTES("\0\14read status\n" ANSWER)}};

    if (i >= sizeof seeds / sizeof *seeds || seeds[i].len > max)
        return 0;
    memcpy(out, seeds[i].data, seeds[i].len);
    return seeds[i].len;
}

/* ---- The kernel ---- */

const struct fuse_ctx *__wrap_fuse_req_ctx(void)
{
    return &ctx;
}

void *__wrap_fuse_req_userdata(void)
{
    return &fs;
}

int __wrap_fuse_reply_err(fuse_req_t req, int error)
{
    invariant(req && n_unanswered-- > 0);
    last_error = error;
    return 0;
}

int __wrap_fuse_reply_buf(fuse_req_t req, const char *data, size_t size)
{
    char copy[UINT8_MAX];

    invariant(ctx.uid == USER && size <= sizeof copy);
    if (size)
        memcpy(copy, data, size);
    return __wrap_fuse_reply_err(req, 0);
}

void __wrap_pending_done_write(fuse_req_t req, int err)
{
    file.is_spoiled = file.is_spoiled || (err && !file.n_runs);
    (void)__wrap_fuse_reply_err(req, fs_errno(err));
}

bool __wrap_opened_reply_control(fuse_req_t req)
{
    return !__wrap_fuse_reply_err(req, 0);
}

int __wrap_perm_of_caller(fuse_req_t req, struct perm *out)
{
    (void)req;
    *out = (struct perm){.uid = ctx.uid, .gid = ctx.gid};
    return 0;
}

/* ---- The member ---- */

struct store_command __wrap_pending_with_names(const struct store_command *cmd)
{
    return *cmd;
}

void __wrap_work_start_request(struct fs *mount, work_run_cb run, uint64_t lane, bool is_heavy,
                               const struct pending_call *call)
{
    (void)mount, (void)lane, (void)is_heavy;
    invariant(ctx.uid == USER && !file.is_spoiled && !file.n_runs++ && !job.run);
    job.run = run;
    job.call = *call;
}

/* The other kinds would read the store. */
int __real_permit_call(struct request *r, const Qfr__Request *call);
int __wrap_permit_call(struct request *r, const Qfr__Request *call)
{
    return call->kind_case == QFR__REQUEST__KIND_CHANGE ||
                   call->kind_case == QFR__REQUEST__KIND_DRY_RUN
               ? __real_permit_call(r, call)
               : QE_NOTSUP;
}

int __wrap_store_getattr(struct store_reader *r, int64_t at, uint64_t ino, struct store_attr *out)
{
    (void)r, (void)at;
    *out = (struct store_attr){.ino = ino, .parent = STORE_ROOT_INO, .mode = S_IFDIR | 0700};
    out->mode |= ino == STORE_ROOT_INO ? 0055 : 0;
    out->mode |= ino == OPEN_DIR ? 0077 : 0;
    return 0;
}

int __wrap_store_lookup(struct store_reader *r, int64_t at, uint64_t parent, const char *name,
                        size_t len, struct store_attr *out)
{
    invariant(parent != SHUT_DIR);
    if (parent != STORE_ROOT_INO || len != 4)
        return QE_NOENT;
    if (!memcmp(name, "open", len))
        return __wrap_store_getattr(r, at, OPEN_DIR, out);
    return memcmp(name, "shut", len) ? QE_NOENT : __wrap_store_getattr(r, at, SHUT_DIR, out);
}

void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    (void)r;
    *out = (struct store_glance){.rev = 1, .max_value = 100, .level = STORE_LEVEL};
}

void __wrap_replica_status(struct replica *r, struct replica_status *out)
{
    (void)r;
    *out = (struct replica_status){0};
}

uint64_t __wrap_replica_new_ino(struct replica *r, enum store_kind kind)
{
    static uint64_t n = 100;

    (void)r;
    return ++n * 4 + kind;
}

int __wrap_commit_txn(struct request *r, const struct store_command *as, struct txn *t)
{
    (void)r;
    invariant(as->uid == USER);
    for (const struct txn_node *n = t->nodes; n; n = n->hh.next)
        invariant(n->fresh ? n->attr.uid == USER
                           : n->ino == OPEN_DIR && !(n->valid & ~(uint32_t)STORE_ATTR_MTIME));
    return 0;
}

#define RETURNS(type, function, value) \
    type __wrap_##function(void) \
    { \
        return value; \
    }

RETURNS(bool, replica_has_ino, true)
RETURNS(bool, work_stopping, false)
RETURNS(int, wait_for_newest, 0)
RETURNS(int, kernel_drop_file, 0)
RETURNS(int, txn_check_places, 0)
RETURNS(int, store_getxattr, QE_NODATA)
RETURNS(int, store_listxattr, 0)
RETURNS(int, store_whole, 0)
RETURNS(int, commit_grant_lease, QE_NOSPC)

/* ---- The steps ---- */

static fuse_req_t request_by(uid_t uid)
{
    ctx = (struct fuse_ctx){.uid = uid, .gid = uid};
    n_unanswered++;
    return (fuse_req_t)&ctx;
}

static void finish(void)
{
    const work_run_cb run = job.run;

    job.run = NULL;
    ctx.uid = USER;
    if (run)
        job.call.settle(&fs, job.call.req, run(&fs, NULL, job.call.data), 0, 0, job.call.data);
}

static void open_file(void)
{
    memset(&file, 0, sizeof file);
    control__request_view.open(request_by(USER), 0, &file.fi);
    invariant(last_error == 0);
}

/* The reader of a request that runs was killed. */
static void close_file(void)
{
    n_unanswered -= job.run != NULL;
    job.call.req = NULL;
    control__request_view.release(request_by(USER), 0, &file.fi);
    finish();
    invariant(n_unanswered == 0 && !control.requests.calls && !control.requests.users);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    open_file();
    for (size_t at = 2; at <= size; at += 2) {
        const enum step step = data[at - 2] % STEPS;
        const uid_t uid = step < FOREIGN_WRITE ? USER : 0;
        size_t n = data[at - 1];

        if (step == WRITE || step == FOREIGN_WRITE) {
            n = n < size - at ? n : size - at;
            control__request_view.write(request_by(uid), 0, (const char *)data + at, n, 0,
                                        &file.fi);
            at += n;
        } else if (step == READ || step == FOREIGN_READ) {
            control__request_view.read(request_by(uid), 0, n, 0, &file.fi);
        } else if (step == FINISH) {
            finish();
        } else {
            close_file();
            open_file();
        }
        invariant(uid == USER || last_error == EACCES);
        invariant(n_unanswered == (job.run != NULL));
    }
    close_file();
    return 0;
}
