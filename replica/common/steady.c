#include "replica/common/steady.h"

#include <inttypes.h>

#include "store/base/clock.h"
#include "store/base/log.h"
#include "store/base/units.h"

static int64_t difference(void)
{
    return clock_realtime_ns() - clock_boottime_ns();
}

static bool far_apart(int64_t a_ns, int64_t b_ns, int64_t limit_ms)
{
    return a_ns - b_ns > limit_ms * MS || b_ns - a_ns > limit_ms * MS;
}

void steady_init(struct steady *s, int64_t newest_ns)
{
    bool wild = far_apart(clock_realtime_ns(), newest_ns, STEADY_STOPPED_MS);

    s->other_ns = s->since_ns = 0;
    atomic_store(&s->offset_ns, difference());
    atomic_store(&s->wild_ns, wild ? clock_boottime_ns() : INT64_MIN);
}

void steady_look(struct steady *s)
{
    int64_t now = clock_boottime_ns(), is = difference(), counts = atomic_load(&s->offset_ns);

    if (!far_apart(is, counts, STEADY_SLACK_MS)) {
        if (s->since_ns)
            log_info("replica", "the clock is right again");
        s->since_ns = 0;
        atomic_store(&s->offset_ns, is);
    } else if (s->since_ns == 0 || far_apart(is, s->other_ns, STEADY_SLACK_MS)) {
        log_warn("replica", "the clock has jumped by %" PRId64 " s: that counts if it lasts for %d minutes", (is - counts) / (1000 * MS),
                 STEADY_SETTLE_MS / 60000);
        s->other_ns = is;
        s->since_ns = now;
        atomic_store(&s->wild_ns, now);
    } else if (now - s->since_ns >= STEADY_SETTLE_MS * MS) {
        s->since_ns = 0;
        atomic_store(&s->offset_ns, is);
    }
}

int64_t steady_time_ns(const struct steady *s)
{
    return clock_boottime_ns() + atomic_load(&s->offset_ns);
}

bool steady_is_calm(const struct steady *s)
{
    int64_t wild = atomic_load(&s->wild_ns);

    return wild == INT64_MIN || clock_boottime_ns() - wild > STEADY_CALM_MS * MS;
}
