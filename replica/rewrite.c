#include "replica/rewrite.h"

#include <stdlib.h>

#include "replica/dir/segment.h"
#include "replica/member.h"
#include "store/base/log.h"
#include "store/base/units.h"

enum {
    STEPS_TO_TELL = 2, /* until the other members have heard that this one waits */
    WAITED_MAX = 30,   /* steps for a member that waits, too, and does not begin */
};
static const int64_t STEP_NS = SECOND;
static const int64_t SPARE_BYTES = 2 * (int64_t)MEMBER_SEGMENT_BYTES; /* for the log meanwhile */

/* ---- Dropping the log ---- */

/* Finds the end of the last closed segment that begins at or before `index`; 0: there is none. */
static int find_segment_end(struct replica *r, uint64_t index, uint64_t *end)
{
    struct segment_file *files = NULL;
    struct buf why = {0};
    size_t n = 0;
    const int err = segment_list(r->dir.raft, &files, &n, &why);

    *end = 0;
    for (size_t i = 0; !err && i < n; i++)
        if (files[i].kind == SEGMENT_CLOSED && files[i].first <= index)
            *end = files[i].last;
    free(files);
    buf_fini(&why);
    return err;
}

/* True: no file of the log has an entry up to `index`. A marker closes all open segments. */
static bool drop_log(struct replica *r, uint64_t index)
{
    const bool marked = guard_snapshot_index(&r->guard) >= index;
    uint64_t end;

    if (r->guard.snapshotting || find_segment_end(r, index, &end))
        return false;
    if (marked && end == 0)
        return true;
    guard_marker_force(&r->guard, end >= index || marked ? end : 0);
    serve_nudge(r); /* libraft begins a marker only when an entry is applied */
    return false;
}

/* The database has these entries, and libraft has a sound copy in memory until then. */
static void drop_damaged_log(struct replica *r, int64_t now_ns)
{
    uint64_t index = atomic_load(&r->scrub.bad_log);

    if (!index || now_ns - r->rewrite.dropped_ns < STEP_NS)
        return;
    r->rewrite.dropped_ns = now_ns;
    if (drop_log(r, index) && atomic_compare_exchange_strong(&r->scrub.bad_log, &index, 0))
        log_info("replica", "the log in \"%s\" is intact again", r->dir.pin.name);
}

static bool drop_recent(struct replica *r, unsigned step)
{
    if (step <= RECENT_FILES)
        recent_turn(&r->fleet.reader.recent, r->dir.path);
    return step >= RECENT_FILES;
}

/* ---- The database ---- */

static bool lacks_sums(struct replica *r)
{
    struct store_glance g;

    store_glance(r->store, &g);
    return g.level >= STORE_SUMS_LEVEL && !g.has_sums;
}

static bool has_other_reason(struct replica *r)
{
    struct store_glance g;

    if (store_is_blank(r->store) || atomic_load(&r->applier.broken))
        return false;
    if (store_damage(r->store) == STORE_SOUND)
        return lacks_sums(r) || (!r->id.is_reader && disk_is_wasted(r));
    store_glance(r->store, &g);
    return g.has_sums && !r->id.is_reader && member_table_count(&r->members) == 1 &&
           !atomic_load(&r->rewrite.met_damage);
}

static bool has_turn(struct replica *r)
{
    struct standing_peer peers[GUARD_MEMBERS_MAX];
    const unsigned n = r->id.is_reader ? 0 : standing_peers(r, peers);
    struct rewrite *w = &r->rewrite;
    bool is_first = true;

    for (const struct standing_peer *p = peers; p < peers + n; p++) {
        if (p->rewrite == STANDING_REWRITES) {
            w->waited = 0;
            return false;
        }
        is_first = is_first && (p->rewrite != STANDING_WAITS || p->id > r->id.member_id);
    }
    return (n == 0 || w->steps >= STEPS_TO_TELL) && (is_first || ++w->waited > WAITED_MAX);
}

