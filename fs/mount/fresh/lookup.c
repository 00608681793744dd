/* The kernel takes conclusions from the answer to a LOOKUP that only hold on one machine. This file
 * keeps it from two of them. Both cases are rare, and only they look at the caller's system call.
 * A LOOKUP also waits here until the attributes that a worker of the replayer got can be taken back. */
#include "fs/mount/fresh/lookup.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/file/early.h"
#include "fs/mount/file/kept.h"
#include "fs/mount/fresh/grant.h"
#include "fs/mount/fresh/moves.h"
#include "fs/mount/fresh/walk.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/inotify/replay.h"
#include "fs/mount/tree/tree.h"
#include "fs/mount/wait/until.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/units.h"

/* Whether the thread may have found the node by a name that the kernel keeps, before a change gave
 * it this one. */
static bool had_kept_name(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t node)
{
    struct fs *fs = fs_of(req);
    const struct inode *in = kept_is_fenced(fs, parent, NULL) ? inode_find(fs, node) : NULL;
    const uint64_t key = in ? store_name_hash(parent, name, strlen(name)) : 0;

    return in && in->kept_name && in->kept_name != key && kept_is_touched(fs, key, walk_heard(req));
}

/* A rename looks up both its names. If another member moves the file in between, both lead to it.
 * The kernel does nothing for a rename between two names of one file, and reports success. After
 * ESTALE it begins again instead, and misses the first name. */
static bool is_double(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t node)
{
    enum proc_call call;

    if (!walk_had_other_name(req, parent, name, node) && !had_kept_name(req, parent, name, node))
        return false;
    call = proc_call_of(fuse_req_ctx(req)->pid, NULL);
    if (call != PROC_CALL_RENAME && call != PROC_CALL_AWAKE && call != PROC_CALL_UNKNOWN)
        return false;
    /* The other name may be of the call before. The GETATTR that this causes makes the walk forget it. */
    walk_send_back(fs_of(req), parent);
    return true;
}

/* The same for callers of other pid namespaces. They have no number, so neither their walk nor their
 * system call is known. Each of them is told ESTALE when it finds a file by a new name. The kernel may
 * ask twice for that name. Then it walks the path again, and the GETATTR of the directory ends the matter. */
static bool is_unseen_double(struct fs *fs, fuse_ino_t parent, const char *name, fuse_ino_t node)
{
    const uint64_t hash = store_name_hash(parent, name, strlen(name)) | 1;
    struct inode *dir = inode_find(fs, parent), *in = inode_add(fs, node);

    if (!dir || !in || !fs->opt->default_permissions) /* without that no GETATTR would come */
        return false;
    if (!in->unseen_name || in->unseen_name == hash || in->unseen_doubles++ >= WALK_DOUBLES_MAX) {
        in->unseen_name = hash;
        in->unseen_doubles = 0;
        return false;
    }
    dir->doubled = node;
    walk_send_back(fs, parent);
    return true;
}

void lookup_walks_again(fuse_req_t req, fuse_ino_t node)
{
    struct inode *dir = fuse_req_ctx(req)->pid <= 0 ? inode_find(fs_of(req), node) : NULL;
    struct inode *in = dir && dir->doubled ? inode_find(fs_of(req), dir->doubled) : NULL;

    if (in)
        in->unseen_name = 0;
    if (dir)
        dir->doubled = 0;
}

static void answer_found(fuse_req_t req, uint64_t reached, fuse_ino_t parent, const char *name,
                         const struct store_attr *attr, bool may_keep)
{
    if (S_ISREG(attr->mode))
        (void)FAILPOINT("fs.lookup.found");
    if (S_ISDIR(attr->mode) && !moves_pass(req, parent, attr->ino))
        return;
    if (fuse_req_ctx(req)->pid > 0 ? is_double(req, parent, name, attr->ino)
                                   : !S_ISDIR(attr->mode) && is_unseen_double(fs_of(req), parent, name, attr->ino)) {
        fuse_reply_err(req, ESTALE);
        return;
    }
    walk_step(req, parent, name, attr->ino);
    name_reply_entry(req, attr, may_keep ? grant_name(fs_of(req), reached, parent, name, attr) : (struct name_timeouts){0});
}

static void answer_missing(fuse_req_t req, uint64_t reached, fuse_ino_t parent, const char *name)
{
    const struct fuse_entry_param none = {.entry_timeout = grant_name(fs_of(req), reached, parent, name, NULL).name_s};

    early_note_missing(fs_of(req), parent, name);
    if (none.entry_timeout > 0)
        fuse_reply_entry(req, &none);
    else
        fuse_reply_err(req, ENOENT);
}

