/* disk: what a member does about a disk that fills up.
 *
 * Refusing early is cheap, failing late is not: libraft allocates whole segments and must be
 * stopped when that fails. So users' commands are refused while the log, SQLite's WAL and the
 * ballast could not grow to their full size beside them. What these take now counts as room:
 * it comes and goes, and the limit must not move with it.
 *
 * The ballast is given up when the next segments do not fit, for whatever reason, and made
 * again when there is room.
 *
 * Before it comes to that, history makes room: while little is free the leader proposes
 * compactions beyond what `retain` asks for. The database file does not become shorter by that,
 * nor by deleting, but what comes next is written where old versions were. So the less is asked
 * for on the disk, the more of the database file can be used again: a disk that was filled with
 * files takes new ones when they are deleted.
 *
 * The log itself goes by markers (fsm.c), which come more often on a low disk. libraft begins
 * one when an entry is applied; while writes are refused none is, so the leader then appends one
 * of its own (quorum/room.c). And what gives something up (store_op_gives_up) is let through like the member's
 * own commands. Else a full disk would stay full, and a lock would stay held.
 *
 * A follower cannot refuse what the leader has accepted. When its next segments do not fit it takes
 * no more entries, and falls behind until there is room. That is later than a leader with the same
 * disk refuses writes, so deletions still find a majority. If the entries that it has taken do not fit
 * into the database, the store thread waits for room (try_again in applier.c). */
#include <inttypes.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/fds.h"
#include "store/base/log.h"

#define SEGMENT ((int64_t)MEMBER_SEGMENT_BYTES)

static const int64_t OWN_BYTES = 13 * SEGMENT;      /* the log and the WAL at their longest (60 MB), the ballast, and what the database may grow by unseen */
static const int64_t REUSABLE_MAX = 4 * SEGMENT;    /* of the database file's free pages that count, by half */
static const int64_t NEXT_BYTES = 2 * SEGMENT;      /* free at any moment, or the ballast goes: libraft allocates two segments ahead */
static const int64_t START_BYTES = 1 << 20;         /* free for a session and the first inode numbers, for which the segments that a start has made have room */
static const int64_t LOOK_CLOSELY_BYTES = 32 * SEGMENT; /* with more free, what the member itself takes does not matter */
static const int64_t SHORT_BYTES = 4 * SEGMENT;     /* free; more than that by SHORT_MARGIN_MAX, and history begins to go */
static const int64_t SHORT_MARGIN_MAX = INT64_C(256) << 20; /* of a small disk a quarter */
static const int64_t LOW_BYTES = SHORT_BYTES + 8 * SEGMENT; /* free, or the log has to be short */
static const int64_t NEW_BYTES = 14 * SEGMENT;      /* free for a new member: one segment for what it will hold */
static const size_t UNWRITTEN_MAX = 2 << 20;        /* of entries that a follower with a low disk has taken: free space does not show them yet */
static const int64_t MARKER_BYTES = 256 << 10;      /* free for the files of a marker */
static const int64_t LOOK_EVERY_NS = 100000000; /* how old the knowledge of free space may be */

/* For what users write; negative: not even for what the member itself needs. */
static int64_t room(struct replica *r)
{
    int64_t reusable = atomic_load(&r->reusable_bytes);

    return atomic_load(&r->free_bytes) + atomic_load(&r->own_bytes) + (reusable < REUSABLE_MAX ? reusable : REUSABLE_MAX) / 2 - OWN_BYTES;
}

static void look(struct replica *r, int64_t now)
{
    int64_t size = 0, passed = atomic_exchange(&r->passed_bytes, 0), free_bytes = dir_free_bytes(r->dir.path, &size);

    r->disk_checked_ns = now;
    atomic_store(&r->disk_bytes, size);
    atomic_store(&r->own_bytes, free_bytes < LOOK_CLOSELY_BYTES ? dir_passing_bytes(r->dir.path) : 0);
    atomic_store(&r->free_bytes, free_bytes);
    atomic_fetch_sub(&r->passing_bytes, passed); /* in this order: what went is never missing from both */
}

/* Whether the next segments fit, if need be in place of the ballast. */
static bool next_fits(struct replica *r)
{
    if (atomic_load(&r->free_bytes) < NEXT_BYTES && dir_ballast_release(&r->dir)) {
        log_warn("replica", "gave up the ballast of \"%s\"", r->dir.pin.name);
        look(r, clock_boottime_ns());
    }
    return atomic_load(&r->free_bytes) >= NEXT_BYTES;
}

/* A start needs room for its segments and for what the database has to catch up with. */
void disk_prepare(struct replica *r)
{
    look(r, clock_boottime_ns());
    if (atomic_load(&r->free_bytes) < SHORT_BYTES && dir_ballast_release(&r->dir)) {
        log_warn("replica", "the disk of \"%s\" is nearly full: gave up the ballast to start", r->dir.pin.name);
        look(r, clock_boottime_ns());
    } else if (dir_ballast_make(&r->dir)) {
        log_warn("replica", "no room for the ballast in \"%s\"", r->dir.pin.name);
    }
}

