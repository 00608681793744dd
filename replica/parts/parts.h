/* parts: a member serves machines that have a line, on a thread of its own. README.md tells how. */
#ifndef QFS_REPLICA_PARTS_H
#define QFS_REPLICA_PARTS_H

#include "store/base/buf.h"

#define PARTS_CUT "!\n" /* the last line of a member whose reports do not all fit */

struct replica;
struct parts;

struct replica_roll;
typedef void parts_roll_call_fn(struct replica *r, struct replica_roll *roll);

/* 0 or QE_NOMEM. The thread starts later. `roll_call` asks the other members for their followers.
 */
int parts_new(struct replica *r, parts_roll_call_fn *roll_call, struct parts **out);
/* Ends the thread, after the member has answered all requests. NULL is fine. */
void parts_free(struct parts *p);

void parts_start(struct parts *p); /* unless a connection has done that. Any thread */

struct follower_counts;
void parts_count(struct parts *p,
                 struct follower_counts *counts); /* adds its followers. Any thread */

/* Raft loop. */
void parts_take(struct replica *r, int fd); /* a socket whose first byte was LISTEN_PART_BYTE */
/* Appends lines for a roll call: README.md. 0 or QE_NOMEM. */
int parts_tell(struct replica *r, struct buf *out);

/* Any thread, before the member refuses all requests. */
void parts_stop(struct parts *p);

#endif
