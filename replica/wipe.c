#include "replica/wipe.h"

#include <stdlib.h>

#include "replica/dir/segment.h"
#include "replica/member.h"
#include "store/base/log.h"

static const int64_t STEP_NS = 1000000000;
static const int64_t SPARE_BYTES = 4 * (int64_t)MEMBER_SEGMENT_BYTES; /* for the log meanwhile */

/* Any thread. */
static void nudged_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)err, (void)rev, (void)ino; /* the next step sends another one, if it is needed */
    atomic_store(&((struct replica *)req->data)->wipe.nudging, false);
}

/* libraft begins a marker only when an entry is applied. This one changes next to nothing. */
static void nudge(struct replica *r)
{
    const struct store_op op = {.kind = STORE_OP_RESERVE};
    const struct store_command cmd = {.comm = "quorumfs", .ops = &op, .n_ops = 1};

    if (!submit_in_session(r) || atomic_load(&r->stopping) ||
        atomic_exchange(&r->wipe.nudging, true))
        return;
    r->wipe.nudge = (struct replica_request){.data = r, .cb = nudged_cb};
    submit_internal(r, &r->wipe.nudge, &cmd);
}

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
    nudge(r);
    return false;
}

static bool drop_recent(struct replica *r, unsigned step)
{
    if (step <= RECENT_FILES)
        recent_turn(&r->fleet.reader.recent, r->dir.path);
    return step >= RECENT_FILES;
}

void wipe_tick(struct replica *r, int64_t now_ns)
{
    const uint64_t wanted = store_wipe_wanted(r->store);
    struct wipe *w = &r->wipe;

    if (wanted != w->index) {
        w->index = wanted;
        w->steps = 0;
        w->stepped_ns = now_ns;
    }
    if (!wanted || now_ns - w->stepped_ns < STEP_NS || atomic_load(&w->rewriting))
        return;
    w->stepped_ns = now_ns;
    w->steps++;
    if (!(r->id.is_reader ? drop_recent(r, w->steps) : drop_log(r, wanted)))
        return;
    atomic_store(&w->rewriting, true);
    if (applier_push(r, &(struct applier_item){.kind = APPLIER_WIPE, .index = wanted}))
        atomic_store(&w->rewriting, false);
}

int wipe_database(struct replica *r, uint64_t index)
{
    const int64_t free_bytes = dir_free_bytes(r->dir.path, NULL);
    const int err =
        store_wipe(r->store, index, free_bytes < 0 ? INT64_MAX : free_bytes - SPARE_BYTES);

    if (!err)
        log_info("replica", "forgotten history is wiped from \"%s\"", r->dir.pin.name);
    atomic_store(&r->wipe.lacks_room, err == QE_DISKFULL);
    atomic_store(&r->wipe.rewriting, false);
    return err == QE_AGAIN || err == QE_DISKFULL ? 0 : err;
}

const char *wipe_warning(struct replica *r)
{
    if (!store_wipe_wanted(r->store))
        return NULL;
    if (atomic_load(&r->wipe.lacks_room))
        return "forgotten history cannot be wiped: the disk needs room for twice the database, "
               "and 32M";
    return "forgotten history is still being wiped from the data directory";
}
