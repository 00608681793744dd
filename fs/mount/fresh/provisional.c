#include "fs/mount/fresh/provisional.h"

#include <assert.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/file/inode.h"

enum : uint64_t { LINKS_MAX = UINT64_C(1) << 43 };

/* All callers of a name get the same node, or each would make the kernel drop that of the others.
 * The kernel follows a link in a sticky directory only if both have one owner. */
void provisional_answer(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct fs *fs = fs_of(req);
    const uint64_t number = store_name_hash(parent, name, strlen(name)) % LINKS_MAX;
    struct fuse_entry_param entry = {.ino = PROVISIONAL_FIRST + 4 * number + STORE_SYMLINK};
    struct store_attr dir;

    assert(provisional_is(entry.ino));
    entry.attr = (struct stat){.st_ino = entry.ino, .st_mode = S_IFLNK | 0777, .st_nlink = 1};
    if (store_getattr(fs->reader, STORE_HEAD, inode_ino(fs, parent), &dir))
        entry.attr.st_uid = fuse_req_ctx(req)->uid;
    else
        entry.attr.st_uid = dir.uid;
    entry.attr.st_gid = fuse_req_ctx(req)->gid;
    fuse_reply_entry(req, &entry);
}
