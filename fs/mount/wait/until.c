#include "fs/mount/wait/until.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "store/base/clock.h"
#include "store/base/units.h"

enum { WAITING_MAX = 1024 };
#define SLEEP_MAX_NS (100 * MS) /* a condition can change without waking the loop */

struct until {
    struct until *next;
    struct pending *pending;
    struct until_call call;
    int64_t deadline_ns;
};

bool until_has_room(const struct fs *fs)
{
    const struct until *wait;
    int n_waiting;

    LL_COUNT(fs->untils, wait, n_waiting);
    return n_waiting < WAITING_MAX;
}

void until_wait(fuse_req_t req, const struct until_call *call)
{
    struct fs *fs = fs_of(req);
    struct pending *pending = pending_wait(
        fs, &(struct pending_call){.req = req, .settle = call->settle, .data = call->data});
    struct until *wait;

    assert(call->longest_ns > 0);
    if (!pending)
        return;
    wait = until_has_room(fs) ? malloc(sizeof *wait) : NULL;
    if (!wait) {
        pending_finish(pending, 0, 0, 0);
        return;
    }
    *wait = (struct until){fs->untils, pending, *call, clock_boottime_ns() + call->longest_ns};
    fs->untils = wait;
}

static void finish(struct until **at, int err)
{
    struct until *wait = *at;

    *at = wait->next;
    pending_finish(wait->pending, err, 0, 0);
    free(wait);
}

static int64_t end_of(struct fs *fs, const struct until *wait)
{
    int64_t end_ns;

    if (fs->stage != FS_SERVING)
        return 0;
    if (wait->call.ends_at_signal && pending_is_interrupted(wait->pending))
        return 0;
    end_ns = wait->call.end_ns(fs, wait->call.data);
    return MIN(end_ns, wait->deadline_ns);
}

int until_tick(struct fs *fs)
{
    int64_t sleep_ns = SLEEP_MAX_NS;

    for (struct until **at = &fs->untils; *at;) {
        const int64_t left_ns = end_of(fs, *at) - clock_boottime_ns();

        if (left_ns <= 0) {
            finish(at, 0);
        } else {
            sleep_ns = MIN(sleep_ns, left_ns);
            at = &(*at)->next;
        }
    }
    return fs->untils ? (int)((sleep_ns + MS - 1) / MS) : -1;
}

void until_close(struct fs *fs)
{
    while (fs->untils)
        finish(&fs->untils, QE_SHUTDOWN);
}
