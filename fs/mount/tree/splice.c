/* The kernel reads pages ahead, so the caller of a READ need not be waiting for it. It may be in
 * execve(2), where a look at it blocks (host/README.md). So each look has a detached thread, and
 * the request is served without the result if that comes too late. */
#include "fs/mount/tree/splice.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "fs/mount/file/handle.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/tree/tree.h"
#include "fs/mount/wait/until.h"
#include "store/base/units.h"
#include "store/base/failpoint.h"

enum { THREADS_MAX = 256, PAUSE_FIRST_NS = 20000, PAUSE_MAX_NS = 5000000 };
enum verdict { UNDECIDED, SERVE, REFUSE };

struct page_read {
    atomic_int refs; /* of the request and of the thread */
    _Atomic enum verdict verdict;
    pid_t tid;
    int wake; /* owned by the thread, which may outlive the mount */
    splice_serve_cb serve;
    fuse_ino_t node;
    size_t size;
    off_t off;
    struct fuse_file_info fi;
};

static atomic_int n_threads;

static void page_read_unref(struct page_read *r)
{
    if (atomic_fetch_sub(&r->refs, 1) == 1)
        free(r);
}

static void *look_at_caller(void *data)
{
    struct page_read *r = data;
    struct timespec pause = {.tv_nsec = PAUSE_FIRST_NS};
    bool splices;

    (void)FAILPOINT("fs.splice.look");
    while (proc_see_splice(r->tid, &splices) == PROC_CALL_AWAKE && atomic_load(&r->refs) > 1) {
        nanosleep(&pause, NULL);
        if (pause.tv_nsec < PAUSE_MAX_NS)
            pause.tv_nsec *= 2;
    }
    atomic_store(&r->verdict, splices ? REFUSE : SERVE);
    eventfd_write(r->wake, 1);
    close(r->wake);
    page_read_unref(r);
    atomic_fetch_sub(&n_threads, 1);
    return NULL;
}

static bool start_look(struct fs *fs, struct page_read *r)
{
    pthread_t thread;

    r->wake = pending_dup_wake(fs);
    if (r->wake < 0)
        return false;
    if (atomic_fetch_add(&n_threads, 1) < THREADS_MAX &&
        !pthread_create(&thread, NULL, look_at_caller, r)) {
        pthread_detach(thread);
        return true;
    }
    atomic_fetch_sub(&n_threads, 1);
    close(r->wake);
    return false;
}

static int64_t end_ns(struct fs *fs, const void *data)
{
    const struct page_read *r = data;

    (void)fs;
    return r->verdict == UNDECIDED ? INT64_MAX : 0;
}

static void answer(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct page_read *r = data;

    (void)fs, (void)rev, (void)ino;
    if (req && err)
        fuse_reply_err(req, fs_errno(err));
    else if (req && r->verdict == REFUSE)
        fuse_reply_err(req, EINVAL);
    else if (req)
        r->serve(req, r->node, r->size, r->off, &r->fi);
    page_read_unref(r);
}

static void serve_or_refuse(fuse_req_t req, fuse_ino_t node, size_t size, off_t off,
                            struct fuse_file_info *fi, splice_serve_cb serve)
{
    const pid_t tid = fuse_req_ctx(req)->pid;
    struct page_read *r = tid > 0 && kernel_reads_page(fi) ? malloc(sizeof *r) : NULL;

    if (r)
        *r = (struct page_read){.refs = 2,
                                .tid = tid,
                                .serve = serve,
                                .node = node,
                                .size = size,
                                .off = off,
                                .fi = *fi};
    if (r && start_look(fs_of(req), r)) {
        until_wait(req, &(struct until_call){
                            .end_ns = end_ns, .settle = answer, .data = r, .longest_ns = SECOND});
        return;
    }
    free(r);
    serve(req, node, size, off, fi);
}

/* Programs turn to read(2) only before they have copied anything. Behind the start of a file, they
 * may have copied pages that were read for somebody else. */
static bool may_refuse(const struct handle *h, off_t off)
{
    return !h->writable && !h->paged && (off == 0 || !h->in->mapped);
}

void splice_read_pages(fuse_req_t req, fuse_ino_t node, size_t size, off_t off,
                       struct fuse_file_info *fi)
{
    if (may_refuse((const struct handle *)(uintptr_t)fi->fh, off))
        serve_or_refuse(req, node, size, off, fi, file_read);
    else
        file_read(req, node, size, off, fi);
}

void splice_read_view(fuse_req_t req, fuse_ino_t node, size_t size, off_t off,
                      struct fuse_file_info *fi, splice_serve_cb serve)
{
    if (off == 0)
        serve_or_refuse(req, node, size, off, fi, serve);
    else
        serve(req, node, size, off, fi);
}
