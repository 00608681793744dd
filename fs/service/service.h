/* What the services of a member need, with or without a mount. See README.md here. */
#ifndef QFS_FS_SERVICE_SERVICE_H
#define QFS_FS_SERVICE_SERVICE_H

#include "fs/common/settings/opts.h"
#include "replica/replica.h"

struct fs; /* a mount; this wing never looks into it */
struct control_facts;

/* It belongs to the thread that owns `reader`. */
struct service {
    struct fs_options *opt;
    struct replica *replica;
    struct store_reader *reader;
    uint32_t member;
    int64_t started_ns; /* by clock_boottime_ns */

    /* These are set only on the FUSE loop. */
    struct fs *mount;
    void (*describe_mount)(struct fs *mount, struct control_facts *out);

    bool for_admin; /* the caller is root or the daemon's user, and may learn any name */
};

/* Lets a long read end early. */
struct cancel {
    bool (*is_cancelled)(void *data);
    void *data;
};

/* The errno (positive) for a code of err.h. Any thread. */
int fs_errno(int err);

#endif