/* A LOOKUP that has found a file for which a worker's answer is on its way. */
struct held_lookup {
    fuse_ino_t parent, node;
    bool may_keep;
    int64_t since_ns; /* of its first wait */
    char name[];
};

static void answer(fuse_req_t req, fuse_ino_t parent, const char *name, bool may_keep, int64_t since_ns);

static bool take_back(struct fs *fs, fuse_ino_t node)
{
    struct inode *in = inode_find(fs, node);

    return !in || replay_take_back(fs, in) == 0;
}

static int64_t held_end_ns(struct fs *fs, const void *data)
{
    const struct held_lookup *h = data;

    return take_back(fs, h->node) ? 0 : INT64_MAX;
}

static void held_settle(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct held_lookup *h = data;

    (void)fs, (void)rev, (void)ino;
    if (req && err)
        fuse_reply_err(req, fs_errno(err));
    else if (req)
        answer(req, h->parent, h->name, h->may_keep, h->since_ns);
    free(h);
}

/* The kernel tries only once more after ESTALE, and the worker may be slower than that. It needs only
 * a processor, and no lock that the caller holds. False: the request cannot wait. */
static bool hold(fuse_req_t req, const struct held_lookup *want, const char *name)
{
    struct fs *fs = fs_of(req);
    const int64_t left_ns = want->since_ns + fs->opt->timeout_ms * MS - clock_boottime_ns();
    const bool may_wait = left_ns > 0 && fs->stage == FS_SERVING && until_has_room(fs);
    struct held_lookup *h = may_wait ? malloc(sizeof *h + strlen(name) + 1) : NULL;

    if (!h)
        return false;
    *h = *want;
    strcpy(h->name, name);
    until_wait(req, &(struct until_call){.end_ns = held_end_ns, .settle = held_settle, .data = h, .longest_ns = left_ns});
    return true;
}

/* `since_ns` is 0 unless the request has been held. */
static void answer(fuse_req_t req, fuse_ino_t parent, const char *name, bool may_keep, int64_t since_ns)
{
    const uint64_t reached = replica_reached(fs_of(req)->replica);
    struct store_attr attr;
    int err;

    if (fuse_req_ctx(req)->pid <= 0) /* for is_unseen_double */
        fs_of(req)->needs_lookups = true;
    err = name_look(fs_of(req), parent, name, &attr);
    if (!err && S_ISREG(attr.mode) && FAILPOINT("fs.lookup.early")) /* the file comes a moment later */
        err = QE_NOENT;
    if (!err && !take_back(fs_of(req), attr.ino) &&
        hold(req, &(struct held_lookup){parent, attr.ino, may_keep, since_ns ? since_ns : clock_boottime_ns()}, name))
        return;
    if (!err && S_ISDIR(attr.mode)) /* the kernel keeps these, so they are what GETATTR would say */
        attr_of_making_dir(fs_of(req), fuse_req_ctx(req)->pid, &attr);
    if (!err) {
        answer_found(req, reached, parent, name, &attr, may_keep);
        return;
    }
    walk_miss(req, parent);
    if (err != QE_NOENT)
        fuse_reply_err(req, fs_errno(err));
    else if (!name_lookup_pending(req, parent, name))
        answer_missing(req, reached, parent, name);
}

void lookup_answer(fuse_req_t req, fuse_ino_t parent, const char *name, bool may_keep)
{
    answer(req, parent, name, may_keep, 0);
}

/* When a LOOKUP fails, the kernel takes the name for gone. It unmounts what is mounted there, and
 * getcwd fails for who works below. So a name that the store has is answered, and the error goes to
 * the next request of the call. Calls that change something have no such request. A call that cannot
 * be seen is taken to go on from a directory. */
bool lookup_refuse(fuse_req_t req, fuse_ino_t parent, const char *name, int err, bool can_wait)
{
    struct store_attr attr;
    uint64_t shape = 0;
    const bool found = err == QE_TIMEDOUT && !name_look(fs_of(req), parent, name, &attr);
    const enum proc_call call = found ? proc_call_of(fuse_req_ctx(req)->pid, &shape) : PROC_CALL_UNKNOWN;
    const bool unseen = call == PROC_CALL_UNKNOWN || call == PROC_CALL_AWAKE;
    const bool goes_on = found && (call == PROC_CALL_OTHER || (unseen && S_ISDIR(attr.mode)));

    if (call == PROC_CALL_AWAKE && can_wait)
        return false;
    if (goes_on && walk_owe_error(req, attr.ino, err, shape))
        name_reply_entry(req, &attr, (struct name_timeouts){0});
    else
        fuse_reply_err(req, fs_errno(err));
    return true;
}
