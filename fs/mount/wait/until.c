#include "fs/mount/wait/until.h"

#include <stdlib.h>
#include <utlist.h>

#include "store/base/clock.h"

enum { WAITING_MAX = 1024 };

struct until {
    struct until *next;
    struct pending *pending;
    until_cb holds;
    const void *data;
    int64_t deadline_ns;
};

void until_wait(fuse_req_t req, until_cb holds, pending_settle_cb settle, void *data)
{
    struct fs *fs = fs_of(req);
    struct pending *pending =
        pending_wait(fs, &(struct pending_call){.req = req, .settle = settle, .data = data});
    const int64_t deadline_ns = clock_boottime_ns() + UNTIL_MS * INT64_C(1000000);
    struct until *wait;
    int n_waiting;

    if (!pending)
        return;
    LL_COUNT(fs->untils, wait, n_waiting);
    wait = n_waiting < WAITING_MAX ? malloc(sizeof *wait) : NULL;
    if (!wait) {
        pending_finish(pending, 0, 0, 0);
        return;
    }
    *wait = (struct until){fs->untils, pending, holds, data, deadline_ns};
    fs->untils = wait;
}

static void finish(struct until **at, int err)
{
    struct until *wait = *at;

    *at = wait->next;
    pending_finish(wait->pending, err, 0, 0);
    free(wait);
}

int until_tick(struct fs *fs)
{
    for (struct until **at = &fs->untils; *at;) {
        const bool is_over = fs->stage != FS_SERVING || clock_boottime_ns() >= (*at)->deadline_ns;

        if (is_over || (*at)->holds(fs, (*at)->data))
            finish(at, 0);
        else
            at = &(*at)->next;
    }
    return fs->untils ? UNTIL_MS / 10 : -1;
}

void until_close(struct fs *fs)
{
    while (fs->untils)
        finish(&fs->untils, QE_SHUTDOWN);
}
