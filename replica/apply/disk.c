/* disk: what a member does about a disk that fills up.
 *
 * Refusing early is cheap, failing late is not: the log allocates whole segments, and the member
 * stops when that fails. So users' commands are refused while the log, SQLite's WAL and the
 * ballast could not grow to their full size beside them. What these take now counts as room:
 * it comes and goes, and the limit must not move with it.
 *
 * The ballast is given up when the next segments do not fit, for whatever reason, and made
 * again when there is room.
 *
 * The database file does not become shorter by deleting, but what comes next is written where old
 * versions were. So the less is asked for on the disk, the more of the file can be used again.
 *
 * A follower cannot refuse what the leader has accepted. So it tells the leader its room
 * (quorum/room.c). When its next segments do not fit it takes no more entries, and falls behind until
 * there is room. That is later than a leader with the same disk refuses writes, so deletions still find
 * a majority. If the entries that it has taken do not fit into the database, the store thread waits (pause.h). */
#include "replica/apply/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/fds.h"
#include "store/base/log.h"

#define SEGMENT ((int64_t)MEMBER_SEGMENT_BYTES)

static const int64_t OWN_BYTES = 13 * SEGMENT;      /* the log and the WAL at their longest (60 MB), the ballast, and what the database may grow by unseen */
static const int64_t OWN_COUNTS_MAX = 11 * SEGMENT; /* of what those take now. A longer log or WAL does not go soon enough */
static const int64_t REUSABLE_MAX = 4 * SEGMENT;    /* of the database file's free pages that count, by half */
static const int64_t NEXT_BYTES = 2 * SEGMENT;      /* free at any moment, or the ballast goes: the log allocates two segments ahead */
static const int64_t START_BYTES = 1 << 20;         /* free for a session and the first inode numbers, for which the segments that a start has made have room */
static const int64_t LOOK_CLOSELY_BYTES = 32 * SEGMENT; /* with more free, what the member itself takes does not matter */
static const int64_t SHORT_BYTES = 4 * SEGMENT;     /* free; more than that by SHORT_MARGIN_MAX, and no log is kept for others */
static const int64_t SHORT_MARGIN_MAX = INT64_C(256) << 20; /* of a small disk a quarter */
static const int64_t LOW_BYTES = SHORT_BYTES + 8 * SEGMENT; /* free, or the log has to be short */
static const int64_t NEW_BYTES = 14 * SEGMENT;      /* free for a new member: one segment for what it will hold */
static const size_t UNWRITTEN_MAX = 2 << 20;        /* of entries that a follower with a low disk has taken: free space does not show them yet */
static const int64_t MARKER_BYTES = 256 << 10;      /* free for the files of a marker */
static const int64_t SMALL_WRITES_BYTES = 1 << 20;  /* a disk that has any room takes so much more */
static const int64_t TRANSACTION_BYTES = 64 << 20;  /* what a user can send in one */
static const int64_t TIGHT_BYTES = 4 * SEGMENT;     /* the most that is left of the budget when history goes. Large writes wait for that, */
static const int64_t WORTH_WAITING_BYTES = 4 << 20; /* if there is so much of it */
static const int64_t COPY_BAND_BYTES = 8 * SEGMENT; /* history goes so long before the database takes the room for a copy, if there is so much of it */
static const int64_t WARN_BYTES = 16 * SEGMENT;     /* health warns so much earlier */
static const int64_t PROBE_BYTES = 6 * SEGMENT;     /* a quota is found if it has less left, as it has just after the ballast went */
static const int64_t PROBE_EVERY_NS = INT64_C(5000000000);
static const int64_t LOOK_EVERY_NS = 100000000; /* how old the knowledge of free space may be */

