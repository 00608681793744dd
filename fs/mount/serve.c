#include "fs/mount/serve.h"

#include <errno.h>

#include "fs/mount/commit/flock.h"
#include "fs/mount/commit/late.h"
#include "fs/mount/control/control.h"
#include "fs/mount/file/noted.h"
#include "fs/mount/file/sharing.h"
#include "fs/mount/fresh/moves.h"
#include "fs/mount/inotify/replay.h"
#include "fs/mount/linger/linger.h"
#include "fs/mount/linger/raw.h"
#include "fs/mount/locks/client.h"
#include "fs/mount/read_only.h"
#include "fs/mount/wait/look.h"
#include "fs/mount/wait/pending.h"
#include "store/base/clock.h"

#define SPIN_NS INT64_C(50000)
/* A look that took this long was interrupted by somebody else's work. */
#define SPIN_STOLEN_NS INT64_C(500000)
#define SPIN_REST_NS INT64_C(1000000000)
enum {
    SPIN_MISSES = 3,
    HOLD_MAX = 16,  /* requests whose commands and barriers are passed on together */
    BURST_MAX = 64, /* requests before signals and the rest are looked at */
};

enum served { SERVED_ONE, SERVED_NONE, SERVED_GONE /* the connection has ended */ };

/* A newer libfuse gives newer requests to our handlers, but linger/fh_translate.c and commit/late.c
 * would not understand them. After ENOSYS the kernel uses an older request instead. False: the
 * request has been answered. */
static bool is_known(struct fs *fs, const struct fuse_buf *request)
{
    const struct fuse_in_header *header = request->mem;

    if (header->opcode <= FUSE_COPY_FILE_RANGE)
        return true;
    raw_fail(fuse_session_fd(fs->se), header->unique, ENOSYS);
    return false;
}

/* One request, if there is one. */
static enum served serve_one(struct fs *fs, struct serving *s)
{
    struct fuse_buf noted, *request = fs->notebook ? &noted : &s->request;
    int n = fs->notebook ? linger_receive(fs, request) : fuse_session_receive_buf(fs->se, request);

    if (n == -EINTR || n == -EAGAIN) {
        pending_drain(fs);
        look_tell(fs, false);
        late_serve(fs);
        return SERVED_NONE;
    }
    if (n <= 0)
        return SERVED_GONE;
    pending_drain(fs);
    replay_drain(fs);
    sharing_follow(fs);
    atomic_fetch_add(&fs->n_requests, 1);
    if (!read_only_answer(fs, request) && is_known(fs, request) && linger_pass(fs, request) &&
        !late_keep(fs, request))
        noted_serve(fs, request);
    pending_drain(fs);
    look_tell(fs, true);
    late_serve(fs);
    moves_look(fs);
    locks_look(fs);
    flock_look(fs);
    watch_look(fs);
    claim_look(fs);
    return fuse_session_exited(fs->se) ? SERVED_GONE : SERVED_ONE;
}

/* One more request. What they submit goes to the raft loop when no more of them is there, or
 * HOLD_MAX have been served. */
static enum served serve_held(struct fs *fs, struct serving *s, int n)
{
    enum served got;

    replica_hold();
    got = serve_one(fs, s);
    if (got != SERVED_ONE || n % HOLD_MAX == 0)
        replica_release(fs->replica);
    return got;
}

static void spin_pause(void)
{
#if defined __x86_64__ || defined __i386__
    __builtin_ia32_pause();
#endif
}

/* Serves what is there. A program that opens, reads and closes sends the next request a few
 * microseconds after each answer, while putting this thread to sleep and waking it on an idle
 * processor costs tens. So it looks again for a short while before it sleeps, as long as that pays:
 * not after SPIN_MISSES in vain until requests come quickly again, and not for a second after
 * others have taken the processor from it: on a busy machine waking is cheap and spinning is not.
 */
bool serve_burst(struct fs *fs, struct serving *s)
{
    enum served got = serve_held(fs, s, 1);
    int64_t last = clock_boottime_ns(), before = last, now = last;

    if (now - s->served_ns < SPIN_NS * 4)
        s->spin_misses = 0;
    for (int n = 1; got != SERVED_GONE && n < BURST_MAX; before = now) {
        if (got == SERVED_NONE &&
            (s->spin_misses >= SPIN_MISSES || now < s->spin_after_ns || now - last >= SPIN_NS))
            break;
        spin_pause();
        replay_look(fs);
        got = serve_held(fs, s, n + 1);
        now = clock_boottime_ns();
        if (got == SERVED_ONE) {
            last = now;
            n++;
        } else if (now - before > SPIN_STOLEN_NS) {
            s->spin_after_ns = now + SPIN_REST_NS;
        }
    }
    replica_release(fs->replica);
    if (got == SERVED_NONE && s->spin_misses < SPIN_MISSES)
        s->spin_misses++;
    s->served_ns = last;
    return got != SERVED_GONE;
}
