/* pin: a running member reaches its data directory through descriptors, never by its name. So it
 * touches only the directory that it has locked, wherever that is moved, and never one that has
 * taken its place.
 *
 * The log's writer and SQLite take paths. They get /proc/self/fd/N, which means nothing to a
 * person: pin_translate puts the name back into a message. */
#ifndef QFS_REPLICA_PIN_H
#define QFS_REPLICA_PIN_H

#include "replica/dir/dir.h"

/* With the lock held: makes d->path and d->raft such paths. QE_IO with a sentence; QE_NOMEM. */
int pin_dir(struct dir *d, struct buf *why);

/* The rest is for any thread. */
void pin_translate(const struct dir *d, struct buf *text);
bool pin_is_removed(const struct dir *d); /* the log is: what is written now is lost at the end */
bool pin_is_taken(const struct dir *d);   /* another lock has the place of ours */
bool pin_is_moved(const struct dir *d);   /* its name leads elsewhere, or nowhere */

#endif
