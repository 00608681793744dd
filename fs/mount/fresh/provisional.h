/* Without default_permissions the kernel checks no rights, so a second walk has no GETATTR to wait
 * in (rewalk.h). There a LOOKUP is answered with a provisional symbolic link. The call then waits
 * in the READLINK or GETATTR of that, which holds no lock and ends with ESTALE. So no program sees
 * the link. Nothing is remembered of it. FUSE loop only. */
#ifndef QFS_FS_PROVISIONAL_H
#define QFS_FS_PROVISIONAL_H

#include "fs/mount/fs.h"

/* Its numbers lie above those of inode_new_stand_in. */
enum : uint64_t { PROVISIONAL_FIRST = UINT64_C(7) << 45 };

static inline bool provisional_is(fuse_ino_t node)
{
    return !fs_is_control(node) && node >= PROVISIONAL_FIRST;
}

void provisional_answer(fuse_req_t req, fuse_ino_t parent, const char *name);

#endif
