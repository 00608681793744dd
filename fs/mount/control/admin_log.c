/* The file .quorum/admin-log. A worker makes its text, since there may be 90,000 entries. */
#include "fs/mount/control/tree.h"

static int make_text(struct fs *fs, struct store_reader *reader, void *data)
{
    struct control_opening *o = data;

    (void)fs;
    return control__read_admin_log(reader, &o->shown);
}

void control__open_admin_log(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    control__reply_for_caller(req, node, fi, make_text, &(struct buf){0});
}
