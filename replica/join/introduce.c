/* introduce: a member that has its session tells the cluster its address and its key, and closes
 * the cluster if it has to. client/serve.h says who waits for that. */
#include "replica/member.h"

void introduce_step(struct replica *r, int64_t now_ns)
{
    struct serve *s = &r->serve;

    if (s->introduced) {
        closing_step(r, now_ns); /* if it has failed */
        return;
    }
    if (!serve_is_ready(r))
        return;
    if (!s->introducing) {
        s->introducing = true;
        change_step_address(r, now_ns);
        own_key_step(r, now_ns);
    }
    if (atomic_load(&r->change.moving) || atomic_load(&r->own_key.telling))
        return;
    closing_step(r, now_ns);
    if (atomic_load(&r->closing.busy))
        return;
    serve_introduced(r);
}
