#include "replica/dir_jobs.h"

#include "replica/apply/aside.h"
#include "replica/dir/successor.h"
#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/log.h"
#include "store/base/units.h"

static const int64_t RETRY_NS = 10 * SECOND;

void dir_jobs_open(struct replica *r)
{
    high_water_load(&r->progress.high_water, r->dir.path, r->id.epoch);
    r->dir_jobs.keeps_old = successor_keeps_old(&r->dir);
    aside_look(r);
}

static void drop_old(struct replica *r)
{
    struct buf why = {0};

    if (aside_save_replaced(r, &why) || successor_drop_old(&r->dir, &why)) {
        pin_translate(&r->dir, &why);
        log_warn("replica",
                 "this member has joined again under a new id, but cannot remove its old files in "
                 "\"replaced\" of the data directory: %s",
                 buf_cstr(&why));
    } else {
        log_info("replica", "the replacement is complete, and the old files are removed");
    }
    buf_fini(&why);
}

static void work_cb(uv_work_t *work)
{
    struct replica *r = work->data;
    struct dir_jobs *jobs = &r->dir_jobs;

    if (jobs->high_water.is_unsaved &&
        !high_water_save(&jobs->high_water, r->dir.path, r->id.epoch))
        jobs->high_water.is_unsaved = false;
    if (jobs->drops_old)
        drop_old(r);
    if (atomic_load(&r->applier.aside))
        aside_look(r);
}

static void done_cb(uv_work_t *work, int status)
{
    struct replica *r = work->data;
    struct dir_jobs *jobs = &r->dir_jobs;

    (void)status; /* nothing cancels a job */
    jobs->is_busy = false;
    jobs->keeps_old = jobs->keeps_old && !jobs->drops_old;
    if (jobs->high_water.is_unsaved) { /* the disk is full, which health reports */
        r->progress.high_water.is_unsaved = true;
        jobs->retry_ns = clock_boottime_ns() + RETRY_NS;
    }
}

/* This member has its role in a committed configuration. */
static bool has_taken_over(struct replica *r)
{
    const uint64_t index = guard_configuration_index(&r->guard);
    struct member_row own;

    return member_table_get(&r->members, r->id.member_id, &own) && index > 0 &&
           guard_commit(&r->guard) >= index &&
           (guard_votes(&r->guard) || own.role == STORE_MEMBER_STANDBY);
}

void dir_jobs_tick(struct replica *r, int64_t now_ns)
{
    struct dir_jobs *jobs = &r->dir_jobs;
    const bool looks = atomic_load(&r->applier.aside) && now_ns - jobs->looked_ns >= SECOND;

    if (jobs->is_busy || now_ns < jobs->retry_ns)
        return;
    jobs->drops_old = jobs->keeps_old && has_taken_over(r);
    if (!jobs->drops_old && !r->progress.high_water.is_unsaved && !looks)
        return;
    jobs->looked_ns = now_ns;
    jobs->high_water = r->progress.high_water;
    r->progress.high_water.is_unsaved = false;
    jobs->work.data = r;
    jobs->is_busy = uv_queue_work(&r->loop.uv, &jobs->work, work_cb, done_cb) == 0;
}

void dir_jobs_close(struct replica *r)
{
    if (r->progress.high_water.is_unsaved)
        dir_jobs_tick(r, clock_boottime_ns());
}
