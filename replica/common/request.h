/* request: what all kinds of requests to a member have in common.
 *
 * A caller's request (struct replica_request in replica.h) is in one list at a time. Whoever
 * takes it out of its list answers it, so it is answered exactly once. What a request asks for
 * decides which member of the union in `priv` counts, for all of its life. */
#ifndef QFS_REPLICA_REQUEST_H
#define QFS_REPLICA_REQUEST_H

#include "replica/replica.h"

struct request_list { /* in order; {0} is empty. A copy stands for the same list, so only one of the two may be used */
    struct replica_request *head;
};

/* Clears `priv` and notes the time. timeout_ms 0: it may wait for ever. */
void request_begin(struct replica_request *req, int timeout_ms);
bool request_is_late(const struct replica_request *req, int64_t now_ns);

struct replica_asker request_asker(const struct store_author *by); /* `by` may be NULL; long names are cut */
struct store_author request_author(const struct replica_asker *asker); /* it points into `asker` */

void request_push(struct request_list *l, struct replica_request *req);   /* at the end */
void request_push_front(struct request_list *l, struct replica_request *req);
void request_unlink(struct request_list *l, struct replica_request *req); /* it must be in this list */
struct replica_request *request_pop(struct request_list *l);              /* the first one; NULL: none */
void request_join(struct request_list *to, struct request_list *from);    /* all of `from`, behind those of `to` */
void request_take_late(struct request_list *from, int64_t now_ns, struct request_list *late);
/* Calls all of them back, with no lock held. Not for commands: submit_end. */
void request_answer_all(struct request_list *l, int err);

#endif
