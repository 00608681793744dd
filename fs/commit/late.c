#include "fs/commit/late.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <stdlib.h>
#include <string.h>

#include "fs/commit/flock.h"
#include "fs/commit/locked.h"
#include "fs/commit/order.h"
#include "fs/host/drops.h"
#include "fs/inotify/replay.h"

struct late_request {
    struct late_request *next;
    struct fuse_buf buf; /* owns its memory */
    struct drops_cut cut;
};

struct late {
    size_t n;            /* commits that nobody waits for and that are on their way */
    bool look;           /* one of them was settled since late_serve looked */
    uint64_t n_commits;  /* fs->n_commits when late_serve looked */
    struct late_request *first, **last;
};

void late_begin(struct fs *fs, struct inode *in)
{
    in->n_late++;
    fs->late->n++;
}

void late_end(struct fs *fs, struct inode *in)
{
    in->n_late--;
    fs->late->n--;
    fs->late->look = true;
}

/* Requests that name a file. Those of open files (READ, WRITE) already have the content that they
 * need. */
static bool is_about_files(uint32_t opcode)
{
    switch (opcode) {
    case FUSE_LOOKUP:
    case FUSE_GETATTR:
    case FUSE_SETATTR:
    case FUSE_OPEN:
    case FUSE_CREATE:
    case FUSE_OPENDIR:
    case FUSE_UNLINK:
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_GETXATTR:
    case FUSE_SETXATTR:
        return true;
    default:
        return false;
    }
}

/* Whether such a commit changes the node: the file itself, or the directory of a new file. */
static bool is_late(struct fs *fs, uint64_t node)
{
    const struct inode *in = inode_find(fs, node);

    if (in && in->n_late)
        return true;
    for (const struct creation *c = fs->inodes->creations; c; c = c->next)
        if (c->in->n_late && c->parent == (in ? in->ino : node))
            return true;
    return false;
}

/* The arguments of a request, as far as they are needed here. */
union arguments {
    struct fuse_read_in read;
    struct fuse_write_in write;
    struct fuse_getattr_in getattr;
    struct fuse_setattr_in setattr;
    struct fuse_open_in open;
    struct fuse_copy_file_range_in copy;
};

static bool waits_to_use(uint64_t fh)
{
    return fh != REPLAY_FH && locked_before_use((struct handle *)(uintptr_t)fh);
}

/* A truncation only has to come behind the edits of the others. So it waits until they are sent,
 * not until they are committed: the kernel writes no pages back until it is answered. */
static bool waits_to_cut(struct inode *in, pid_t tid, const struct fuse_setattr_in *set)
{
    if (!(set->valid & FATTR_FH))
        return locked_before_cut(in, tid) && locked_has_unsent(in, NULL);
    return waits_to_use(set->fh) && locked_has_unsent(in, (struct handle *)(uintptr_t)set->fh);
}

/* Begins the commits that a request for a file of the live tree has to wait for under a lock. Pages
 * of mappings never wait: the store thread may be waiting for them (pages.c). One switch. */
static bool waits_under_lock(struct fs *fs, const struct fuse_in_header *h, const union arguments *a)
{
    struct inode *in = inode_find(fs, h->nodeid);

    if (!in || fs_is_control(h->nodeid))
        return false;
    switch (h->opcode) {
    case FUSE_READ:
        return (a->read.read_flags & FUSE_READ_LOCKOWNER) && waits_to_use(a->read.fh);
    case FUSE_WRITE:
        return !(a->write.write_flags & FUSE_WRITE_CACHE) && waits_to_use(a->write.fh);
    case FUSE_COPY_FILE_RANGE:
        return waits_to_use(a->copy.fh_in) || (!fs_is_control(a->copy.nodeid_out) && waits_to_use(a->copy.fh_out));
    case FUSE_GETATTR:
        return locked_before_size(in, (pid_t)h->pid,
                                  a->getattr.getattr_flags & FUSE_GETATTR_FH ? (struct handle *)(uintptr_t)a->getattr.fh : NULL);
    case FUSE_SETATTR:
        return (a->setattr.valid & FATTR_SIZE) && waits_to_cut(in, (pid_t)h->pid, &a->setattr);
    case FUSE_OPEN:
        return (a->open.flags & O_TRUNC) && locked_before_cut(in, (pid_t)h->pid);
    default:
        return false;
    }
}

