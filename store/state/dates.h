/* The time that is shown for a revision. */
#ifndef QFS_STORE_DATES_H
#define QFS_STORE_DATES_H

#include "store/internal.h"

/* `time_ns` comes with the writer's time. That tells revisions apart, so it stays if it is within a
 * second of the cluster's, or if the cluster's is not known. Otherwise it becomes the cluster's. */
int dates_correct(struct conn *c, int64_t rev, int64_t *time_ns);

#endif
