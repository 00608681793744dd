/* Metrics in Prometheus' text format 0.0.4. Durations are in seconds, sizes in bytes. Any thread.
 *
 * Each function appends. A series for which there is no memory is left out. */
#ifndef QFS_FS_REPORT_SERIES_H
#define QFS_FS_REPORT_SERIES_H

#include "fs/common/settings/opts.h"
#include "replica/replica.h"

/* The two comment lines that stand before the samples of a series. */
void series_head(struct buf *out, const char *name, const char *type, const char *help);
void series_gauge(struct buf *out, const char *name, const char *help, int64_t value);
void series_counter(struct buf *out, const char *name, const char *help, int64_t value);
void series_histogram(struct buf *out, const char *name, const char *help,
                      const struct replica_hist *h);

/* All series that a member has without a mount or an API server. */
void series_of_member(struct replica *replica, const struct fs_options *opt, struct buf *out);
int64_t series_resident_bytes(void); /* of this process; 0: not known */

#endif