bool disk_admits(struct replica *r, bool internal)
{
    int64_t now = clock_boottime_ns(), free_bytes;
    bool fits;

    if (now - r->disk_checked_ns > LOOK_EVERY_NS)
        look(r, now);
    free_bytes = atomic_load(&r->free_bytes);
    if (free_bytes < 0)
        return true; /* unknown: the write itself will tell */
    if (!internal && atomic_load(&r->disk_full))
        return false;
    fits = (internal || room(r) >= 0) && next_fits(r);
    if (!fits && !internal && !atomic_exchange(&r->disk_full, true))
        log_error("replica", "the disk of \"%s\" is nearly full: writes are refused free=%" PRId64, r->dir.pin.name, free_bytes);
    return fits;
}

bool disk_lets_start(struct replica *r)
{
    return atomic_load(&r->free_bytes) >= START_BYTES;
}

bool disk_follows(struct replica *r, size_t unwritten)
{
    int64_t now = clock_boottime_ns();
    bool fits;

    if (now - r->disk_checked_ns > (disk_low(r) ? LOOK_EVERY_NS / 100 : LOOK_EVERY_NS))
        look(r, now);
    fits = !atomic_load(&r->applier.needs_room) && (atomic_load(&r->free_bytes) < 0 || next_fits(r));
    if (atomic_exchange(&r->disk_paused, !fits) == !fits)
        return fits && !(disk_low(r) && unwritten > UNWRITTEN_MAX);
    if (fits)
        log_info("replica", "there is room on the disk of \"%s\" again: this member catches up", r->dir.pin.name);
    else
        log_error("replica", "the disk of \"%s\" is full: this member takes no changes until there is room", r->dir.pin.name);
    return fits;
}

void disk_measure(struct replica *r, int64_t now_ns)
{
    if (now_ns - r->disk_checked_ns >= LOOK_EVERY_NS * 50 || r->disk_checked_ns == 0)
        look(r, now_ns);
}

void disk_look(struct replica *r)
{
    int64_t now = clock_boottime_ns();

    if (now - r->disk_checked_ns >= LOOK_EVERY_NS * 10) {
        look(r, now);
        if (atomic_load(&r->free_bytes) >= 0 && next_fits(r))
            dir_ballast_make(&r->dir);
    }
    if (atomic_load(&r->disk_paused) || atomic_load(&r->applier.needs_room))
        (void)disk_follows(r, 0);
    if (!atomic_load(&r->disk_full) || room(r) < 0 || !next_fits(r))
        return;
    atomic_store(&r->disk_full, false);
    log_info("replica", "there is room on the disk of \"%s\" again: writes are accepted", r->dir.pin.name);
}

bool disk_short(struct replica *r, int64_t reusable)
{
    int64_t free_bytes = atomic_load(&r->free_bytes), margin = atomic_load(&r->disk_bytes) / 4;

    margin = margin < SHORT_MARGIN_MAX ? margin : SHORT_MARGIN_MAX;
    return free_bytes >= 0 && free_bytes + atomic_load(&r->passing_bytes) + reusable < SHORT_BYTES + margin;
}

bool disk_has_room(struct replica *r)
{
    return atomic_load(&r->free_bytes) < 0 || (room(r) >= 0 && !atomic_load(&r->disk_paused) && !atomic_load(&r->disk_full));
}

bool disk_low(struct replica *r)
{
    int64_t free_bytes = atomic_load(&r->free_bytes);

    return free_bytes >= 0 && free_bytes < LOW_BYTES;
}

bool disk_takes_marker(struct replica *r)
{
    int64_t free_bytes = dir_free_bytes(r->dir.path, NULL);

    return free_bytes < 0 || free_bytes >= MARKER_BYTES;
}

int64_t replica_room(struct replica *r)
{
    int64_t free_bytes = atomic_load(&r->free_bytes), left = free_bytes + atomic_load(&r->own_bytes) + atomic_load(&r->reusable_bytes) - OWN_BYTES;

    return free_bytes < 0 ? INT64_MAX : left > 0 ? left : 0;
}

int replica_may_take(struct replica *r, int64_t bytes)
{
    int64_t free_bytes = dir_free_bytes(r->dir.path, NULL);

    return free_bytes >= 0 && free_bytes - bytes < OWN_BYTES ? QE_DISKFULL : 0;
}

void replica_passing(struct replica *r, int64_t bytes)
{
    if (bytes > 0)
        atomic_fetch_add(&r->passing_bytes, bytes);
    else
        atomic_fetch_sub(&r->passed_bytes, bytes);
}

int replica_passing_file(struct replica *r, int *fd)
{
    return fds_unnamed(r->dir.path, fd);
}

int disk_suffices(const char *dir, struct buf *why)
{
    int64_t free_bytes = dir_free_bytes(dir, NULL);

    if (free_bytes < 0 || free_bytes >= NEW_BYTES)
        return 0;
    buf_printf(why, "the disk of \"%s\" has too little room: %" PRId64 "M are free, a new member needs %" PRId64 "M, and more for what it will hold", dir,
               free_bytes >> 20, NEW_BYTES >> 20);
    return QE_DISKFULL;
}
