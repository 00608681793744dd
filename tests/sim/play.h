/* What scenes are made of. A scene is a history written by hand, with the members of sim -l and
 * all their checks. It has no trouble but what it makes itself. */
#ifndef QFS_TESTS_SIM_PLAY_H
#define QFS_TESTS_SIM_PLAY_H

#include <stddef.h>

#include "replica/member.h"
#include "sim.h"
#include "store/base/err.h"
#include "wishes.h"

struct scene {
    const char *name; /* NULL: the end of a list */
    void (*play)(void);
    const char *without; /* a failpoint that takes a rule out, so that the scene fails; or NULL */
};
/* clang-format off */
#define SCENE(function) {#function, function, NULL}
#define SCENE_OF_RULE(function, failpoint) {#function, function, failpoint}
/* clang-format on */
extern const struct scene scenes_writes[], scenes_change[], scenes_wishes[], scenes_offers[];

#define EXPECT(condition) \
    ((condition) ? (void)0 : world_fail(NULL, "%s:%d: not %s", __func__, __LINE__, #condition))

/* Lets time pass until the condition holds. The scene fails if that takes longer than `ms`. */
#define WITHIN(ms, condition) \
    for (const uint64_t end_ = world.now + (uint64_t)(ms)*MS; !(condition); play_run(200)) \
        if (world.now > end_) \
    world_fail(NULL, "%s:%d: not within %d ms: %s", __func__, __LINE__, (int)(ms), #condition)

/* ---- Members and time ---- */

/* Starts a cluster in which all members can write. Returns its leader. */
struct member *play_begin(unsigned voters);
void play_run(uint64_t us);
void play_timeouts(unsigned election_ms, unsigned heartbeat_ms);    /* of all members */
struct member *play_other(const struct member *leader, unsigned n); /* the n-th other, from 0 */
struct member *play_next_leader(const struct member *old);          /* waits for it */
void play_cut(const struct member *a, const struct member *b);      /* both directions */
void play_join(const struct member *a, const struct member *b);
void play_isolate(const struct member *m);
void play_pause(struct member *m);
void play_resume(struct member *m);

/* ---- Commands and reads ---- */

struct call {
    struct replica_request req;
    struct member *m;
    bool answered; /* a second answer fails the scene */
    int err;
};

/* These return at once. A call is never freed. */
struct call *play_submit(struct member *m, const struct store_op *op);
struct call *play_append(struct member *m, const char *name, const void *bytes, size_t len);
struct call *play_barrier(struct member *m);

int play_wait(const struct call *c); /* returns the answer */
int play_put(struct member *m, const char *name, const char *text);
bool play_has(struct member *m, const char *name, const char *text);   /* in its store, now */
bool play_reads(struct member *m, const char *name, const char *text); /* behind a barrier */

/* Appends numbered lines to a file of its own, with `at_once` of them unanswered. */
struct writer *play_writer(struct member *m, unsigned at_once);
void play_writes(const struct writer *w, unsigned more); /* waits for so many more answers */
/* Stops it. Each line must be acknowledged, and be on `reader` once and in order. */
void play_writer_end(struct writer *w, struct member *reader);

/* ---- Wishes ---- */

int play_answer(const struct operator_wish *w); /* waits for it */
int play_role(struct member *at, const struct member *m, enum store_member_role role);
int play_remove(struct member *at, const struct member *m);
int play_hand_over(struct member *at, const struct member *to);
unsigned play_voters(void); /* in the leader's configuration */

#endif
