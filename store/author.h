/* The author of a revision: names as they were when the change was made. It is a part of store.h.
 *
 * Numbers of members and users get other meanings after a restore or a removal. So a command brings
 * the names along, and the history keeps them. They decide nothing, and are not hashed. */
#ifndef QFS_STORE_AUTHOR_H
#define QFS_STORE_AUTHOR_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct store_reader;

/* The order is stored, and is that of the columns of .quorum/log. A new name comes last. */
enum store_author_name {
    STORE_AUTHOR_HOST,      /* of the machine that sent the command; replica fills it in */
    STORE_AUTHOR_ROLE,      /* of that machine, "member" or "reader"; replica fills it in */
    STORE_AUTHOR_USER,      /* the name of the command's uid on that machine */
    STORE_AUTHOR_LOGIN,     /* who had logged in, if that is another user, as with sudo */
    STORE_AUTHOR_ETCD_USER, /* the name under which a client of etcd's API is logged in */
    STORE_AUTHOR_ADDRESS,   /* where that client, or an access token, called from */
    STORE_AUTHOR_MESSAGE,   /* why the change was made */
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

/* The message of a rollback goes on with this, the revision that it goes back to, and "]". By the
 * tree alone, followers could not tell it from any other change. */
#define STORE_BACK_TO "[back to "

static inline const char *store__after_hurried(const char *message)
{
    const char *rest = store_is_hurried(message) ? message + strlen(STORE_HURRIED) : message;

    return rest + (rest > message && *rest == ' ');
}

/* The revision that a rollback with this message has gone back to; 0: it is no rollback. */
static inline int64_t store_back_to(const char *message)
{
    const char *rest = store__after_hurried(message ? message : "");

    return strncmp(rest, STORE_BACK_TO, strlen(STORE_BACK_TO))
               ? 0
               : strtoll(rest + strlen(STORE_BACK_TO), NULL, 10);
}

/* Returns `out`, which gets the message with that mark. Whole characters at its end make room. */
static inline const char *store_mark_back_to(const char *message, int64_t rev,
                                             char out[STORE_AUTHOR_NAME_MAX + 1])
{
    const char *rest = store__after_hurried(message);
    const size_t at =
        (size_t)snprintf(out, STORE_AUTHOR_NAME_MAX, "%s" STORE_BACK_TO "%" PRId64 "]%s",
                         rest > message ? STORE_HURRIED " " : "", rev, *rest ? " " : "");
    size_t len = strnlen(rest, STORE_AUTHOR_NAME_MAX - at);

    while (len > 0 && (rest[len] & 0xc0) == 0x80)
        len--;
    memcpy(out + at, rest, len);
    out[at + len] = 0;
    return out;
}

/* What rollbacks have done to a path between two revisions. */
struct store_rollbacks {
    int64_t changed;  /* the last change of the path; 0: there is none */
    int64_t last_to;  /* the revision that this one has gone back to; 0: it is no rollback */
    int64_t first_to; /* the oldest one that any has gone back to; 0: there is no rollback */
};

static inline void store_rollbacks_add(struct store_rollbacks *all, struct store_rollbacks more)
{
    if (more.first_to && (!all->first_to || more.first_to < all->first_to))
        all->first_to = more.first_to;
    if (more.changed > all->changed)
        *all = (struct store_rollbacks){more.changed, more.last_to, all->first_to};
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
