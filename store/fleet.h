/* The fleet: the readers of a cluster (level 5). It is a part of store.h.
 *
 * A reader is a machine that applies the log without being a member. It has a row with its key,
 * by which the others let it in. Readers and members take their ids from one counter, so an id
 * names one machine for ever. An id below that counter without a row was removed.
 *
 * STORE_OP_FLEET has `flags` of enum store_fleet_change, and takes no revision.
 *   ADD     `bytes` are the reader's key and the id of its invitation, `name` is the name of its
 *           machine. result.ino is its id. A key that has a row gets the id of that row, and uses
 *           no invitation. PERM: there is no such invitation, or it is for members. STALE: it has
 *           ended, or is used up. NOSPC: STORE_FLEET_MAX.
 *   REMOVE  `ino` is the id. Its session ends as that of a removed member does. PERM: the user is
 *           not root. NOENT: no reader has that id.
 *
 * STORE_OP_INVITE with STORE_INVITE_READER in `flags` makes an invitation for readers, with up to
 * STORE_FLEET_MAX uses. STORE_OP_MEMBER refuses such an invitation with PERM. INVAL: LEAF or
 * READ_ONLY without READER. Below level 5 `flags` is ignored, and the invitation is for members.
 *
 * STORE_OP_SESSION of a reader is BUSY while its older session holds a lock, or waits for one.
 *
 * A reader's commands may change the tree, locks, leases and history, and turn etcd's keys on.
 * They may not change who belongs to the cluster, its settings or its level. They may not do what
 * is the leader's, nor use or end the session of another machine. All of that is PERM.
 *
 * From level 7 on no reader may change STORE_PARTS. An invitation with STORE_INVITE_CONFINED has
 * paths as its `name`, each with a newline. Its readers may change and lock only what is at or
 * below one of them; a named lock has the path .quorum/locks/NAME. All of that is CONFINED.
 *
 * Nobody else may use a reader's session, and a removed machine may use no other's. A command that
 * is refused for its session leaves no trace in it. Its result has session 0 and seq 0, so that
 * the owner of the session does not take it for an answer. A staged part of a reader that cannot
 * be decoded is INVAL. */
#ifndef QFS_STORE_FLEET_H
#define QFS_STORE_FLEET_H

#include <stdint.h>

#include "store/base/buf.h"
#include "store/constants.h"

struct store_op;
struct store_reader;

#define STORE_PARTS ".quorum-parts" /* in the root: the files of replica/tokens */

enum {
    STORE_FLEET_LEVEL = 5,
    STORE_CONFINE_LEVEL = 7,
    STORE_WRITES_MAX = 2048, /* bytes of the paths of a confined reader */
    STORE_FLEET_MAX = 100000,
    STORE_FLEET_NAME_MAX = 64, /* bytes: printable ASCII without blanks; it may be empty */
};

enum store_fleet_change { STORE_FLEET_ADD = 1, STORE_FLEET_REMOVE };

/* What an invitation is for; 0: members. A reader keeps the kind of its invitation. */
enum store_invite_kind {
    STORE_INVITE_READER = 1,
    STORE_INVITE_LEAF = 2,      /* the reader may not feed others */
    STORE_INVITE_READ_ONLY = 4, /* the reader gets no session: PERM */
    STORE_INVITE_CONFINED = 8,  /* the reader writes only below some paths. It is always a leaf */
};

struct store_fleet_row {
    uint32_t id;
    unsigned kind; /* enum store_invite_kind */
    uint8_t key[STORE_KEY_SIZE];
    char name[STORE_FLEET_NAME_MAX + 1];
    uint64_t writes_hash; /* of the paths of a confined one */
};

/* All readers, ascending by id. The callback returns false to stop. None below level 5. */
typedef bool (*store_fleet_cb)(void *data, const struct store_fleet_row *row);
int store_fleet(struct store_reader *r, store_fleet_cb cb, void *data);
int store_fleet_get(struct store_reader *r, uint32_t id, struct store_fleet_row *out); /* NOENT */
/* QE_CONFINED: that reader would not be allowed this operation now. */
int store_fleet_may(struct store_reader *r, uint32_t id, const struct store_op *op);

/* Whether an entry of the log may remove a reader. True also if it cannot be read. Any thread. */
bool store_entry_removes_reader(const void *data, size_t len);

/* Gives an encoded command those of the three numbers that are not 0. It appends at most so many
 * bytes. 0 or QE_NOMEM. Any thread. */
enum { STORE_NUMBERS_BYTES = 33 };
int store_command_number(struct buf *encoded, uint64_t session, uint64_t seq, uint64_t acked);
/* Gives an encoded command another time, unless that is 0, and one more condition, unless that is
 * NULL. The condition has no name and no bytes. `encoded` has room for so many bytes. Any thread.
 */
enum { STORE_AMENDMENT_BYTES = 64 };
struct store_condition;
void store_command_amend(struct buf *encoded, int64_t time_ns,
                         const struct store_condition *condition);

#endif
