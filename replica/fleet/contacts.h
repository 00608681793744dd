/* contacts: the machines that a reader calls when it knows no better.
 *
 * The file DIR/parent has a line "ID ADDRESS" for each. The first one is the last parent. A reader
 * that starts calls that one first, so that the tree stands again after a blackout. The others are
 * readers that it has met: they can tell where the members are now. The file is only a hint, and is
 * not flushed. */
#ifndef QFS_REPLICA_CONTACTS_H
#define QFS_REPLICA_CONTACTS_H

#include "replica/relay/relay.h"

enum { CONTACTS_MAX = 8 };

struct contacts {
    struct relay_peer list[CONTACTS_MAX]; /* the last parent first; id 0: an empty place */
    bool changed;                         /* since the file was written */
};

void contacts_read(struct contacts *c, const char *dir);
void contacts_write(struct contacts *c, const char *dir); /* if they have changed */
void contacts_note_parent(struct contacts *c, const struct relay_peer *parent);
void contacts_note(struct contacts *c, const struct relay_peer *peer); /* if a place is empty */
void contacts_drop(struct contacts *c, size_t i);

#endif
