/* A command that keeps running has to learn of each change of a path, in order, over restarts and
 * outages. A mount has streams for that, and follows links. Other endpoints are asked again and
 * again. A token without --history gets only states, so quick changes may merge there.
 *
 * Functions that return an int return 0 or an exit status. subscription_close follows an open, also
 * one that has failed. */
#ifndef QFS_FS_CMD_ENDPOINT_SUBSCRIPTION_H
#define QFS_FS_CMD_ENDPOINT_SUBSCRIPTION_H

#include "fs/cmd/endpoint/events.h"
#include "fs/cmd/endpoint/side.h"

struct route { /* where a path leads at some revision */
    struct buf path;
    struct buf links; /* those of the tree on the way there, each with a NUL */
};

struct subscription {
    struct client *c;
    int64_t at; /* all changes up to this revision have been delivered */

    /* The caller may set these after the open. */
    int64_t until_ns;      /* no pause lasts beyond this boot time; 0: there is no limit */
    bool ends_with_output; /* the process gets SIGPIPE when nobody reads its output any more */
    bool tells_undone; /* between states, paths that may have changed and changed back get events */

    struct route route;         /* at `at` */
    const char *local;          /* the absolute path whose links are followed; NULL: none are */
    int64_t route_checked;      /* the route is the same up to this revision */
    int64_t refused;            /* the revision before which the stream gave ENOMEM; or 0 */
    int64_t route_changes;      /* the next revision that may change it; 0: none is known */
    int64_t head;               /* up to which the log is to be read */
    int stream;                 /* -1: there is none */
    int64_t answered_ns;        /* when a majority was last known to be there */
    bool is_cut_off, has_ended; /* the member */
    struct states *states;      /* NULL: the log is read */

    bool fills_gaps;          /* see gap.h, which the following ones are for */
    int64_t last_event;       /* its revision, or that of the beginning */
    uint64_t checksum;        /* of the path at `at`; 0: it is not known */
    int64_t next_checksum_ns; /* no new one is made before this boot time */
};

/* `path` is what endpoint_open has made of `typed`. `since` names the revision behind which it
 * begins; NULL: the newest. */
int subscription_open(struct client *c, const char *path, const char *typed, const char *since,
                      struct subscription *s);
/* After a failure. True: it was an outage, which is to be waited for. The failure is forgotten. */
bool subscription_pause_in_outage(struct client *c, bool is_first_try);
/* This one pays no regard to links, and needs the log. `head` is the newest revision. */
int subscription_open_log(struct client *c, const char *path, int64_t at, int64_t head,
                          struct subscription *s);
/* After the open. Changes that a closed directory has hidden then come as events without a writer,
 * and a compaction is no failure if the path has stayed the same. */
void subscription_fill_gaps(struct subscription *s);
/* Fills the empty `out` with the events of whole revisions, or returns without any after a short
 * time. It tells the user of an outage, and goes on unless --require-majority is given. */
int subscription_next(struct subscription *s, struct events *out);
/* Shortens a pause, so that it ends at s->until_ns. */
int subscription_limit_ms(const struct subscription *s, int64_t ms);
/* Where the path leads at the events that were delivered last. */
const char *subscription_path(struct subscription *s);
/* Opens that path, without what is below it, at a revision at which it is known to lead there. */
int subscription_look(struct subscription *s, int64_t rev, struct side *out);
void subscription_close(struct subscription *s);

#endif
