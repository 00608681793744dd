/* Copies of the database for backups and for new members: the store thread begins one, the
 * caller's thread copies. */
#include <errno.h>
#include <fcntl.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/fds.h"

enum { PAUSE_MS = 10, TRIES = 3 };
static const int64_t BEGIN_NS = INT64_C(10) * 1000000000; /* a reader or an older copy is waited for */
static const int64_t HISTORY_NS = INT64_C(10) * 1000000000; /* for the database to become smaller */
static const int64_t COMPACTION_NS = 250000000;             /* between two looks at a compaction */

static void pause_a_moment(void)
{
    const struct timespec t = {0, PAUSE_MS * 1000000L};

    nanosleep(&t, NULL);
}

static int begin(struct replica *r, struct store_export *x, bool (*go_on)(void *), void *data)
{
    int64_t until = clock_boottime_ns() + BEGIN_NS;
    int err;

    do {
        struct applier_sync sync = {.export = x};
        struct applier_item item = {.kind = APPLIER_EXPORT, .sync = &sync};

        err = go_on && !go_on(data) ? QE_SHUTDOWN : applier_push(r, &item);
        if (!err)
            err = applier_wait_sync(r, &sync);
        if (err == QE_AGAIN)
            pause_a_moment();
    } while (err == QE_AGAIN && clock_boottime_ns() < until);
    return err == QE_AGAIN ? QE_BUSY : err;
}

/* A copy must not take the room that the member itself needs: the log and the WAL grow meanwhile. */
static int make_room(int fd, const struct store_export *x)
{
    struct statvfs fs;

    if (fstatvfs(fd, &fs) || fs.f_blocks == 0)
        return 0; /* the write itself will tell */
    if ((double)fs.f_bavail * (double)fs.f_frsize < (double)(x->bytes * (x->compacts ? 2 : 1) + COPY_SPARE_BYTES))
        return QE_DISKFULL;
    if (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, x->bytes) && fds_is_full(errno))
        return QE_DISKFULL;
    return 0;
}

static void end(struct replica *r, const struct store_export *x)
{
    struct applier_item item = {.kind = APPLIER_UPKEEP};

    store_export_end(r->store, x);
    (void)applier_push(r, &item); /* a checkpoint may be due; without this it comes with the next write */
}

/* Whether a copy of this size fits, with `margin` bytes more. */
static bool fits(struct replica *r, const struct store_export *x, int64_t margin)
{
    const int64_t free_bytes = disk_free_bytes(r, NULL);

    return free_bytes < 0 || free_bytes >= x->bytes * (x->compacts ? 2 : 1) + COPY_SPARE_BYTES + margin;
}

/* History must not go in vain, nor for the sake of other copies, which end by themselves. A short one goes only if the
 * copy does not fit at all. The last STORE_COMPACT_HALF_MIN of it always stay. */
static bool can_history_help(struct replica *r, const struct store_export *x)
{
    const int64_t tree = disk_tree_bytes(r);
    struct store_glance g;

    if (r->id.is_reader || atomic_load(&r->disk.passing) || disk_free_bytes(r, NULL) < tree + COPY_SPARE_BYTES + STORE_COMPACT_HALF_MIN)
        return false;
    store_glance(r->store, &g);
    return x->compacts || x->bytes > tree + COPY_SPARE_BYTES / 4 || (!fits(r, x, 0) && disk_history_bytes(&g) >= STORE_COMPACT_HALF_MIN);
}

static bool is_smaller(int64_t bytes, int64_t before)
{
    return bytes < before - STORE_COMPACT_HALF_MIN / 4;
}

/* The leader forgets half of the history at a time, for as long as a copy waits (quorum/room.c). A compaction that is
 * under way may end without freeing more, and only a new beginning shows that. */
static void await_smaller(struct replica *r, const struct store_export *x, int64_t until, bool (*go_on)(void *), void *data)
{
    const int64_t was = atomic_load(&r->disk.used);

    if (x->compacts)
        until = clock_boottime_ns() + COMPACTION_NS;
    atomic_fetch_add(&r->disk.copies_waiting, !x->compacts);
    while (!is_smaller(atomic_load(&r->disk.used), was) && clock_boottime_ns() < until && (!go_on || go_on(data)))
        pause_a_moment();
    atomic_fetch_sub(&r->disk.copies_waiting, !x->compacts);
}

/* The copy should fit even if the log takes another segment before it begins. */
static int begin_with_room(struct replica *r, struct store_export *x, bool (*go_on)(void *), void *data)
{
    int err = begin(r, x, go_on, data);
    int64_t until = clock_boottime_ns() + HISTORY_NS;

    while (!err && clock_boottime_ns() < until && !fits(r, x, MEMBER_SEGMENT_BYTES) && can_history_help(r, x)) {
        const struct store_export before = *x;

        end(r, x);
        await_smaller(r, x, until, go_on, data);
        err = begin(r, x, go_on, data);
        /* The rest of a compaction may have freed little. The next one can still free more. */
        if (!err && (is_smaller(x->bytes, before.bytes) || (before.compacts && !x->compacts)))
            until = clock_boottime_ns() + HISTORY_NS;
    }
    return err;
}

int replica_export(struct replica *r, int fd, bool (*go_on)(void *data), void *data, struct store_export *out)
{
    int err;

    for (int i = 0; i < TRIES; i++) {
        err = begin_with_room(r, out, go_on, data);
        if (err)
            break;
        err = make_room(fd, out);
        if (!err) {
            const int64_t taken = out->bytes * (out->compacts ? 2 : 1);

            replica_passing(r, taken);
            err = store_export_copy(r->store, out, fd, go_on, data);
            replica_passing(r, (err ? 0 : out->bytes) - taken);
        }
        end(r, out);
        if (err != QE_AGAIN || ftruncate(fd, 0))
            break;
    }
    if (err)
        out->bytes = 0;
    return err == QE_AGAIN ? QE_BUSY : err;
}
