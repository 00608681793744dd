/* message: what members say to each other beside libraft, handed to the file that understands
 * it. Raft loop only. */
#include <string.h>

#include "replica/member.h"

void member_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m, const uint8_t *payload, size_t len)
{
    if (forward_message(r, from, m) || intake_message(r, from, m, payload, len) || offer_message(r, from, m) ||
        change_message(r, from, m) || standing_message(r, from, m) || progress_message(r, from, m) ||
        copy_message(r, &(struct copy_asker){.member = from}, m) || install_message(r, from, m, payload, len) ||
        top_message(r, from, m, payload, len))
        return;
    if (!keepalive_message(r, m) && !tenure_message(r, from, m) && !rounds_message(r, from, m) && !fresh_message(r, from, m))
        read_index_message(r, from, m);
}
