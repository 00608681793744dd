/* libfuse does not tell which request a reply belongs to, only its thread. A thread waits for one
 * request at a time, so the last request of each thread is kept. */
#include "fs/mount/host/failure.h"

#include <errno.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { THREADS_KEPT = 256 }; /* a thread that has lost its place is logged without a path */

struct last_request {
    uint32_t thread, opcode; /* opcode 0: there is none */
    uint64_t node;
    char name[STORE_NAME_MAX + 1]; /* in that directory, or of an attribute; "": it has none */
};

struct failure {
    struct last_request request;
    int error;
    const char *function; /* that has replied */
    uid_t uid;
    pid_t pid;
};

struct failures {
    pthread_t loop;
    const struct failure_hooks *hooks;
    pthread_mutex_t lock; /* for `requests`: the store's thread replies, too */
    struct last_request requests[THREADS_KEPT]; /* by thread id */
};

/* Only the first name of a request is taken: the target of a link and the value of an attribute
 * follow it. */
static const struct call {
    const char *name;
    bool has_name, is_of_attribute;
    size_t name_offset; /* behind the header */
} calls[FUSE_COPY_FILE_RANGE + 1] = {
    [FUSE_LOOKUP] = {.name = "lookup", .has_name = true},
    [FUSE_GETATTR] = {.name = "stat"},
    [FUSE_SETATTR] = {.name = "setattr"},
    [FUSE_READLINK] = {.name = "readlink"},
    [FUSE_SYMLINK] = {.name = "symlink", .has_name = true},
    [FUSE_MKNOD] = {"mknod", true, false, sizeof(struct fuse_mknod_in)},
    [FUSE_MKDIR] = {"mkdir", true, false, sizeof(struct fuse_mkdir_in)},
    [FUSE_UNLINK] = {.name = "unlink", .has_name = true},
    [FUSE_RMDIR] = {.name = "rmdir", .has_name = true},
    [FUSE_RENAME] = {"rename", true, false, sizeof(struct fuse_rename_in)},
    [FUSE_RENAME2] = {"rename", true, false, sizeof(struct fuse_rename2_in)},
    [FUSE_LINK] = {"link", true, false, sizeof(struct fuse_link_in)},
    [FUSE_OPEN] = {.name = "open"},
    [FUSE_CREATE] = {"create", true, false, sizeof(struct fuse_create_in)},
    [FUSE_READ] = {.name = "read"},
    [FUSE_WRITE] = {.name = "write"},
    [FUSE_FSYNC] = {.name = "fsync"},
    [FUSE_FLUSH] = {.name = "close"},
    [FUSE_STATFS] = {.name = "statfs"},
    [FUSE_SETXATTR] = {"setxattr", true, true, 2 * sizeof(uint32_t)},
    [FUSE_GETXATTR] = {"getxattr", true, true, sizeof(struct fuse_getxattr_in)},
    [FUSE_LISTXATTR] = {.name = "listxattr"},
    [FUSE_REMOVEXATTR] = {"removexattr", true, true, 0},
    [FUSE_OPENDIR] = {.name = "opendir"},
    [FUSE_READDIR] = {.name = "readdir"},
    [FUSE_GETLK] = {.name = "getlk"},
    [FUSE_SETLK] = {.name = "lock"},
    [FUSE_SETLKW] = {.name = "lock"},
    [FUSE_COPY_FILE_RANGE] = {.name = "copy_file_range"},
};

int failure_open(struct fs *fs, const struct failure_hooks *hooks)
{
    fs->failures = calloc(1, sizeof *fs->failures);
    if (!fs->failures)
        return QE_NOMEM;
    fs->failures->loop = pthread_self();
    fs->failures->hooks = hooks;
    pthread_mutex_init(&fs->failures->lock, NULL);
    return 0;
}

void failure_close(struct fs *fs)
{
    pthread_mutex_destroy(&fs->failures->lock);
    free(fs->failures);
    fs->failures = NULL;
}

/* The header of a copy names its source, but it is the write that fails. */
static uint64_t node_of(const struct fuse_in_header *header)
{
    const struct fuse_copy_file_range_in *copy = (const void *)(header + 1);

    return header->opcode == FUSE_COPY_FILE_RANGE ? copy->nodeid_out : header->nodeid;
}

