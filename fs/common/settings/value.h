/* Values as people write them: sizes, times, yes and no. They are understood alike on the command
 * line, in the environment, in quorumfs.conf and in .quorum. The store knows only a few spellings,
 * since all members have to read the log alike. So a setting of the cluster gets one of these
 * before the store sees it. */
#ifndef QFS_FS_VALUE_H
#define QFS_FS_VALUE_H

#include <stdint.h>

#include "store/store.h"

/* `out` gets the text without blanks and newlines around it, and without a byte order mark. 0 or
 * QE_NOMEM. */
int value_trim(const char *text, struct buf *out);

/* Sizes and times may have a fraction, and a blank before the unit. Capitals do not matter, but for M
 * in a time. False: not understood, or too large. */

/* Bytes: a plain number, or with K, KB or KiB, which all mean 1024; M, G and T likewise. */
bool value_size(const char *text, int64_t *bytes);
/* Nanoseconds: a plain number counts seconds; ms, s, m, h, d. */
bool value_time(const char *text, int64_t *ns);
/* Whether a time in the text has the unit M, which is months for systemd and minutes for others. If so,
 * `why`, which may be NULL, gets both spellings. Of the limits of `retain`, only `time` counts. */
bool value_may_mean_months(const char *text, struct buf *why);
/* yes, true, on, 1; no, false, off, 0. */
bool value_yes(const char *text, bool *yes);

/* Whether a setting of the cluster has a time in its value. */
bool value_setting_has_time(const char *name);

/* HOST:PORT, or HOST, whose port is 7400. `out` gets the first form. */
bool value_address(const char *text, char out[STORE_ADDRESS_MAX + 1]);

/* Checks a setting of the cluster. `canonical` gets the store's spelling, or is NULL. Returns what
 * store_setting_check does. The sentence in `why` has the value as it was written. */
int value_setting(const char *name, const char *value, struct buf *canonical, struct buf *why);

#endif
