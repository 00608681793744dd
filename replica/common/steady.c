#include "replica/common/steady.h"

#include <inttypes.h>
#include <stdlib.h>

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

static void begin_at(struct steady *s, int64_t offset_ns)
{
    bool wild = far_apart(clock_boottime_ns() + offset_ns, atomic_load(&s->newest_ns), STEADY_STOPPED_MS);

    s->other_ns = s->since_ns = 0;
    atomic_store(&s->offset_ns, offset_ns);
    atomic_store(&s->wild_ns, wild ? clock_boottime_ns() : INT64_MIN);
}

void steady_init(struct steady *s, int64_t newest_ns)
{
    *s = (struct steady){.newest_ns = newest_ns};
    begin_at(s, difference());
}

static void note_error(struct steady *s, int64_t error_ns)
{
    const int64_t now = clock_boottime_ns();

    if (!far_apart(error_ns, 0, STEADY_AGREE_MS))
        s->wrong_ns = 0;
    else if (!s->wrong_ns)
        s->wrong_ns = now;
    atomic_store(&s->error_ns, s->wrong_ns && now - s->wrong_ns >= STEADY_REPORT_MS * MS ? error_ns : 0);
}

void steady_use_own(struct steady *s, bool votes)
{
    if (atomic_exchange(&s->source, STEADY_OWN) != STEADY_OWN && !s->had_median)
        begin_at(s, difference());
    s->was_alone = votes;
    note_error(s, 0);
}

static int ascending(const void *a, const void *b)
{
    return (*(const int64_t *)a > *(const int64_t *)b) - (*(const int64_t *)a < *(const int64_t *)b);
}

/* The clocks of a minority may all be wrong. */
static int64_t earliest_plausible(const struct steady *s, const int64_t *sorted, unsigned n, unsigned n_voters)
{
    const int64_t stored = atomic_load(&s->newest_ns) - clock_boottime_ns();

    for (unsigned i = 0; n * 2 > n_voters && i < n; i++)
        if (sorted[i] > stored - STEADY_AGREE_MS * MS)
            return sorted[i];
    return stored;
}

void steady_compare(struct steady *s, int64_t *offsets_ns, unsigned n, unsigned n_voters)
{
    const int64_t own = difference();
    unsigned agreeing = 0;

    qsort(offsets_ns, n, sizeof *offsets_ns, ascending);
    for (unsigned i = 0; i < n; i++)
        agreeing += !far_apart(offsets_ns[i], offsets_ns[n / 2], STEADY_AGREE_MS);
    if (agreeing * 2 <= n_voters) {
        if (!s->had_median && !s->was_alone)
            atomic_store(&s->offset_ns, earliest_plausible(s, offsets_ns, n, n_voters));
        atomic_store(&s->source, STEADY_NO_MEDIAN);
        note_error(s, n < 2 ? 0 : own - offsets_ns[far_apart(own, offsets_ns[0], STEADY_AGREE_MS) ? 0 : n - 1]);
        return;
    }
    s->median_ns = far_apart(own, offsets_ns[n / 2], STEADY_SLACK_MS) ? offsets_ns[n / 2] : own; /* the own one has no delay */
    if (!s->had_median)
        begin_at(s, s->median_ns);
    s->had_median = true;
    atomic_store(&s->source, STEADY_MEDIAN);
    note_error(s, own - s->median_ns);
}

bool steady_is_outvoted(const struct steady *s)
{
    return atomic_load(&s->source) != STEADY_OWN && far_apart(difference(), atomic_load(&s->offset_ns), STEADY_AGREE_MS);
}

int64_t steady_checked_ns(const struct steady *s)
{
    return steady_is_outvoted(s) ? steady_time_ns(s) : clock_realtime_ns();
}

/* A member that was paused reads old messages first. Their median looks like a jump until newer ones come. */
static void report_jump(struct steady *s, int64_t now)
{
    const bool may_be_late = atomic_load(&s->source) == STEADY_MEDIAN && now - s->since_ns < STEADY_REPORT_MS * MS;

    if (!s->since_ns || s->is_reported || may_be_late)
        return;
    log_warn("replica", "the clock has jumped by %" PRId64 " s: the new time is used only if it lasts for %d minutes; check "
                        "the NTP service", (s->other_ns - atomic_load(&s->offset_ns)) / (1000 * MS),
             STEADY_SETTLE_MS / 60000);
    s->is_reported = true;
    atomic_store(&s->wild_ns, s->since_ns);
}

void steady_look(struct steady *s)
{
    const enum steady_source source = atomic_load(&s->source);
    const int64_t slack_ms = source == STEADY_OWN ? STEADY_SLACK_MS : STEADY_AGREE_MS; /* the median moves as voters come and go */
    int64_t now = clock_boottime_ns(), is = source == STEADY_OWN ? difference() : s->median_ns, counts = atomic_load(&s->offset_ns);

    if (source == STEADY_NO_MEDIAN) {
        if (!s->is_reported)
            s->since_ns = 0;
        return;
    }
    if (!far_apart(is, counts, slack_ms)) {
        if (s->since_ns && s->is_reported)
            log_info("replica", "the clock is right again");
        s->since_ns = 0;
        atomic_store(&s->offset_ns, is);
    } else if (s->since_ns == 0 || far_apart(is, s->other_ns, slack_ms)) {
        s->other_ns = is;
        s->since_ns = now;
        s->is_reported = false;
    } else if (s->is_reported && now - s->since_ns >= STEADY_SETTLE_MS * MS) {
        s->since_ns = 0;
        atomic_store(&s->offset_ns, is);
    }
    report_jump(s, now);
}

int64_t steady_time_ns(const struct steady *s)
{
    return clock_boottime_ns() + atomic_load(&s->offset_ns);
}

bool steady_is_calm(const struct steady *s)
{
    int64_t wild = atomic_load(&s->wild_ns);

    if (atomic_load(&s->source) == STEADY_NO_MEDIAN)
        return false;
    return wild == INT64_MIN || clock_boottime_ns() - wild > STEADY_CALM_MS * MS;
}
