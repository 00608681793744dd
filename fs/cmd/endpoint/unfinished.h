/* A file is unfinished while its writer goes on behind a commit that it has not asked for. Nothing
 * is to act on such a version. The writer's end makes no revision, and so no event. So a command
 * keeps the files whose end it awaits, and asks the member for them. */
#ifndef QFS_FS_CMD_ENDPOINT_UNFINISHED_H
#define QFS_FS_CMD_ENDPOINT_UNFINISHED_H

#include "fs/cmd/endpoint/events.h"
#include "fs/cmd/endpoint/revision.h"

struct unfinished {
    struct path_listing files; /* each has a path, and may have a `changed_rev` */
    int64_t look_ns;           /* when the next question is due, by clock_boottime_ns */
    int64_t pause_ns;
};

/* The caller may set `changed_rev`, if it knows the file up to that revision without events. */
struct path_entry *unfinished_add(struct unfinished *u, const char *path);
bool unfinished_drop(struct unfinished *u, const char *path); /* false: it was not there */
/* Takes the events of unfinished files out, and keeps those files. A later event of such a file
 * replaces what was taken out, or gets a `put` in front of it. `top` is the watched path. */
void unfinished_sift(struct unfinished *u, const char *top, struct events *events);
/* Appends a `put` with the revision `at` for each file that is finished in `now`, and lets go of
 * it. One that has changed after `at` stays, since its event is still to come. */
void unfinished_collect(struct unfinished *u, const struct path_listing *now, int64_t now_rev,
                        int64_t at, struct events *out);
/* The same by the newest revision. 0 or an exit status. */
int unfinished_look(struct client *c, struct unfinished *u, int64_t at, struct events *out);
/* The file of a listing whose writer has begun last; NULL: all are finished. */
const struct path_entry *unfinished_last(const struct path_listing *l);
void unfinished_fini(struct unfinished *u); /* it is empty afterwards */

#endif
