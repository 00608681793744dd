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

/* Whether a copy of this size fits, even if the log takes another segment before it begins. */
static bool fits_well(struct replica *r, const struct store_export *x)
{
    const int64_t free_bytes = disk_free_bytes(r, NULL);

    return free_bytes < 0 || free_bytes >= x->bytes * (x->compacts ? 2 : 1) + COPY_SPARE_BYTES + MEMBER_SEGMENT_BYTES;
}

/* History must not go in vain, nor for the sake of other copies, which end by themselves. */
static bool can_history_help(struct replica *r, const struct store_export *x)
{
    const int64_t tree = disk_tree_bytes(r);

    return !r->id.is_reader && !atomic_load(&r->disk.passing) && !disk_lacks_copy(r) &&
           (x->compacts || x->bytes > tree + COPY_SPARE_BYTES / 4);
}

/* The leader forgets half of the history at a time, for as long as a copy waits (quorum/room.c). False: the database
 * becomes no smaller. */
static bool await_smaller(struct replica *r, const struct store_export *x, bool (*go_on)(void *), void *data)
{
    const int64_t until = clock_boottime_ns() + HISTORY_NS, was = atomic_load(&r->disk.used);
    bool is_smaller = false;

    atomic_fetch_add(&r->disk.copies_waiting, !x->compacts);
    while (!is_smaller && clock_boottime_ns() < until && (!go_on || go_on(data))) {
        pause_a_moment();
        is_smaller = atomic_load(&r->disk.used) < was - STORE_COMPACT_HALF_MIN / 4;
    }
    atomic_fetch_sub(&r->disk.copies_waiting, !x->compacts);
    return is_smaller;
}

static int begin_with_room(struct replica *r, struct store_export *x, bool (*go_on)(void *), void *data)
{
    int err = begin(r, x, go_on, data);

    for (bool helps = true; !err && helps && !fits_well(r, x) && can_history_help(r, x);) {
        const bool was_compacting = x->compacts;

        end(r, x);
        helps = await_smaller(r, x, go_on, data);
        err = begin(r, x, go_on, data);
        /* The rest of a compaction may have freed little. The next one can still free more. */
        helps = helps || (was_compacting && !x->compacts);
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
