/* The files DIR/urls and DIR/hosts: what the other members last said of themselves.
 *
 * With them, a member that has restarted still knows that of one that is down. Tools that check
 * each URL of the list would skip that one otherwise, and nobody could remove it by its name.
 * A line is an id, a blank, and the text. */
#ifndef QFS_REPLICA_KNOWN_H
#define QFS_REPLICA_KNOWN_H

#include "replica/quorum/standing.h"

enum known_fact { KNOWN_URLS, KNOWN_HOSTS, KNOWN_FACTS };

/* Adds the members of the files. It runs before any member is heard. Bad lines are skipped. */
void known_read(struct standing *s, const char *dir);
/* Raft loop. A failure is logged. */
void known_write(struct standing *s, enum known_fact which, const char *dir);

#endif
