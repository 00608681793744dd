/* The patterns of --exclude. Each means what it means as a line of a .gitignore at the top of the
 * source. A "#" begins no comment, as on the command line of git. */
#ifndef QFS_FS_CMD_ENDPOINT_PATTERN_H
#define QFS_FS_CMD_ENDPOINT_PATTERN_H

/* Why the pattern has to be refused: to git it matches nothing, or not the same in each release.
 * NULL: it is good. */
const char *pattern_fault(const char *typed);
/* Whether it begins with "!", and so takes back what earlier ones have excluded. */
bool pattern_is_negated(const char *typed);
/* Whether it matches a path from the top of the source, be it negated or not. A directory above the
 * path does not count. The pattern must have no fault. */
bool pattern_matches(const char *typed, const char *path, bool is_dir);

#endif
