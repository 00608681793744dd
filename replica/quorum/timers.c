/* timers: wakes rounds.c and fresh.c at the times that they ask for. Raft loop only. */
#include "replica/member.h"

static void late_cb(uv_timer_t *late)
{
    struct replica *r = late->data;

    rounds_late(r);
    barrier_step(r);
}

void loop_call_late(struct replica *r)
{
    uv_timer_start(&r->loop.late, late_cb, ROUNDS_LATE_MS, 0);
}

static void fresh_cb(uv_timer_t *timer)
{
    struct replica *r = timer->data;
    int again;

    if (r->loop.stop_deadline_ns || r->loop.closing || member_failed(r))
        return;
    again = fresh_beat(r);
    if (again)
        loop_call_fresh(r, again);
    barrier_step(r);
}

void loop_call_fresh(struct replica *r, int ms)
{
    uv_timer_t *timer = &r->loop.fresh;

    if (!uv_is_closing((uv_handle_t *)timer) &&
        (!uv_is_active((uv_handle_t *)timer) || (int64_t)uv_timer_get_due_in(timer) > ms))
        uv_timer_start(timer, fresh_cb, (uint64_t)(ms > 0 ? ms : 1), 0);
}
