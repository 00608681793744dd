/* Only its owner can narrow the mode of a name. So what an ordinary user publishes or rolls back
 * could become readable for more users than its source allows. */
#ifndef QFS_FS_CLIENT_EXPOSURE_H
#define QFS_FS_CLIENT_EXPOSURE_H

#include "fs/cmd/client/compare.h"

/* Looks at the changes of `k` as they are staged in `staged`. `before` is the tree without them.
 * It fails if a file has got a content that it would show to more users. It warns of the other
 * names that stay wider. 0 or an exit status. */
int exposure_check(struct comparison *k, struct side *staged, struct side *before);

#endif
