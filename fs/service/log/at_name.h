/* The names in .quorum/at: REV, head-N or a time. Any thread. */
#ifndef QFS_FS_CONTROL_AT_NAME_H
#define QFS_FS_CONTROL_AT_NAME_H

#include "fs/service/service.h"
#include <stdint.h>

enum at_kind {
    AT_NOTHING,  /* no such name */
    AT_REVISION, /* value: the revision */
    AT_HEAD,     /* value: how many revisions before the newest one */
    AT_TIME,     /* value: ns since 1970 */
};

/* Numbers are decimal without leading zeros, so that each revision has one name. Times are in UTC,
 * as 2026-11-22T10:00:00Z. The seconds may have a fraction, or be left out; a day alone means its
 * begin. */
enum at_kind at_name_parse(const char *name, int64_t *value);

/* The revision that the name means now. QE_NOENT: there was no tree yet; QE_STALE: it is compacted;
 * QE_RANGE: it is to come; QE_NODATA: the revisions of that time have no times. */
int at_rev(const struct service *sv, enum at_kind kind, int64_t value, int64_t *rev);

#endif
