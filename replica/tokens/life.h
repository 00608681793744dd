/* The life of a follower. `publish --wait`, `rollout` and the metrics all judge a report by this
 * table.
 *
 * | its report says                     | life     | decides a wait | is shown |
 * | ----------------------------------- | -------- | -------------- | -------- |
 * | starting                            | starting | no             | yes      |
 * | runs, busy, due or refused          | running  | yes            | yes      |
 * | departed                            | departed | no             | no       |
 * | lost, or it is older than a minute  | lost     | no (*)         | yes      |
 *
 * (*) One that is lost during the wait fails it, since the change may have killed it. */
#ifndef QFS_REPLICA_TOKENS_LIFE_H
#define QFS_REPLICA_TOKENS_LIFE_H

#include <stdint.h>

enum follower_life { FOLLOWER_STARTING, FOLLOWER_RUNNING, FOLLOWER_DEPARTED, FOLLOWER_LOST };

enum { FOLLOWER_SILENT_AFTER_S = 60 };
/* By then one with a token has left a silent member, for which it waits 10 s, and reports anew. */
enum { FOLLOWER_FAILOVER_S = 20 };

/* `state` ends with a tab or a NUL. */
enum follower_life follower_life_of(const char *state, int64_t age_s);
const char *follower_life_name(enum follower_life life);
/* Whether a report shows that a lost follower of the same name, last heard `lost_age_s` ago, has
 * come back. */
bool follower_supersedes(enum follower_life life, int64_t age_s, int64_t lost_age_s);

struct follower_counts {
    int64_t all, refused, lost; /* without the departed */
    int64_t token_until_s;      /* when the first secret that they use expires; 0: never */
};

void follower_count(struct follower_counts *counts, const char *state, int64_t age_s);

#endif
