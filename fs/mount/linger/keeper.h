/* The keeper: a small process that holds the mount from one daemon to the next. */
#ifndef QFS_FS_KEEPER_H
#define QFS_FS_KEEPER_H

/* The daemon's first message (handover_send) has `linger` in ms, and these descriptors. */
enum keeper_fd {
    KEEPER_SERVED, /* the daemon's /dev/fuse */
    KEEPER_CLONE,  /* a clone of it: the keeper reads from that, and then the next daemon */
    KEEPER_NOTEBOOK,
    KEEPER_LISTENER,
    KEEPER_FDS,
};
/* Later it may send one byte, which says that it reads no more requests. */

#define KEEPER_NAME "qfs-linger"

/* The life of a keeper. `daemon` is a stream socket that ends with the daemon. */
[[noreturn]] void keeper_main(int daemon);

#endif