/* The open file through which a request reads, writes or seeks, if it can write; else NULL. */
static const struct handle *writer_used(const struct fuse_in_header *h, const union arguments *a)
{
    uint64_t fh = 0;

    if (h->opcode == FUSE_READ && (a->read.read_flags & FUSE_READ_LOCKOWNER))
        fh = a->read.fh;
    else if (h->opcode == FUSE_WRITE && !(a->write.write_flags & FUSE_WRITE_CACHE))
        fh = a->write.fh;
    else if (h->opcode == FUSE_COPY_FILE_RANGE && !fs_is_control(a->copy.nodeid_out))
        fh = a->copy.fh_out;
    else if (h->opcode == FUSE_GETATTR && (a->getattr.getattr_flags & FUSE_GETATTR_FH))
        fh = a->getattr.fh;
    else if (h->opcode == FUSE_SETATTR && (a->setattr.valid & FATTR_FH))
        fh = a->setattr.fh;
    return fh && fh != REPLAY_FH && ((const struct handle *)(uintptr_t)fh)->writable ? (const struct handle *)(uintptr_t)fh : NULL;
}

/* Begins the commits of what the caller's script has written before, by other open files. */
static bool waits_for_script(struct fs *fs, const struct fuse_in_header *h, const union arguments *a)
{
    const struct handle *used = fs_is_control(h->nodeid) ? NULL : writer_used(h, a);
    const bool cuts = !fs_is_control(h->nodeid) && h->opcode == FUSE_SETATTR && (a->setattr.valid & FATTR_SIZE);
    const bool opens = !fs_is_control(h->nodeid) && h->opcode == FUSE_OPEN && (a->open.flags & O_ACCMODE) != O_WRONLY;
    const struct inode *in = used ? used->in : cuts || opens ? inode_find(fs, h->nodeid) : NULL;

    return in && (opens ? order_before_open(in, (pid_t)h->pid) : order_before_use(in, used, (pid_t)h->pid));
}

static bool has_to_wait(struct fs *fs, const struct fuse_buf *request)
{
    union arguments arguments = {0};
    struct fuse_in_header h;
    size_t size;

    if (!atomic_load(&fs->n_open) || request->size < sizeof h)
        return false;
    memcpy(&h, request->mem, sizeof h);
    if (replay_is_worker_thread(fs, (pid_t)h.pid))
        return false;
    if (fs->late->n && is_about_files(h.opcode) && is_late(fs, h.nodeid))
        return true;
    size = request->size - sizeof h;
    memcpy(&arguments, (const char *)request->mem + sizeof h, size < sizeof arguments ? size : sizeof arguments);
    return (flock_any(fs) && waits_under_lock(fs, &h, &arguments)) || waits_for_script(fs, &h, &arguments);
}

/* Notes a request that is kept, if it is a truncation. */
static void note_cut(struct fs *fs, struct late_request *r)
{
    const struct fuse_in_header *h = r->buf.mem;
    const struct fuse_setattr_in *set = (const void *)(h + 1);

    if (h->opcode == FUSE_SETATTR && r->buf.size >= sizeof *h + sizeof *set && (set->valid & FATTR_SIZE))
        drops_cut_begin(fs, &r->cut, h->nodeid);
}

bool late_keep(struct fs *fs, const struct fuse_buf *request)
{
    struct late_request *r;

    if (!has_to_wait(fs, request))
        return false;
    r = calloc(1, sizeof *r);
    if (r)
        r->buf = (struct fuse_buf){.size = request->size, .mem = malloc(request->size)};
    if (!r || !r->buf.mem) {
        free(r);
        return false; /* out of memory: its caller may see the old content */
    }
    memcpy(r->buf.mem, request->mem, request->size);
    note_cut(fs, r);
    *fs->late->last = r;
    fs->late->last = &r->next;
    pending_awaited(fs, 1);
    return true;
}

void late_serve(struct fs *fs)
{
    struct late_request *r = fs->late->first;

    if (!r || (!fs->late->look && fs->late->n_commits == atomic_load(&fs->n_commits)))
        return;
    fs->late->look = false;
    fs->late->n_commits = atomic_load(&fs->n_commits);
    fs->late->first = NULL;
    fs->late->last = &fs->late->first;
    while (r) {
        struct late_request *next = r->next;

        r->next = NULL;
        if (has_to_wait(fs, &r->buf)) {
            *fs->late->last = r;
            fs->late->last = &r->next;
        } else {
            pending_awaited(fs, -1);
            drops_cut_end(fs, &r->cut);
            fuse_session_process_buf(fs->se, &r->buf);
            free(r->buf.mem);
            free(r);
        }
        r = next;
    }
}

int late_open(struct fs *fs)
{
    fs->late = calloc(1, sizeof *fs->late);
    if (!fs->late)
        return QE_NOMEM;
    fs->late->last = &fs->late->first;
    return 0;
}

void late_close(struct fs *fs)
{
    struct late_request *r = fs->late ? fs->late->first : NULL;

    while (r) { /* the kernel tells their callers when the connection ends */
        struct late_request *next = r->next;

        free(r->buf.mem);
        free(r);
        r = next;
    }
    free(fs->late);
    fs->late = NULL;
}
