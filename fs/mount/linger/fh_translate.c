#include "fs/mount/linger/fh_translate.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "fs/mount/control/control.h"
#include "fs/mount/file/noted.h"
#include "fs/mount/inotify/replay.h"
#include "store/base/failpoint.h"

union arguments {
    uint64_t fh; /* most requests about an open file begin with it */
    struct fuse_getattr_in getattr;
    struct fuse_setattr_in setattr;
    struct fuse_poll_in poll;
    struct fuse_copy_file_range_in copy;
};

static union arguments *arguments_of(struct fuse_in_header *h)
{
    return (void *)(h + 1);
}

static bool releases(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_RELEASE || h->opcode == FUSE_RELEASEDIR;
}

/* The open file has ended with an earlier daemon. Its close fails only if writes may be lost. */
static void answer_lost(struct fs *fs, const struct fuse_in_header *h, const struct note *n)
{
    const int device = fuse_session_fd(fs->se);
    const bool is_harmless = h->opcode == FUSE_FLUSH && n && !(n->bits & NOTE_WROTE);

    if (h->opcode == FUSE_POLL)
        raw_poll_lost(device, h->unique);
    else
        raw_fail(device, h->unique, releases(h) || is_harmless ? 0 : ESTALE);
}

static void note_release(struct fs *fs, struct note *n, struct handle *file)
{
    const bool is_resumable = n->bits & NOTE_RESUMES;

    if (is_resumable)
        (void)FAILPOINT("fs.release.unnoted");
    if (file)
        noted_release(file);
    else
        note_free(fs->notebook, n);
    fs->notebook->received.header.opcode = 0; /* its fh may soon stand for another file */
    if (is_resumable)
        (void)FAILPOINT("fs.release.noted");
}

/* False: the open file is lost, and the request has been answered. */
static bool translate(struct fs *fs, struct fuse_in_header *h, uint64_t *fh, bool writes)
{
    struct note *n = note_of(fs->notebook, *fh);
    const bool is_served = n && (n->bits & NOTE_SERVED);
    struct handle *file = is_served && n->kind == NOTE_FILE ? (void *)(uintptr_t)n->object : NULL;

    if (*fh == REPLAY_FH)
        return true;
    if (file && !writes)
        noted_settle(file);
    if (n && writes)
        n->bits = (n->bits | NOTE_WROTE) & ~(uint32_t)NOTE_ONLY_TRUNC;
    if (is_served && h->opcode == FUSE_POLL)
        n->poll = arguments_of(h)->poll.kh;
    if (is_served)
        *fh = n->object;
    else
        answer_lost(fs, h, n);
    if (n && releases(h))
        note_release(fs, n, file);
    return is_served;
}

/* After ESTALE the kernel looks the path up again, and so the node becomes known. */
static bool check_node(struct fs *fs, const struct fuse_in_header *h)
{
    if (!raw_may_refuse(h) || !control_is_forgotten(fs, h->nodeid))
        return true;
    raw_fail(fuse_session_fd(fs->se), h->unique, ESTALE);
    return false;
}

static void note_request(struct notebook *book, const struct fuse_in_header *h)
{
    if (h->opcode == FUSE_INIT)
        memcpy(book->init, h, MIN(h->len, sizeof book->init));
    if (h->opcode == FUSE_LOOKUP)
        book->lookups[book->n_lookups++ % NOTEBOOK_LOOKUPS] = h->unique;
    if (raw_may_refuse(h))
        book->last_unique = MAX(book->last_unique, h->unique & ~UNIQUE_RESENT);
}

/* This has to know each operation of ops.c that gets an open file. */
bool fh_translate_request(struct fs *fs, struct fuse_in_header *h)
{
    union arguments *a = arguments_of(h);

    note_request(fs->notebook, h);
    switch (h->opcode) {
    case FUSE_GETATTR:
        return a->getattr.getattr_flags & FUSE_GETATTR_FH ? translate(fs, h, &a->getattr.fh, false)
                                                          : check_node(fs, h);
    case FUSE_SETATTR:
        return !(a->setattr.valid & FATTR_FH) || translate(fs, h, &a->setattr.fh, true);
    case FUSE_COPY_FILE_RANGE:
        return translate(fs, h, &a->copy.fh_in, false) && translate(fs, h, &a->copy.fh_out, true);
    case FUSE_IOCTL: /* no other file has any */
        return fs_view_of(h->nodeid) == FS_VIEW_REQUEST ? translate(fs, h, &a->fh, false)
                                                        : check_node(fs, h);
    case FUSE_WRITE:
    case FUSE_READ:
    case FUSE_FLUSH:
    case FUSE_FSYNC:
    case FUSE_RELEASE:
    case FUSE_READDIR:
    case FUSE_RELEASEDIR:
    case FUSE_GETLK:
    case FUSE_SETLK:
    case FUSE_SETLKW:
    case FUSE_POLL:
        return translate(fs, h, &a->fh, h->opcode == FUSE_WRITE);
    default:
        return check_node(fs, h);
    }
}