/* A copy that is made for checksums has all the history, and may need it to make room. */
static void note_room(struct replica *r, bool lacks_room)
{
    atomic_store(&r->rewrite.lacks_room, lacks_room);
    atomic_store(&r->disk.rewrite_waits,
                 lacks_room && !atomic_load(&r->disk.passing) && !disk_lacks_copy(r));
}

static void begin(struct replica *r)
{
    const struct applier_item item = {.kind = APPLIER_REWRITE, .index = r->rewrite.wipe};

    atomic_store(&r->applier.rewrites, true);
    if (applier_push(r, &item))
        atomic_store(&r->applier.rewrites, false);
}

static void step(struct replica *r)
{
    struct rewrite *w = &r->rewrite;

    w->steps++;
    if (w->wipe && !(r->id.is_reader ? drop_recent(r, w->steps) : drop_log(r, w->wipe)))
        return;
    if (r->install.at == INSTALL_IDLE && !r->install.mends && has_turn(r))
        begin(r);
}

void rewrite_tick(struct replica *r, int64_t now_ns)
{
    const uint64_t wipe = store_wipe_wanted(r->store);
    const bool has_reason = wipe || has_other_reason(r);
    struct rewrite *w = &r->rewrite;

    drop_damaged_log(r, now_ns);
    if (wipe != w->wipe) /* it may have forgotten what was damaged */
        atomic_store(&w->met_damage, false);
    if (wipe != w->wipe || !has_reason) {
        w->wipe = wipe;
        w->steps = w->waited = 0;
        w->stepped_ns = now_ns;
        note_room(r, false);
    }
    if (has_reason && now_ns - w->stepped_ns >= STEP_NS && !atomic_load(&r->applier.rewrites)) {
        w->stepped_ns = now_ns;
        step(r);
    }
    if (atomic_load(&r->applier.rewrites))
        standing_tell_rewrite(r, STANDING_REWRITES);
    else
        standing_tell_rewrite(r, has_reason && !atomic_load(&w->lacks_room) ? STANDING_WAITS
                                                                            : STANDING_NO_REWRITE);
}

int rewrite_database(struct replica *r, uint64_t wipe)
{
    const int64_t free_bytes = disk_free_bytes(r, NULL);
    const int64_t room = free_bytes < 0 ? INT64_MAX : free_bytes - SPARE_BYTES;
    const bool was_damaged = store_damage(r->store) != STORE_SOUND;
    int err;

    if (wipe && atomic_load(&r->rewrite.met_damage) && was_damaged)
        return 0;
    err = wipe ? store_wipe(r->store, wipe, room) : store_rewrite(r->store, room);
    if (!err && wipe)
        log_info("replica", "forgotten history is wiped from \"%s\"", r->dir.pin.name);
    else if (!err)
        log_info("replica", "the database in \"%s\" is rewritten%s", r->dir.pin.name,
                 was_damaged ? ", and is intact: the damage was in an unused page" : "");
    if (!err)
        disk_note_database(r);
    note_room(r, err == QE_DISKFULL);
    if (err != QE_AGAIN && err != QE_BUSY)
        atomic_store(&r->rewrite.met_damage, err == QE_CORRUPT);
    return err == QE_AGAIN || err == QE_BUSY || err == QE_DISKFULL || err == QE_CORRUPT ? 0 : err;
}

const char *rewrite_warning(struct replica *r)
{
    const bool lacks_room = atomic_load(&r->rewrite.lacks_room);

    if (atomic_load(&r->scrub.bad_log))
        return "a file of the raft log is damaged: this member deletes it by itself, so do not "
               "restart it until this warning has gone";
    if (store_wipe_wanted(r->store) && store_damage(r->store) != STORE_SOUND)
        return "compacted history may stay in the data directory while the database is damaged";
    if (store_wipe_wanted(r->store))
        return lacks_room ? "compacted history cannot be wiped: the disk needs space for a copy of "
                            "the database, and 16M more"
                          : "compacted history is still being wiped from the data directory; this "
                            "ends by itself";
    return lacks_room && lacks_sums(r) ? "the database has no checksums yet: the disk needs space "
                                         "for a copy of it, and 16M more"
                                       : NULL;
}
