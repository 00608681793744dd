/* How far a change has got with the followers of a path. */
#ifndef QFS_FS_CMD_FILES_ROLLOUT_H
#define QFS_FS_CMD_FILES_ROLLOUT_H

#include "fs/cmd/endpoint/patience.h"
#include "fs/cmd/files/reports.h"
#include "fs/cmd/files/trust.h"

struct json_object;

#define ROLLOUT_SETTLED_AGE INT32_MAX /* of a lost follower that was replaced or revoked */

struct rollout {
    struct client *c;
    const char *path;
    const struct trust *trust;
    struct follower_reports known; /* all that have answered since rollout_begin */
    int64_t rev;                   /* that they are to run */
    size_t n[FOLLOWER_STATES];
    int64_t due_in_s;   /* of the last one that is due */
    bool may_lack_some; /* as in `known`, at each question since rollout_begin */
};

/* These return 0 or an exit status. */

/* Asks who follows. Called before a change, it shows who stops answering afterwards. */
int rollout_begin(struct client *c, const char *path, const struct trust *trust, struct rollout *r);
/* Waits until all followers of trusted users run `rev`; without --now only those without a
 * delay. It also waits for such followers on slow machines. It fails at the first
 * refusal, when the time is over, if nobody runs `rev` in the end, and at SIGINT, SIGTERM or
 * SIGHUP. `is_new`: `rev` has just changed the path; followers with tokens that it has not changed
 * do not count. */
int rollout_await(struct rollout *r, struct patience *patience, int64_t rev, bool is_new,
                  int64_t timeout_ns);

/* NULL: none of the followers that decide is in that state, and with `or_other` no other one. */
const struct follower_report *rollout_first_in(const struct rollout *r, enum follower_state state,
                                               bool or_other);

/* ---- rollout_print.c ---- */

/* Appends the revision, and how many followers are in each state. */
void rollout_put_counts(const struct rollout *r, struct buf *out);
/* Prints one line. */
void rollout_print(const struct rollout *r);
/* Prints that line, and one for each follower that has failed or warns. */
void rollout_print_failures(const struct rollout *r);
void rollout_print_table(const struct rollout *r);
struct json_object *rollout_json(const struct rollout *r);

#endif
