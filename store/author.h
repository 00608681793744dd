/* The author of a revision: names as they were when the change was made. It is a part of store.h.
 *
 * Numbers of members and users get other meanings after a restore or a removal. So a command brings
 * the names along, and the history keeps them. They decide nothing, and are not hashed. */
#ifndef QFS_STORE_AUTHOR_H
#define QFS_STORE_AUTHOR_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

struct store_reader;

/* The order is stored, and is that of the columns of .quorum/log. A new name comes last. */
enum store_author_name {
    STORE_AUTHOR_HOST,         /* of the machine that sent the command; replica fills it in */
    STORE_AUTHOR_ROLE,         /* of that machine, "member" or "reader"; replica fills it in */
    STORE_AUTHOR_USER,         /* the name of the command's uid on that machine */
    STORE_AUTHOR_LOGIN,        /* who had logged in, if that is another user, as with sudo */
    STORE_AUTHOR_ETCD_USER,    /* the name under which a client of etcd's API is logged in */
    STORE_AUTHOR_ETCD_ADDRESS, /* where that client called from */
    STORE_AUTHOR_MESSAGE,      /* why the change was made */
    STORE_AUTHOR_NAMES
};

enum {
    STORE_AUTHOR_LEVEL = 6,      /* from this level on, names are kept */
    STORE_AUTHOR_NAME_MAX = 255, /* bytes; a longer name is cut */
    STORE_AUTHOR_BYTES = STORE_AUTHOR_NAMES * (STORE_AUTHOR_NAME_MAX + 1),
};

/* The name of the user if an access token has made the change. The login is its name then. */
#define STORE_AUTHOR_TOKEN "(token)"

/* A message begins with this if followers are to take the revision without their delay. */
#define STORE_HURRIED "[--now]"

static inline bool store_is_hurried(const char *message)
{
    return message && !strncmp(message, STORE_HURRIED, strlen(STORE_HURRIED));
}

struct store_author {
    const char *name[STORE_AUTHOR_NAMES]; /* borrowed; NULL or "": not known */
};

struct store_writer { /* who made the last commit of an inode, by numbers */
    uint32_t member, uid;
    int32_t pid;
    char comm[16];
};

struct store_revision {
    int64_t rev;
    int64_t time_ns;            /* by the clock of the machine that made the change */
    struct store_author author; /* no name is NULL; they point into `text` */
    char text[STORE_AUTHOR_BYTES];
};

/* The first revision after `after` that has changed the tree. NOENT: there is none. STALE: `after`
 * is compacted. */
int store_revision_after(struct store_reader *r, int64_t after, struct store_revision *out);

#endif
