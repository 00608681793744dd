#include "replica/net/versions.h"

#include <inttypes.h>
#include <stdio.h>

struct versions versions_own(int level)
{
    return (struct versions){.lowest = level > 1 ? PEER_VERSION : PEER_VERSION_FIRST, .newest = PEER_VERSION, .raft = PEER_RAFT, .can = STORE_LEVEL,
                             .level = (uint32_t)level};
}

struct versions versions_heard(uint32_t version, uint32_t newest, uint32_t raft, uint32_t can, uint32_t level)
{
    return (struct versions){.lowest = version, .newest = newest ? newest : version, .raft = raft, .can = can ? can : 1, .level = level ? level : 1};
}

enum peer_refusal versions_judge(const struct versions *own, const struct versions *other, char *text, size_t size)
{
    if (other->raft != own->raft) {
        snprintf(text, size, "it is built on libraft 0.%" PRIu32 ", this one on 0.%" PRIu32 ": they are incompatible, so install the same build of quorumfs on both", other->raft, own->raft);
        return PEER_REFUSED_RAFT;
    }
    if (other->can < own->level) {
        snprintf(text, size, "its release is too old: it knows level %" PRIu32 ", and this cluster is at level %" PRIu32, other->can, own->level);
        return PEER_REFUSED_VERSION;
    }
    if (own->can < other->level) {
        snprintf(text, size, "this release is too old: it knows level %" PRIu32 ", and the cluster is at level %" PRIu32 "; install the members' release", own->can, other->level);
        return PEER_REFUSED_VERSION;
    }
    if (other->newest < own->lowest || other->lowest > own->newest) {
        snprintf(text, size, "it speaks version %" PRIu32 " of the protocol of members, this one speaks %" PRIu32 " to %" PRIu32 ": upgrade the older of the two machines",
                 other->newest < own->lowest ? other->newest : other->lowest, own->lowest, own->newest);
        return PEER_REFUSED_VERSION;
    }
    return PEER_WELCOME;
}
