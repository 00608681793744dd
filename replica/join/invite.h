/* invite: the line with which a machine joins a closed cluster. It has the secret of an invitation, and a few members: where they are, and
 * the begin of what their keys are known by. Whoever has the line can join once; nobody can play the cluster to him. */
#ifndef QFS_REPLICA_INVITE_H
#define QFS_REPLICA_INVITE_H

#include "replica/dir/keys.h"
#include "replica/replica.h"

enum { INVITE_MEMBERS_MAX = 3, INVITE_KEY_SIZE = 16 };

struct invite {
    uint8_t secret[KEYS_SECRET_SIZE];
    struct invite_member {
        uint8_t key[INVITE_KEY_SIZE]; /* the begin of its SHA-256 */
        char address[STORE_ADDRESS_MAX + 1];
    } members[INVITE_MEMBERS_MAX];
    unsigned n;
};

/* Whatever was added on the way does no harm: blanks, line ends, quotes. QE_INVAL with a sentence. */
int invite_read(const char *line, struct invite *out, struct buf *why);

#endif
