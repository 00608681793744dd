/* The roster of a long queue (queue.h): its keys as of one revision, in the order of their
 * creation.
 *
 * The store cannot give that order. Without a roster, each hand-over of a lock would read the whole
 * queue. A key that is there today, and was created up to the roster's revision, is in the roster.
 * So one roster answers for all its contenders, and each key that has left is looked up once.
 *
 * All calls of a name share its roster. It stays empty while the queue is short. */
#ifndef QFS_FS_ETCD_KEYS_ROSTER_H
#define QFS_FS_ETCD_KEYS_ROSTER_H

#include "fs/etcd/keys/keys_parts.h"

struct roster;

/* NULL: out of memory. */
struct roster *roster_ref(struct api_server *server, const struct store_range *queue);
void roster_unref(struct roster *roster); /* accepts NULL */

struct roster_search { /* all zeros at first, but for the first two */
    struct store_user user;
    int64_t before; /* the last key that was created before this revision; 0: the first key */
    /* A search that has passed keys which the user may not read goes on behind them. */
    int64_t roster_rev;
    size_t passed;
};

/* Within a transaction: finds a key of the roster that the user sees at span->rev, and counts the
 * work for `task`. out->key lasts until the transaction ends.
 *
 * QE_NOENT: there is none. QE_AGAIN: it has read enough for one turn, and has to be called again.
 */
int roster_find(struct roster *roster, struct task *task, const struct store_kv_span *span,
                struct roster_search *search, struct store_kv *out);
/* The revision as of which it has the keys; 0: it has none. */
int64_t roster_revision(const struct roster *roster);
/* Whether a key of it was found to have left. */
bool roster_has_lost_keys(const struct roster *roster);
/* Reads the queue on a worker, unless that is under way. Then the task goes on, with the result. */
void roster_renew(struct roster *roster, struct task *task, task_cb then);

#endif
