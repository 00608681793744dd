/* Reads .quorum/members. */
#ifndef QFS_FS_CLIENT_MEMBERS_H
#define QFS_FS_CLIENT_MEMBERS_H

#include "fs/cmd/client/client.h"

struct listed_member { /* its strings are the client's; "": not known */
    int64_t id;
    const char *address, *role, *state, *lag, *host, *release;
};

struct listed_members {
    struct listed_member *list; /* the client's */
    size_t n;
};

/* 0 or an errno. */
int members_list(struct client *c, struct listed_members *out);
bool members_is_voter(const struct listed_member *m);
bool members_is_reached(const struct listed_member *m);

#endif