static int64_t lesser(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t greater(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* What is free beyond what the member itself needs. */
static int64_t spare(struct replica *r)
{
    return atomic_load(&r->disk.free) + lesser(atomic_load(&r->disk.own), OWN_COUNTS_MAX) - OWN_BYTES;
}

/* For small writes; negative: there is none. */
static int64_t room(struct replica *r)
{
    return spare(r) + lesser(atomic_load(&r->disk.reusable), REUSABLE_MAX) / 2;
}

/* ---- A quota that statvfs does not show ---- */

static int64_t taken_bytes(struct replica *r)
{
    return dir_database_bytes(r->dir.path) + dir_passing_bytes(r->dir.path); /* the WAL twice, since a checkpoint copies it */
}

int64_t disk_free_bytes(struct replica *r, int64_t *size)
{
    const int64_t free_bytes = dir_free_bytes(r->dir.path, size), quota = atomic_load(&r->disk.quota);
    const int64_t left = quota ? quota - lesser(quota, taken_bytes(r)) : free_bytes;

    return free_bytes < 0 ? left : lesser(free_bytes, left);
}

/* Such a quota is found only by trying. btrfs may also say ENOSPC for it. */
static bool exceeds_quota(struct replica *r, int64_t bytes)
{
    int fd;
    const bool exceeds = (fds_unnamed(r->dir.path, &fd) || fallocate(fd, 0, 0, bytes)) && fds_is_full(errno);

    if (fd >= 0)
        close(fd);
    return exceeds;
}

static void find_quota(struct replica *r)
{
    const int64_t free_bytes = dir_free_bytes(r->dir.path, NULL);
    int64_t left = PROBE_BYTES;

    if (free_bytes >= 0 && free_bytes < OWN_BYTES) /* the disk itself is the limit */
        return;
    while (left > 0 && exceeds_quota(r, left))
        left -= SEGMENT;
    if ((left < PROBE_BYTES || atomic_load(&r->disk.quota)) && !atomic_exchange(&r->disk.quota, taken_bytes(r) + left))
        log_warn("replica", "a quota of the file system leaves no disk space in \"%s\": raise it, or lower `retain`", r->dir.pin.name);
}

/* The quota may have been raised, but by too little to be forgotten. That matters while some write would be refused. */
static void try_larger_quota(struct replica *r)
{
    int64_t more = room(r) < TRANSACTION_BYTES ? TRANSACTION_BYTES : 0;

    while (more >= SEGMENT && exceeds_quota(r, disk_free_bytes(r, NULL) + more))
        more /= 2;
    if (more >= SEGMENT)
        atomic_fetch_add(&r->disk.quota, more);
}

/* Looks for a quota when the database could not be written, and for its end while there is one.
 * btrfs counts freed space only later. So a quota that seems too small even to delete is measured again. */
static void look_at_quota(struct replica *r, int64_t now)
{
    const bool is_known = atomic_load(&r->disk.quota) != 0;

    if (now - r->disk.probed_ns < PROBE_EVERY_NS || !(is_known || atomic_load(&r->applier.needs_room) || atomic_load(&r->disk_full)))
        return;
    r->disk.probed_ns = now;
    r->disk.looked_ns = 0;
    if (is_known && !exceeds_quota(r, disk_free_bytes(r, NULL) + OWN_BYTES)) {
        atomic_store(&r->disk.quota, 0);
        log_info("replica", "the quota of the file system leaves disk space in \"%s\" again", r->dir.pin.name);
    } else if (!is_known || disk_free_bytes(r, NULL) < NEXT_BYTES) {
        find_quota(r);
    } else {
        try_larger_quota(r);
    }
}

/* ---- Free space ---- */

static void look(struct replica *r, int64_t now)
{
    int64_t size = 0, passed = atomic_exchange(&r->disk.passed, 0), file = r->store ? store_file_bytes(r->store) : 0;
    const int64_t free_bytes = disk_free_bytes(r, &size); /* after the file, so that its growth never counts as room */

    r->disk.looked_ns = now;
    atomic_store(&r->disk.size, size);
    atomic_store(&r->disk.file, file);
    atomic_store(&r->disk.own, free_bytes < LOOK_CLOSELY_BYTES ? dir_passing_bytes(r->dir.path) : 0);
    atomic_store(&r->disk.free, free_bytes);
    atomic_fetch_sub(&r->disk.passing, passed); /* in this order: what went is never missing from both */
}

/* Whether the next segments fit, if need be in place of the ballast. */
static bool next_fits(struct replica *r)
{
    if (atomic_load(&r->disk.free) < NEXT_BYTES && dir_ballast_release(&r->dir)) {
        log_warn("replica", "the disk of \"%s\" is nearly full: the daemon has released its reserved space; free some disk space", r->dir.pin.name);
        look(r, clock_boottime_ns());
    }
    return atomic_load(&r->disk.free) >= NEXT_BYTES;
}

/* A start needs room for its segments and for what the database has to catch up with. */
void disk_prepare(struct replica *r)
{
    const int ballast_err = dir_ballast_make(&r->dir);

    find_quota(r);
    look(r, clock_boottime_ns());
    if (atomic_load(&r->disk.free) >= 0 && atomic_load(&r->disk.free) < SHORT_BYTES && dir_ballast_release(&r->dir)) {
        log_warn("replica", "the disk of \"%s\" is nearly full: the daemon has released its reserved space in order to start; "
                            "free some disk space", r->dir.pin.name);
        look(r, clock_boottime_ns());
    } else if (ballast_err) {
        log_warn("replica", "no disk space for an emergency reserve in \"%s\": free some disk space", r->dir.pin.name);
    }
}

bool disk_admits(struct replica *r, bool internal)
{
    int64_t now = clock_boottime_ns(), free_bytes;
    bool fits;

    if (now - r->disk.looked_ns > LOOK_EVERY_NS)
        look(r, now);
    free_bytes = atomic_load(&r->disk.free);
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
    return atomic_load(&r->disk.free) >= START_BYTES;
}

bool disk_follows(struct replica *r, size_t unwritten)
{
    int64_t now = clock_boottime_ns();
    bool fits;

    if (now - r->disk.looked_ns > (disk_low(r) ? LOOK_EVERY_NS / 100 : LOOK_EVERY_NS))
        look(r, now);
    fits = !atomic_load(&r->applier.needs_room) && (atomic_load(&r->disk.free) < 0 || next_fits(r));
    if (atomic_exchange(&r->disk_paused, !fits) == !fits)
        return fits && !(disk_low(r) && unwritten > UNWRITTEN_MAX);
    if (fits)
        log_info("replica", "there is space on the disk of \"%s\" again: this member catches up", r->dir.pin.name);
    else
        log_error("replica", "the disk of \"%s\" is full: this member takes no changes until there is disk space", r->dir.pin.name);
    return fits;
}

void disk_measure(struct replica *r, int64_t now_ns)
{
    if (now_ns - r->disk.looked_ns >= LOOK_EVERY_NS * 50 || r->disk.looked_ns == 0)
        look(r, now_ns);
}

void disk_look(struct replica *r)
{
    int64_t now = clock_boottime_ns();

    look_at_quota(r, now);
    if (now - r->disk.looked_ns >= LOOK_EVERY_NS * 10 || !atomic_load(&r->disk.file)) {
        look(r, now);
        if (atomic_load(&r->disk.free) >= 0 && next_fits(r) && !(atomic_load(&r->disk.quota) && disk_low(r)))
            dir_ballast_make(&r->dir);
    }
    if (atomic_load(&r->disk_paused) || atomic_load(&r->applier.needs_room))
        (void)disk_follows(r, 0);
    if (!atomic_load(&r->disk_full) || (atomic_load(&r->disk.free) >= 0 && (room(r) < 0 || !next_fits(r))))
        return;
    atomic_store(&r->disk_full, false);
    log_info("replica", "there is space on the disk of \"%s\" again: writes are accepted", r->dir.pin.name);
}

/* Of `spare`, which leaves NEXT_BYTES free. */
static int64_t copy_bytes(struct replica *r)
{
    return disk_tree_bytes(r) + COPY_SPARE_BYTES - NEXT_BYTES;
}

static bool nears_room_for_copy(struct replica *r)
{
    const int64_t beyond = spare(r) + atomic_load(&r->disk.passing) - copy_bytes(r);

    return beyond >= 0 && beyond + atomic_load(&r->disk.reusable) < COPY_BAND_BYTES;
}

void disk_note_database(struct replica *r)
{
    const int64_t used = store_used_bytes(r->store);
    struct store_glance g;

    store_glance(r->store, &g);
    atomic_store(&r->disk.reusable, store_reusable_bytes(r->store));
    atomic_store(&r->disk.used, used);
    atomic_store(&r->disk.offset, g.written - used);
    if (!nears_room_for_copy(r) || !atomic_load(&r->disk.used_before))
        atomic_store(&r->disk.used_before, used);
}

static int64_t above_short(struct replica *r)
{
    return atomic_load(&r->disk.free) + atomic_load(&r->disk.passing) - SHORT_BYTES - lesser(atomic_load(&r->disk.size) / 4, SHORT_MARGIN_MAX);
}

bool disk_short(struct replica *r)
{
    return atomic_load(&r->disk.free) >= 0 && above_short(r) < 0;
}

int64_t disk_history_bytes(const struct store_glance *g)
{
    return g->hist_bytes + greater(g->kept_bytes - STORE_COMPACT_HALF_MIN, 0);
}

/* Free pages count only in part. All of them count once the database is written anew (disk_is_wasted). */
static bool takes_writes_without_history(struct replica *r, int64_t left, const struct store_glance *g)
{
    const int64_t used = atomic_load(&r->disk.used), history = lesser(disk_history_bytes(g), used);
    const int64_t unused = atomic_load(&r->disk.reusable) + history;

    if (left + lesser(unused, REUSABLE_MAX) / 2 >= 0)
        return true;
    return unused > REUSABLE_MAX && left + unused >= 0 && atomic_load(&r->disk.free) >= used - history + NEXT_BYTES;
}

/* The database file does not shrink. So history can keep the room for a copy free, but cannot bring it
 * back. It goes for that only if the database itself grows towards that room. Files that come and go cost no history. */
static int64_t comfort(struct replica *r)
{
    const int64_t passing = atomic_load(&r->disk.passing), left = spare(r) + passing, capacity = left + atomic_load(&r->disk.file);
    struct store_glance g;

    store_glance(r->store, &g);
    if (!takes_writes_without_history(r, left, &g))
        return 0;
    if (room(r) + passing < 0 || capacity < 1)
        return 1;
    if (left >= copy_bytes(r) && disk_history_bytes(&g) >= COPY_BAND_BYTES)
        return TIGHT_BYTES + greater(capacity - copy_bytes(r) - COPY_BAND_BYTES, atomic_load(&r->disk.used_before) + SEGMENT);
    return capacity;
}

/* Forgetting takes a moment, in which writers go on. A short history gains little, so it stays until
 * the next large puts would be refused. Several are under way at once, and each counts twice. */
int64_t disk_history_margin(struct replica *r)
{
    struct store_glance g;

    store_glance(r->store, &g);
    return lesser(greater(disk_history_bytes(&g), 16 * g.max_value), TIGHT_BYTES);
}

bool disk_threatens_history(struct replica *r)
{
    const int64_t left = spare(r) + atomic_load(&r->disk.passing) + atomic_load(&r->disk.reusable);
    struct store_glance g;

    store_glance(r->store, &g);
    return atomic_load(&r->disk.free) >= 0 && disk_history_bytes(&g) >= COPY_BAND_BYTES / 2 && left < copy_bytes(r) + COPY_BAND_BYTES + WARN_BYTES;
}

struct disk_room disk_room(struct replica *r)
{
    const int64_t file = atomic_load(&r->disk.file), used = atomic_load(&r->disk.used), left = spare(r);
    struct disk_room out = {DISK_PLENTY, DISK_PLENTY, DISK_PLENTY, DISK_PLENTY, used, false};

    out.copy_waits = atomic_load(&r->disk.copies_waiting) > 0 || atomic_load(&r->disk.rewrite_waits);
    if (atomic_load(&r->disk.free) < 0)
        return out;
    out.capacity = left + file;
    out.comfort = comfort(r);
    out.ceiling = atomic_load(&r->disk.offset) + out.capacity + SMALL_WRITES_BYTES;
    out.most = !disk_has_room(r) ? 0 : (left > 0 ? left : 0) + SEGMENT;
    return out;
}

/* A transaction is on the disk three times: in its stage, in the WAL and in the database. */
int64_t disk_writable(const struct disk_room *room, int64_t written)
{
    const int64_t left = room->ceiling - written - 2 * SMALL_WRITES_BYTES;
    int64_t writable = left - 2 * lesser(left / 3, TRANSACTION_BYTES + TRANSACTION_BYTES / 16);

    if (room->most < TRANSACTION_BYTES + TRANSACTION_BYTES / 16)
        writable = lesser(writable, room->most);
    writable -= writable / 16; /* for the rows */
    return writable > 0 ? writable : 0;
}

/* Small files leave a part of each page unused. */
int64_t disk_tree_bytes(struct replica *r)
{
    enum { ROW_BYTES = 256, UNUSED_BYTES = 2048 };
    struct store_glance g;
    int64_t n;

    store_glance(r->store, &g);
    n = g.n_files + g.n_dirs + g.n_symlinks;
    return lesser(g.live_bytes + n * ROW_BYTES + lesser(g.live_bytes, n * UNUSED_BYTES), atomic_load(&r->disk.used));
}

bool disk_could_hold(struct replica *r, int64_t bytes)
{
    return bytes + NEXT_BYTES <= disk_room(r).capacity;
}

bool disk_lacks_copy(struct replica *r)
{
    const int64_t free_bytes = atomic_load(&r->disk.free);

    return free_bytes >= 0 && free_bytes + atomic_load(&r->disk.passing) < disk_tree_bytes(r) + COPY_SPARE_BYTES;
}

bool disk_is_wasted(struct replica *r)
{
    const int64_t reusable = atomic_load(&r->disk.reusable), used = atomic_load(&r->disk.used), free_bytes = atomic_load(&r->disk.free);

    if (free_bytes < used + NEXT_BYTES || atomic_load(&r->disk.passing))
        return false;
    return room(r) < 0 ? reusable > REUSABLE_MAX : spare(r) < TRANSACTION_BYTES && reusable > TRANSACTION_BYTES + used;
}

bool disk_has_long_log(struct replica *r)
{
    return atomic_load(&r->disk.own) > OWN_COUNTS_MAX + 2 * SEGMENT;
}

bool disk_has_room(struct replica *r)
{
    return atomic_load(&r->disk.free) < 0 || (room(r) >= 0 && !atomic_load(&r->disk_paused) && !atomic_load(&r->disk_full));
}

bool disk_is_tight(struct replica *r)
{
    const int64_t ceiling = atomic_load(&r->disk.short_ceiling);
    struct store_glance g;

    if (ceiling == 0)
        return false;
    store_glance(r->store, &g);
    return ceiling - g.written < disk_history_margin(r);
}

bool disk_room_is_coming(struct replica *r)
{
    struct store_glance g;

    if (!disk_is_tight(r))
        return false;
    store_glance(r->store, &g);
    return disk_history_bytes(&g) >= WORTH_WAITING_BYTES || atomic_load(&r->disk.is_freeing);
}

bool disk_low(struct replica *r)
{
    int64_t free_bytes = atomic_load(&r->disk.free);

    return free_bytes >= 0 && free_bytes < LOW_BYTES;
}

bool disk_takes_marker(struct replica *r)
{
    int64_t free_bytes = disk_free_bytes(r, NULL);

    return free_bytes < 0 || free_bytes >= MARKER_BYTES;
}

int64_t replica_room(struct replica *r)
{
    return atomic_load(&r->disk.writable);
}

int replica_may_take(struct replica *r, int64_t bytes)
{
    int64_t free_bytes = disk_free_bytes(r, NULL);

    return free_bytes >= 0 && free_bytes - bytes < OWN_BYTES ? QE_DISKFULL : 0;
}

void replica_passing(struct replica *r, int64_t bytes)
{
    if (bytes > 0)
        atomic_fetch_add(&r->disk.passing, bytes);
    else
        atomic_fetch_sub(&r->disk.passed, bytes);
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
    buf_printf(why, "the disk of \"%s\" has too little space: %" PRId64 "M are free, a new member needs %" PRId64 "M, and more for what it will hold", dir,
               free_bytes >> 20, NEW_BYTES >> 20);
    return QE_DISKFULL;
}
