/* What a machine with a line needs, and the member that invites it: the texts of lines, their files
 * in the tree, and the connection to a member. None of it needs a replica. */
#ifndef QFS_REPLICA_LINES_H
#define QFS_REPLICA_LINES_H

#include "replica/parts/caller.h"
#include "replica/parts/life.h"
#include "replica/parts/line.h"
#include "replica/parts/listing.h"
#include "replica/parts/rules.h"

#endif
