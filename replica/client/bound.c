#include "replica/client/bound.h"

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/units.h"

static int64_t bound_ns(const struct replica *r)
{
    return r->opt.behind_ms * MS;
}

static void barrier_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct replica *r = req->data;

    (void)rev, (void)ino;
    if (!err)
        atomic_store(&r->bound.until_ns, req->priv.submitted_ns + bound_ns(r));
    atomic_store(&r->bound.asking, false);
}

bool bound_holds(struct replica *r)
{
    struct bound *b = &r->bound;
    const int64_t left_ns = atomic_load(&b->until_ns) - clock_boottime_ns();

    if (bound_ns(r) <= 0 || atomic_load(&r->diverged))
        return false;
    if (left_ns < bound_ns(r) / 2 && !atomic_exchange(&b->asking, true)) {
        b->request = (struct replica_request){.data = r, .cb = barrier_cb};
        replica_barrier(r, &b->request);
    }
    return left_ns > 0;
}
