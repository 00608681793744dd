/* Creating a store, empty or from a backup. A part of store.h. */
#ifndef QFS_STORE_CREATE_H
#define QFS_STORE_CREATE_H

#include <stddef.h>
#include <stdint.h>

#include "store/base/buf.h"
#include "store/constants.h"

struct store;
struct store_command;
struct store_member;

#define STORE_BUMP_MAX INT64_C(1000000000000) /* a ninth of all revisions that there can be */

struct store_old_members { /* of a database that is being restored: those that have a key */
    uint8_t cluster_id[STORE_CLUSTER_ID_SIZE];
    uint32_t ids[STORE_MEMBERS_MAX];
    uint8_t keys[STORE_MEMBERS_MAX][STORE_KEY_SIZE];
    size_t n;
    int64_t next; /* above the id of every member that there ever was */
};

struct store_initial {
    uint8_t cluster_id[STORE_CLUSTER_ID_SIZE];
    uint64_t epoch; /* the same number as in the raft directory: neither may be swapped alone */
    uint32_t root_uid, root_gid; /* root directory: mode 0755 */
    int64_t time_ns;
    /* {name, value}, canonical; the rest gets its initial value */
    const char *const (*settings)[2];
    size_t n_settings;
    const struct store_member *members; /* ascending by id; all of them have keys, or none */
    size_t n_members;
    int level; /* that the cluster begins at; 0: the highest */
    /* A copy of a database (store_export) whose tree, history and settings the new one begins
     * with; then root_* and time_ns do not count, and `settings` replace those of the copy. Or
     * the directory of a store that nobody has open, which is not changed. NULL: an empty tree. */
    const char *from;
    /* Judges the key with which the new cluster passes for the old one, whose name it then keeps.
     * It returns 0, or an error and a sentence. NULL: there is no such key. */
    int (*check_old_key)(void *data, const struct store_old_members *old, char *text, size_t size);
    void *old_key; /* its data */
    /* The record of administration gets its time and author. It may be NULL. */
    const struct store_command *restorer;
    bool is_trial; /* only to verify `from`: nobody is warned of what a restore means */
    /* Is added to the revision of `from`, or to 1; those between never exist. At most
     * STORE_BUMP_MAX. */
    int64_t bump;
    bool keys;           /* an empty tree begins with etcd's keys on */
    bool blank;          /* it only stands in until a copy is installed: see store_is_blank */
    int64_t next_member; /* of a blank one: ids below this have been given out */
    /* The cluster is open if that of `from` was, and else closed: PERM if the members have no
     * keys. */
    bool closed_as_from;
    /* Called first with the copy of such a directory's database: brings it up to what is known to
     * follow, with store_apply. NULL: nothing does. */
    int (*catch_up)(void *data, struct store *s, struct buf *why);
    void *catch_up_data;
};

/* Derives the cluster id from everything else that decides the initial state, and from a token:
 * members that are made with the same arguments belong to one cluster, any difference makes
 * another one. 0, QE_NOMEM, or QE_NOENT, QE_INVAL of a setting. */
int store_initial_cluster_id(struct store_initial *initial, const char *token);

/* Makes DIR/state-1.db and then, atomically, DIR/CURRENT. What an interrupted call left is
 * overwritten. `from` is anybody's file: one that is foreign, damaged or truncated is refused
 * (QE_FORMAT, QE_CORRUPT, QE_INVAL, QE_NOENT, QE_ACCES). */
int store_create(const char *dir, const struct store_initial *initial, struct buf *why);

#endif
