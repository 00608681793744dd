/* The log of a subscription has a gap where a directory was closed to the user, or where revisions
 * were compacted before they were read. These functions compare the states on both sides of it. */
#ifndef QFS_FS_CMD_ENDPOINT_GAP_H
#define QFS_FS_CMD_ENDPOINT_GAP_H

#include "fs/cmd/endpoint/subscription.h"

/* Replaces each event that opens a directory above the path by the changes that it reveals. Returns
 * 0 or an exit status. */
int gap_reveal_changes(struct subscription *s, struct events *events);

/* Keeps s->checksum that of the path at s->at, as far as that is cheap. */
void gap_update_checksum(struct subscription *s, bool has_changed);
/* After a failure. True: a compaction was its cause, the path is as it was before, and the
 * subscription goes on behind the gap. */
bool gap_skip_compacted(struct subscription *s);

#endif
