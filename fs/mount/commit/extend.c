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
};

/* A mapping shows only at its first access, and a second lock owner may be about to make it. */
bool extend_must_wait(const struct handle *used)
{
    const struct file_lock *first = holder_locks(used->in);

    for (const struct file_lock *l = first; l; l = l->next)
        if (used->in->mapped || l->owner != first->owner)
            return true;
    return false;
}

static void finish(struct waiting *w, int err)
{
    mirror_end_write(w->write.used->in);
    if (err)
        fuse_reply_err(w->write.req, fs_errno(err));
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
    (void)fs, (void)req, (void)rev, (void)ino;
    finish(data, err == QE_SHUTDOWN ? 0 : err);
}

static void written(struct fs *fs, void *data, int err)
{
    if (err || fs->stage == FS_STOPPED)
        finish(data, err);
    else
        work_start(fs, tell_kernel, NULL, told_kernel, data);
}

void extend_answer(const struct extension *write)
{
    struct waiting *w = malloc(sizeof *w);
    const struct commit_call commit = {.kind = COMMIT_FSYNC, .then = written, .data = w};

    if (!w) {
        draft_lose(write->writer, QE_NOMEM);
        fuse_reply_err(write->req, ENOMEM);
        return;
    }
    *w = (struct waiting){.write = *write, .node = write->used->in->node};
    handle_ref(write->used);
    mirror_begin_write(write->used->in, write->off, write->size);
    if (write->sync)
        commit_start(write->writer, &commit);
    else
        written(write->used->fs, w, 0);
}