void failure_begin_request(struct fs *fs, const struct fuse_buf *request)
{
    const struct fuse_in_header *header = request->mem;
    const struct call *call = &calls[header->opcode <= FUSE_COPY_FILE_RANGE ? header->opcode : 0];
    const size_t at = sizeof *header + call->name_offset;
    struct last_request *last = &fs->failures->requests[header->pid % THREADS_KEPT];
    const char *name = (const char *)request->mem + at;
    size_t len = call->has_name && at < header->len ? strnlen(name, header->len - at) : 0;

    if (!call->name)
        return;
    len = len < STORE_NAME_MAX ? len : STORE_NAME_MAX;
    pthread_mutex_lock(&fs->failures->lock);
    last->thread = header->pid;
    last->opcode = header->opcode;
    last->node = node_of(header);
    memcpy(last->name, name, len);
    last->name[len] = 0;
    pthread_mutex_unlock(&fs->failures->lock);
}

/* All callers outside of our pid namespace have the id 0. So a later reply to one of them cannot be
 * matched with its request. */
void failure_end_request(struct fs *fs)
{
    struct last_request *last = &fs->failures->requests[0];

    if (last->thread != 0 || last->opcode == 0)
        return;
    pthread_mutex_lock(&fs->failures->lock);
    last->opcode = 0;
    pthread_mutex_unlock(&fs->failures->lock);
}

/* What the error means on this file system. NULL: no more than it says. */
static const char *reason_of(int error, bool is_of_attribute)
{
    switch (error) {
    case EFBIG:
        return "the file would be larger than the setting max-value";
    case ENOSPC:
        if (is_of_attribute)
            return "the file has too many extended attributes, or the quota is reached";
        return "the quota is reached, or a disk is full (see quorumfs status)";
    case ETIMEDOUT:
        return "the cluster did not answer within the setting timeout (see quorumfs status)";
    case ESTALE:
        return "the file, revision, lease or lock that it refers to is gone";
    case EROFS:
        return "this mount may not write there, or the path is a read-only part of .quorum";
    case ECANCELED:
        return "a condition is false, or something that was read has changed";
    default:
        return NULL;
    }
}

static void put_path(struct fs *fs, const struct last_request *last, struct buf *out)
{
    const bool has_entry = *last->name && !calls[last->opcode].is_of_attribute;

    if (fs_is_control(last->node))
        buf_printf(out, "/.quorum%s", last->node == FS_CONTROL_ROOT ? "" : "/...");
    else if (last->node != STORE_ROOT_INO)
        fs->failures->hooks->put_path(fs, last->node, out);
    if (has_entry || !out->len)
        buf_printf(out, "/%s", has_entry ? last->name : "");
}

void failure_tell(struct fs *fs, struct failure *f)
{
    const struct last_request *request = &f->request;
    const struct call *call = &calls[request->opcode];
    const char *reason = reason_of(f->error, call->is_of_attribute);
    struct buf path = {0};

    if (call->name)
        put_path(fs, request, &path);
    if (call->name && !fs_is_control(request->node) && (f->error == EFBIG || f->error == ENOSPC))
        fs->failures->hooks->on_limit(fs, f->uid, buf_cstr(&path), reason);
    log_debug("call", "%s failed path=\"%s\"%s%s uid=%u pid=%d in=%s: %s%s%s",
              call->name ? call->name : "a call", buf_cstr(&path),
              call->is_of_attribute ? " attribute=" : "",
              call->is_of_attribute ? request->name : "", (unsigned)f->uid, (int)f->pid,
              f->function, strerror(f->error), reason ? ": " : "", reason ? reason : "");
    buf_fini(&path);
    free(f);
}

/* Without memory the call fails all the same, and only its cause is not told. */
static void report(fuse_req_t req, int error, const char *function)
{
    struct fs *fs = fs_of(req);
    struct failures *all = fs->failures;
    const struct fuse_ctx *caller = fuse_req_ctx(req);
    const struct last_request *last = &all->requests[(uint32_t)caller->pid % THREADS_KEPT];
    const bool is_loop = pthread_equal(pthread_self(), all->loop);
    struct failure *f = malloc(sizeof *f);

    if (!f)
        return;
    *f = (struct failure){
        .error = error, .function = function, .uid = caller->uid, .pid = caller->pid};
    pthread_mutex_lock(&all->lock);
    if (last->thread == (uint32_t)caller->pid && (caller->pid != 0 || is_loop))
        f->request = *last;
    pthread_mutex_unlock(&all->lock);
    if (is_loop)
        failure_tell(fs, f);
    else if (all->hooks->post(fs, f))
        free(f);
}

/* The kernel asks for attributes that no file has before most writes, so ENODATA is left out. */
int failure_reply(fuse_req_t req, int error, const char *function)
{
    const bool is_wanted = error == EFBIG || error == ENOSPC ||
                           (error && error != ENODATA && log_is_on(LOG_LEVEL_DEBUG));

    if (is_wanted && fs_of(req)->failures)
        report(req, error, function);
    return (fuse_reply_err)(req, error);
}
