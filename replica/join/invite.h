/* invite: the line with which a machine joins a closed cluster. It has the secret of an invitation, and a few members: where they are, and
 * the begin of what their keys are known by. Whoever has the line can join once; nobody can play the cluster to him.
 *
 *   bytes   what
 *   16      the secret
 *   17 + N  for each member: the begin of its key, the length N of its address, the address
 *   0 or 5  settings of a reader: 1 for reads = local or else 0, and forget-after in seconds
 *   4       CRC-32C of all before
 *
 * Numbers are little-endian. */
#ifndef QFS_REPLICA_INVITE_H
#define QFS_REPLICA_INVITE_H

#include "replica/dir/keys.h"
#include "replica/net/trust.h"
#include "replica/replica.h"

enum { INVITE_MEMBERS_MAX = 3, INVITE_KEY_SIZE = 16 };

struct invite {
    uint8_t secret[KEYS_SECRET_SIZE];
    struct invite_member {
        uint8_t key[INVITE_KEY_SIZE]; /* the begin of its SHA-256 */
        char address[STORE_ADDRESS_MAX + 1];
    } members[INVITE_MEMBERS_MAX];
    unsigned n;
    struct replica_carried carried;
};

/* Whatever was added on the way does no harm: blanks, line ends, quotes. QE_INVAL with a sentence. */
int invite_read(const char *line, struct invite *out, struct buf *why);
enum { INVITE_SEEDS_MAX = 16 };

struct invite_places { /* where a machine with an invitation calls, in that order */
    char list[INVITE_SEEDS_MAX + INVITE_MEMBERS_MAX][STORE_ADDRESS_MAX + 1];
    unsigned n;
};

/* The `seeds` of a reader (may be NULL) come first, since the members' own addresses may be private. The members follow, from
 * the one with the index `begin` on. */
void invite_find_places(const struct invite *invite, const char *seeds, unsigned begin, struct invite_places *out);
/* Whether these are the certificates of a member that the invitation names, or of one that these vouch for. */
bool invite_names(const struct invite *invite, const struct trust_cert *chain, size_t n);

#endif
