/* The view numbers that transactions get for tree/, and how many nodes of each the kernel knows. */
#include <assert.h>
#include <errno.h>

#include "fs/mount/control/state.h"
#include "fs/mount/control/txn/txn.h"
#include "fs/mount/control/views.h"
#include "fs/mount/host/notebook.h"
#include "fs/mount/host/opened.h"
#include "store/base/failpoint.h"

enum { VIEWS_FEW = 40 }; /* view numbers with the failpoint txn.views */

/* The counts outlive a restart, so that a node of an old transaction never leads into a new one. */
static uint64_t *known_counts(struct fs *fs)
{
    return fs->notebook ? fs->notebook->txn_views : fs->control->txns.known;
}

uint64_t txn_new_view(struct fs *fs)
{
    struct txns *txns = &fs->control->txns;
    const uint64_t n =
        FAILPOINT("txn.views") ? VIEWS_FEW : sizeof txns->known / sizeof *txns->known;

    for (uint64_t tried = 0; tried < 2 * n; tried++) {
        uint64_t i = txns->views++ % n;

        if ((tried >= n || !known_counts(fs)[i]) && !txn_of_view(fs, TXN_VIEW_FIRST + i))
            return TXN_VIEW_FIRST + i;
    }
    return 0;
}

/* The counter of lookups, in the view of a node, that the kernel has not forgotten. */
static uint64_t *known(struct fs *fs, fuse_ino_t node)
{
    assert(control__is_txn_tree(fs_view_of(node)));
    return &known_counts(fs)[fs_view_of(node) - TXN_VIEW_FIRST];
}

int txn_view_reply_entry(fuse_req_t req, const struct fuse_entry_param *e,
                         struct fuse_file_info *fi)
{
    uint64_t *n = known(fs_of(req), e->ino);
    int rc;

    ++*n;
    if (fi)
        rc = opened_reply(req, e, fi, NULL) ? 0 : -ENOENT;
    else
        rc = fuse_reply_entry(req, e);
    if (rc == -ENOENT) /* the caller was killed: no FORGET will come */
        --*n;
    return rc;
}

void txn_view_forget(struct fs *fs, fuse_ino_t node, uint64_t nlookup)
{
    uint64_t *n = known(fs, node);

    *n -= nlookup < *n ? nlookup : *n;
}
