/* What `watch --latest` watches: PATH, and on a mount the targets of the symbolic links in it. This
 * knows whether COMMAND would find anything else there than its last good run has.
 *
 * Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_FILES_WATCHED_H
#define QFS_FS_CMD_FILES_WATCHED_H

#include "fs/cmd/endpoint/subscription.h"

enum { WATCHED_STREAMS_MAX = 16 };

struct watched {
    struct subscription *s;

    /* By the last look. */
    int64_t rev;
    struct path_listing tops; /* all at and below these paths is watched */
    struct path_listing now;
    bool is_listed; /* else `now` is empty, since the member has refused to list it */
    bool has_warned;
    struct path_listing bells; /* paths whose logs have all events of the targets */
    int streams[WATCHED_STREAMS_MAX];
    size_t n_streams;

    /* By the last run. */
    struct path_listing good;
    bool is_good;                /* it has succeeded, and has found `good` */
    struct path_listing doubted; /* it may have found these names otherwise */
    int64_t checked_rev;         /* up to which the log has been searched for such names */
    int64_t ended_rev;           /* the newest one at its end */
};

/* Lists the newest state. The subscription then also wakes for the targets of links, and has an
 * event when the writer of an unfinished file is done. */
int watched_look(struct watched *w);
/* For each event of the subscription. False: it does not matter. */
bool watched_note(struct watched *w, const struct event *e);
/* Whether a target of a link has changed since the look. It says so only once. */
bool watched_has_rung(struct watched *w);
/* After a look. Unfinished files do not count. */
bool watched_differs(struct watched *w);
/* After a run that has succeeded with the state of the last look. */
void watched_accept(struct watched *w);
void watched_fini(struct watched *w);

#endif
