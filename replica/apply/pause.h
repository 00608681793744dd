/* pause: the store thread waits, for room on the disk or for another member's database.
 *
 * The entries stay in its queue meanwhile, and the member goes on with its log and its vote. What
 * cannot wait in the queue is answered. A database that has been fetched is installed out of turn.
 *
 * A reader waits only for room. It drops its entries while its database is broken. */
#ifndef QFS_REPLICA_PAUSE_H
#define QFS_REPLICA_PAUSE_H

struct replica;

/* Whether to repeat a write to the database that ended with `err`. It has changed nothing. */
bool pause_after(struct replica *r, int err);
/* Before an entry is applied: returns when the database may be written, or when the member stops.
 */
void pause_if_asked(struct replica *r);
/* Notes that nothing can be applied any more, and returns true. */
bool pause_for_damage(struct replica *r, const char *what);

#endif
