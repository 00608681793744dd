/* A change that `publish --wait` leaves behind reaches all followers when their delay is over. So
 * from its commit on, neither a signal nor a short outage may simply end the command. */
#ifndef QFS_FS_CMD_ENDPOINT_PATIENCE_H
#define QFS_FS_CMD_ENDPOINT_PATIENCE_H

#include "fs/cmd/base/client.h"

struct patience {
    struct client *c;
    int signal;       /* the last one that has come; 0: none */
    int64_t until_ns; /* when it gives up on an outage; 0: there has been none */
};

/* From now on SIGINT, SIGTERM and SIGHUP only end pauses, and SIGPIPE is ignored. */
void patience_hold_signals(void);
/* Sleeps for less than a second. False: a signal has come. */
bool patience_pause(struct patience *p, long ms);
/* The pause between two tries in an outage. False: a signal has come, or the time is over. */
bool patience_retry(struct patience *p);
/* Waits until the tree answers, and gives its revision. False as above; c->why then says what is
 * wrong with the tree. */
bool patience_await_tree(struct patience *p, int64_t *head);
/* Dies of p->signal. A shell ends its script only if the command has died of the signal. */
void patience_die(const struct patience *p);

#endif
