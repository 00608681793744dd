/* `quorumfs announce`. announce.c decides when the file is to be there, announce_check.c runs the
 * check for it, and a mount or a token keeps the file. */
#ifndef QFS_FS_CMD_RUN_ANNOUNCE_H
#define QFS_FS_CMD_RUN_ANNOUNCE_H

#include "fs/cmd/base/client.h"

/* The first member of what a mount or a token keeps. Its functions return 0 or an exit status. */
struct announcement {
    struct client *c;
    const char *path; /* in the tree */
    /* Runs before COMMAND, and refuses what cannot work. It puts the file if `lists` says so. */
    int (*begin)(struct announcement *a, bool lists);
    int (*put)(struct announcement *a);      /* makes, repairs or renews the file */
    int (*withdraw)(struct announcement *a); /* the file may be gone already */
    void (*close)(struct announcement *a);   /* may be NULL */

    int held;         /* a descriptor that `begin` leaves for COMMAND, or -1 */
    int stop;         /* in the keeper: an eventfd that may interrupt `put` */
    int64_t pause_ns; /* each of the functions leaves here when the next one is due */
    bool is_listed;   /* a put has been tried since the last withdrawal */
    bool is_lost;     /* the file has been missed since the last put */
};

/* These take the arguments. *out lives as long as the client. */
int announce_open_mount(struct client *c, struct announcement **out);
int announce_open_token(struct client *c, struct announcement **out);

/* Starts a process that repeats --check. It sends a bool to the socket *out whenever the result
 * changes, which is false at first. It ends when that socket is closed. */
int announce_start_checks(struct client *c, const char *path, int *out);

#endif
