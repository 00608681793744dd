/* What a follower wants to know of the new side of its changes. */
#ifndef QFS_FS_CMD_FOLLOW_SURVEY_H
#define QFS_FS_CMD_FOLLOW_SURVEY_H

#include "fs/cmd/endpoint/compare.h"

/* A hash of `name`, and of the mode, owner and content that the change brings. */
uint64_t survey_hash(struct comparison *k, const struct change *x, const char *name);
/* Whether a name that both sides have differs only in its mode or owner. */
bool survey_has_same_content(struct comparison *k, const struct change *x);
/* A number that is the same only for the same changes. It is never 0. */
uint64_t survey_sum(struct comparison *k);
/* Warns of new symbolic links that lead out of the copy. */
void survey_warn_of_links(struct comparison *k);

#endif
