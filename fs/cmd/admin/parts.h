/* The lines of a cluster, by .quorum/parts. */
#ifndef QFS_FS_CMD_ADMIN_PARTS_H
#define QFS_FS_CMD_ADMIN_PARTS_H

#include "fs/cmd/base/client.h"

struct json_object;

struct listed_part { /* its strings are the client's */
    const char *name, *state;
    int64_t connections, used_s, until_s;
    int64_t old_connections, old_used_s, old_until_s; /* of an old secret that was used; else 0 */
    int64_t since;
    const char *via;
    const char *rules; /* with a tab between two; of a void one, why it is */
};

struct listed_parts {
    struct listed_part *list; /* the client's */
    size_t n;
};

/* 0 or an errno. */
int parts_list(struct client *c, struct listed_parts *out);
const struct listed_part *parts_find(const struct listed_parts *all,
                                     const char *name); /* or NULL */
const char *parts_time_text(struct client *c, int64_t time_s);
/* Whether it may read that path, or something below it. */
bool parts_concern(struct client *c, const struct listed_part *p, const char *path);
/* A sentence if it has connections that will soon be cut off by an expiry; else NULL. */
const char *parts_expiry_warning(struct client *c, const struct listed_part *p);
void parts_print(struct client *c, const struct listed_parts *all);
struct json_object *parts_json(struct client *c, const struct listed_parts *all);

/* token.c: `invite --name` and `invite --members`. 0 or an exit status. */
int parts_check_options(struct client *c);
int parts_invite(struct client *c);

#endif
