/* A command that keeps running has to learn of each change of a path, in order, over restarts and
 * outages. A mount has streams for that, and follows links. With a token, the member rings when
 * there is more in the log. The socket of `serve` is asked again and again. A token without
 * --history gets only states, so quick changes may merge there.
 *
 * Functions that return an int return 0 or an exit status. subscription_close follows an open, also
 * one that has failed. */
#ifndef QFS_FS_CMD_ENDPOINT_SUBSCRIPTION_H
#define QFS_FS_CMD_ENDPOINT_SUBSCRIPTION_H

#include "fs/cmd/endpoint/events.h"
#include "fs/cmd/endpoint/side.h"
#include "fs/cmd/endpoint/unfinished.h"

struct route { /* where a path leads at some revision */
    struct buf path;
    struct buf links; /* those of the tree on the way there, each with a NUL */
};

void route_fini(struct route *r);

struct subscription {
    struct client *c;
    int64_t at; /* all changes up to this revision have been delivered */

    /* The caller may set these after the open. */
    int64_t until_ns;      /* no pause lasts beyond this boot time; 0: there is no limit */
    bool ends_with_output; /* the process gets SIGPIPE when nobody reads its output any more */
    bool tells_undone; /* between states, paths that may have changed and changed back get events */
    int wake_fd;       /* on a mount, a pause ends if this is readable; -1: there is none */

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

    bool is_ringing;  /* the member was asked to ring */
    int64_t ring_ns;  /* after a failure, it is not asked to before this boot time */
    int ring_pause_s; /* which was so long after it */

    bool holds_back;              /* the events of unfinished files */
    struct unfinished unfinished; /* such files, and those that the caller has added */
    int64_t delivered;            /* `at` when the log was last read */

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
/* After the open. A file's events then come only when it is finished. If its writer ends without a
 * further commit, a `put` comes late, with the revision that the subscription has reached. */
void subscription_hold_back(struct subscription *s);
/* After that, it awaits the files that are unfinished at its beginning. One that `resumes` where
 * another has ended also awaits what that one has held back. */
int subscription_await_writers(struct subscription *s, bool resumes);
/* If the path is an unfinished file at that revision, an event comes when its writer is done. */
int subscription_find_writer(struct subscription *s, int64_t rev, bool *is_unfinished);
/* Fills the empty `out` with the events of whole revisions, or returns without any after a short
 * time. It tells the user of an outage, and goes on unless --require-majority is given. */
int subscription_next(struct subscription *s, struct events *out);
/* Shortens a pause, so that it ends at s->until_ns. */
int subscription_limit_ms(const struct subscription *s, int64_t ms);
/* Where the path leads at the events that were delivered last. */
const char *subscription_path(struct subscription *s);
/* Opens that path, without what is below it, at a revision at which it is known to lead there. */
int subscription_look(struct subscription *s, int64_t rev, struct side *out);
/* Where a symbolic link of the tree leads, if s->local is set. 0 or an errno; EXDEV: out of it. */
int subscription_follow_link(struct subscription *s, const char *link, int64_t rev,
                             struct route *out);
void subscription_close(struct subscription *s);

#endif
