/* The file DIR/urls: where clients reach the other members, as these last said.
 *
 * With it, a member that has restarted still names the URLs of one that is down. Tools that check
 * each member of the list would skip that one otherwise. A line is an id, a blank, and the URLs. */
#ifndef QFS_REPLICA_KNOWN_URLS_H
#define QFS_REPLICA_KNOWN_URLS_H

#include "replica/quorum/standing.h"

/* Adds the members of the file. It runs before any member is heard. Bad lines are skipped. */
void known_urls_read(struct standing *s, const char *dir);
/* Raft loop. A failure is logged. */
void known_urls_write(struct standing *s, const char *dir);

#endif
