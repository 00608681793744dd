#include "fs/mount/fresh/rewalk.h"

#include <errno.h>
#include <stdlib.h>

#include "fs/mount/file/inode.h"
#include "fs/mount/fresh/provisional.h"
#include "fs/mount/fresh/walk.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/host/notebook.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/tree/tree.h"
#include "store/base/clock.h"
#include "store/base/units.h"

#define ARRIVAL_NS (5 * SECOND) /* a thread that was sent back has come by then, or never will */
#define WALK_NS SECOND          /* it has found its file so soon after its wait */
#define CROWD_NS (100 * MS)     /* see unseen_arrives */

struct rewalks {
    uint64_t last_inherited;  /* the unique of the last request that an earlier daemon has read */
    struct walk_again unseen; /* one for all callers of other pid namespaces */
    unsigned n_unseen;        /* so many of them were sent back, and have not come yet */
};

int rewalk_open(struct fs *fs)
{
    fs->rewalks = calloc(1, sizeof *fs->rewalks);
    if (!fs->rewalks)
        return QE_NOMEM;
    fs->rewalks->last_inherited = fs->notebook ? fs->notebook->last_unique : 0;
    return 0;
}

void rewalk_close(struct fs *fs)
{
    free(fs->rewalks);
    fs->rewalks = nullptr;
}

static bool is_unseen(fuse_req_t req)
{
    return fuse_req_ctx(req)->pid <= 0;
}

/* NULL: there is none, memory is short, or the mount is being closed. */
static struct walk_again *state_of(fuse_req_t req, bool makes)
{
    struct rewalks *all = fs_of(req)->rewalks;

    if (!all)
        return nullptr;
    return is_unseen(req) ? &all->unseen : walk_again(req, makes);
}

static bool is_within(int64_t then_ns, int64_t now_ns, int64_t span_ns)
{
    return then_ns && now_ns - then_ns < span_ns;
}

static bool was_under_way(fuse_req_t req, int64_t at_ns)
{
    const struct walk_again *state = state_of(req, false);

    return state && is_within(state->resumed_ns, at_ns, WALK_NS);
}

/* The kernel holds no lock while it checks a name that it has. An error would make it drop that
 * name, with all that is mounted there. It does not say which kind a LOOKUP is of. But it keeps a
 * node without its name only in rare cases, as for inotify, and then the caller's stack tells. */
static bool holds_lock(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct fs *fs = fs_of(req);
    const pid_t tid = fuse_req_ctx(req)->pid;
    struct store_attr attr;
    const bool has_node = name_look(fs, parent, name, &attr)
                              ? creation_find(fs, 0, parent, name, tid) != nullptr
                              : kernel_knows(fs, attr.ino);

    return !has_node || proc_looks_up_new_name(tid);
}

/* The kernel repeats a walk only once. The program would be told a second ESTALE. */
bool rewalk_is_due(fuse_req_t req, fuse_ino_t parent, const char *name, int64_t since_ns)
{
    return !was_under_way(req, since_ns) && holds_lock(req, parent, name);
}

static void send_back(fuse_req_t req, fuse_ino_t parent)
{
    struct fs *fs = fs_of(req);
    struct walk_again *state = state_of(req, true);
    const int64_t now_ns = clock_boottime_ns();

    if (!state) {
        fuse_reply_err(req, ENOMEM);
        return;
    }
    if (is_unseen(req))
        fs->rewalks->n_unseen =
            is_within(state->sent_ns, now_ns, ARRIVAL_NS) ? fs->rewalks->n_unseen + 1 : 1;
    state->sent_ns = now_ns;
    walk_send_to_root(fs);
    walk_send_back(fs, parent);
    fuse_reply_err(req, ESTALE);
}

void rewalk_begin(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    if (fs_of(req)->opt->default_permissions)
        send_back(req, parent);
    else
        provisional_answer(req, parent, name);
}

/* The last daemon has left it unanswered, and this one has not heard why. */
static bool is_inherited(const struct fs *fs)
{
    const uint64_t unique = fs->notebook ? fs->notebook->serving : 0;

    return (unique & UNIQUE_RESENT) && (unique & ~UNIQUE_RESENT) <= fs->rewalks->last_inherited;
}

/* These callers cannot be told apart, and a new one may come sooner than one that was sent back. So
 * for a moment all of them wait. */
static bool unseen_arrives(struct rewalks *all)
{
    const int64_t span_ns = all->n_unseen ? ARRIVAL_NS : CROWD_NS;

    if (all->n_unseen)
        all->n_unseen--;
    return is_within(all->unseen.sent_ns, clock_boottime_ns(), span_ns);
}

/* Its first walk does not matter any more, and thousands may wait. */
static bool seen_arrives(fuse_req_t req)
{
    const struct walk_again *state = state_of(req, false);

    if (!state || !is_within(state->sent_ns, clock_boottime_ns(), ARRIVAL_NS))
        return false;
    walk_forget(req);
    return true;
}

bool rewalk_arrives(fuse_req_t req)
{
    const struct fs *fs = fs_of(req);
    const struct fs_options *opt = fs->opt;

    if (!fs->rewalks || opt->offline_reads != OPTS_OFFLINE_WAIT || opt->reads_local ||
        !opt->default_permissions)
        return false;
    return is_inherited(fs) || (is_unseen(req) ? unseen_arrives(fs->rewalks) : seen_arrives(req));
}

void rewalk_goes_on(fuse_req_t req)
{
    struct walk_again *state = state_of(req, true);

    if (state)
        state->resumed_ns = clock_boottime_ns();
}

bool rewalk_is_under_way(fuse_req_t req)
{
    return was_under_way(req, clock_boottime_ns());
}
