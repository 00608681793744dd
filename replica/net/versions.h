/* versions: which releases speak with each other. Each side says in its greeting which versions of the protocol it speaks, and which levels
 * of the store (store/state/level.h) it knows. They speak the highest version that both know.
 *
 * Version 6 is that of the first release. It stays in use until the level is raised: from then on a member of that release could not
 * follow the log, and is refused by the version alone, which is all that it looks at. */
#ifndef QFS_REPLICA_VERSIONS_H
#define QFS_REPLICA_VERSIONS_H

#include <stddef.h>
#include <stdint.h>

#include "replica/net/peer.h"

struct versions {
    uint32_t lowest, newest; /* of the protocol */
    uint32_t raft;           /* generation of libraft */
    uint32_t can, level;     /* the highest level that it knows; that of its store */
};

struct versions versions_own(int level); /* of this member, whose store is at `level`; 0: a guest without one */
/* From the fields of a greeting; 0: a field that the first release does not send. */
struct versions versions_heard(uint32_t version, uint32_t newest, uint32_t raft, uint32_t can, uint32_t level);
/* May they speak? If not, `text` gets a sentence about the other side, "it". */
enum peer_refusal versions_judge(const struct versions *own, const struct versions *other, char *text, size_t size);

#endif
