#include "fs/mount/commit/extend.h"

#include <errno.h>
#include <stdlib.h>

#include "fs/mount/commit/commit.h"
#include "fs/mount/file/holder.h"
#include "fs/mount/file/mirror.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/wait/work.h"

struct waiting {
    struct extension write; /* `used` is a reference */
    fuse_ino_t node;
    int steps_left; /* telling the kernel, and the commit of a synchronous write */
    int err;        /* of the first step that has failed */
};

/* A mapping shows only at its first access, which a second lock owner may be about to make. */
bool extend_must_wait(const struct inode *in)
{
    return holder_locks(in) && (in->mapped || holder_has_several(in)) && mirror_is_kept(in);
}

static void step_done(struct fs *fs, void *data, int err)
{
    struct waiting *w = data;

    (void)fs;
    if (!w->err)
        w->err = err;
    if (--w->steps_left > 0)
        return;
    if (w->err)
        fuse_reply_err(w->write.req, fs_errno(w->err));
    else
        fuse_reply_write(w->write.req, w->write.size);
    handle_unref(w->write.used);
    free(w);
}

/* On a worker's thread. */
static int tell_kernel(struct fs *fs, struct store_reader *reader, void *data)
{
    const struct waiting *w = data;
    const struct extension *write = &w->write;

    (void)reader;
    kernel_raise_size(fs, w->node, write->off + (off_t)write->size, write->last_byte);
    return kernel_drop_range(fs, w->node, write->off, (off_t)write->size) ? 0 : QE_SHUTDOWN;
}

/* A daemon that stops takes no more pages under this lock, so the write is good all the same. */
static void told_kernel(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                        void *data)
{
    struct waiting *w = data;

    (void)req, (void)rev, (void)ino;
    mirror_end_write(w->write.used->in);
    step_done(fs, w, err == QE_SHUTDOWN ? 0 : err);
}

void extend_answer(const struct extension *write)
{
    struct waiting *w = malloc(sizeof *w);
    const struct commit_call commit = {.kind = COMMIT_FSYNC, .then = step_done, .data = w};

    if (!w) {
        draft_lose(write->writer, QE_NOMEM);
        fuse_reply_err(write->req, ENOMEM);
        return;
    }
    *w = (struct waiting){
        .write = *write, .node = write->used->in->node, .steps_left = write->sync ? 2 : 1};
    handle_ref(write->used);
    mirror_begin_write(write->used->in, write->off, write->size);
    if (write->sync)
        commit_start(write->writer, &commit);
    work_start(write->used->fs, tell_kernel, NULL, told_kernel, w);
}
