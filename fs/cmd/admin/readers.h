/* Reads .quorum/readers, and prints what it says. */
#ifndef QFS_FS_CMD_ADMIN_READERS_H
#define QFS_FS_CMD_ADMIN_READERS_H

#include <stddef.h>

#include "fs/cmd/base/client.h"

struct json_object;

struct listed_reader { /* its strings are the client's; "-": the reader has not answered */
    const char *id, *name, *kind, *state, *parent, *depth, *lag, *release;
    const char *warning;    /* or "" */
    int64_t seen_s, away_s; /* as in .quorum/readers-seen; 0: not known */
};

struct listed_readers {
    struct listed_reader *list; /* the client's */
    size_t n;
};

/* Whether the mount is that of a reader. */
bool readers_is_this_one(struct client *c);
/* Makes a status poll, which takes up to a second. With `word`, it keeps only the readers that have
 * this id or name. 0 or an errno. */
int readers_list(struct client *c, const char *word, struct listed_readers *out);
/* The same error as a sentence. */
const char *readers_strerror(int error);
void readers_print(struct client *c, const struct listed_readers *all);
struct json_object *readers_json(const struct listed_readers *all);
/* Removes the reader, or only says so with -n. 0 or an exit status. */
int readers_remove(struct client *c, const struct listed_reader *reader);
int readers_remove_away(struct client *c); /* remove --away-for */

#endif
