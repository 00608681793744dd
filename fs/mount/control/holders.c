/* Opens .quorum/holders. A worker makes the text, since there may be 200,000 locks. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "fs/mount/control/today.h"
#include "fs/mount/control/tree.h"
#include "fs/mount/wait/work.h"

struct opening {
    fuse_ino_t node;
    struct fuse_file_info fi;
    struct perm who;
    struct buf text;
};

static int make_text(struct fs *fs, struct store_reader *reader, void *data)
{
    struct opening *o = data;

    return control__read_holders(fs->replica, reader, &o->who, control__until_stop(fs), &o->text);
}

static void opened(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct opening *o = data;

    (void)fs, (void)rev, (void)ino;
    if (req && err)
        fuse_reply_err(req, fs_errno(err));
    else if (req)
        control__reply_text(req, o->node, &o->fi, &o->text);
    buf_fini(&o->text);
    perm_fini(&o->who);
    free(o);
}

/* A mount whose kernel checks no permissions shows all, as its tree does. */
void control__open_holders(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct fs *fs = fs_of(req);
    struct opening *o = calloc(1, sizeof *o);
    int err;

    if (!o) {
        fuse_reply_err(req, ENOMEM);
        return;
    }
    o->node = node;
    o->fi = *fi;
    err = fs->opt->default_permissions ? perm_of(req, &o->who) : 0;
    if (err)
        opened(fs, req, err, 0, 0, o);
    else
        work_start_long(fs, make_text, req, opened, o);
}
