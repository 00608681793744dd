/* The owners of an archive's entries. As for tar(1), a name that this machine knows counts more
 * than the number beside it. The unpacker cannot look names up, since it may open no file. */
#ifndef QFS_FS_CONTROL_OWNER_H
#define QFS_FS_CONTROL_OWNER_H

#include "fs/mount/control/tar/unpack.h"
#include "store/base/buf.h"

struct owners { /* the names that were looked up last; zeros at first */
    struct owner {
        char name[UNPACK_OWNER_SIZE];
        uint32_t id; /* UNPACK_NO_ID: this machine does not know the name */
    } user, group;
};

/* Sets uid and gid in the unpacker's records. 0, QE_NOMEM, or QE_IO if a lookup has failed. That
 * can wait for a server, so this is not for the FUSE loop. */
int owners_by_name(struct owners *o, struct buf *records);

#endif
