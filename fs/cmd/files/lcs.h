/* The longest common subsequence of two lists of numbers, in bounded time. */
#ifndef QFS_FS_CMD_FILES_LCS_H
#define QFS_FS_CMD_FILES_LCS_H

#include <stdint.h>

/* Lists that differ by more than twice this many items are compared piece by piece. */
enum { LCS_EDITS_MAX = 256 };

struct lcs_list {
    const uint32_t *items;
    bool *is_common; /* the result, for each item; all false at first */
    long n;
};

/* Marks a common subsequence. It is a longest one, unless the lists are compared piece by piece, or
 * the search takes more than about `budget` comparisons. */
void lcs_mark(struct lcs_list a, struct lcs_list b, int64_t budget);

#endif
