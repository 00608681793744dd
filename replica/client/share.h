/* share: users share the store thread by the cost of their commands.
 *
 * The store thread applies one command after the other. So a heavy command is *held* here, before
 * it gets its number, while others of this machine are under way. Light commands pass it. The next
 * one to go is the oldest of the user whose heavy commands have taken the least time. A held
 * command whose caller has gone never enters the log.
 *
 * The mount relies on the order of its commands in two cases: they are about the same file, or the
 * later one gives up a lock or a lease. Then the held ones go first, at once. etcd's calls have no
 * order while they are under way.
 *
 * A writer can be faster than history makes room on a nearly full disk. So a heavy command is also
 * held while room is coming, but only for a short time. The light command that forgets history
 * passes it.
 *
 * All functions but share_describe need the lock of struct submit. */
#ifndef QFS_REPLICA_SHARE_H
#define QFS_REPLICA_SHARE_H

#include "replica/common/request.h"

enum { SHARE_USERS = 64 }; /* whose time is remembered */

struct share {
    struct request_list held; /* in order of arrival */
    size_t held_bytes;
    size_t weight;        /* of the heavy commands that are under way */
    int64_t room_wait_ns; /* how long a command may wait for room now; the caller of share_next sets
                             it */
    int64_t floor_ns;     /* the time of the user that went last; no user counts less */
    struct share_user {
        uint64_t id;
        int64_t served_ns;
    } users[SHARE_USERS];
};

/* Notes in the request whose command it is, and what it is about. */
void share_describe(struct replica_request *req, const struct store_command *cmd,
                    const struct replica_share *how);
/* Whether held commands have to go before this one, which is not submitted yet. */
bool share_must_flush(const struct share *s, const struct replica_request *req,
                      const struct store_command *cmd);
void share_hold(struct share *s, struct replica_request *req);
/* Takes the next held command that may go now; NULL: none. With `flushes` that is each one that has
 * an order. A command whose caller has gone is put into `gone` instead. */
struct replica_request *share_next(struct share *s, bool flushes, struct request_list *gone);
void share_drop(struct share *s, struct replica_request *req); /* a held one will be answered */
void share_done(struct share *s, struct replica_request *req); /* one that has gone is answered */

#endif
