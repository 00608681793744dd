/* systemd's journal gives each line of a service's standard error the priority "info", unless the
 * line begins with another one. See sd-daemon(3). */
#ifndef QFS_BASE_JOURNAL_H
#define QFS_BASE_JOURNAL_H

#include "store/base/log.h"

/* What a line on standard error begins with: like "<4>", or "" if that is not the journal. */
const char *journal_prefix(enum log_level level);

#endif
