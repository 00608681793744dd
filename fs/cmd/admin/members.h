/* Reads .quorum/members. */
#ifndef QFS_FS_CMD_ADMIN_MEMBERS_H
#define QFS_FS_CMD_ADMIN_MEMBERS_H

#include "fs/cmd/base/client.h"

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
/* The same with a sentence and an exit status. */
int members_read(struct client *c, struct listed_members *out);
/* The member whose number, host name or address is c->words[0], or NULL. It fails if there are
 * several. */
int members_find(struct client *c, const struct listed_members *all,
                 const struct listed_member **out);
/* "member 2 (host2, 10.0.0.2:7400)" */
const char *members_describe(struct client *c, const struct listed_member *m);
bool members_is_voter(const struct listed_member *m);
bool members_is_reached(const struct listed_member *m);

#endif
