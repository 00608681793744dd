#include "replica/quorum/lag.h"

#include <string.h>
#include <sys/param.h>

#include "store/base/units.h"

int64_t lag_limit_ns(int64_t timeout_ms)
{
    return MAX(timeout_ms, LAG_LIMIT_MIN_MS) * MS;
}

void lag_note_missed(struct lag *lag, uint64_t index)
{
    lag->missed = MAX(lag->missed, index);
}

bool lag_is_behind(const struct lag *lag, uint64_t applied)
{
    return applied < MAX(lag->overdue, lag->missed);
}

void lag_note(struct lag *lag, uint64_t committed, int64_t now_ns, int64_t limit_ns)
{
    struct lag_sample *samples = lag->samples;

    lag->committed = committed;
    lag->overdue = MIN(lag->overdue, committed);
    lag->missed = MIN(lag->missed, committed);
    for (unsigned i = 0; i < lag->n_samples; i++)
        samples[i].index = MIN(samples[i].index, committed);
    while (lag->n_samples > 0 && now_ns - samples[0].at_ns > limit_ns) {
        lag->overdue = samples[0].index;
        lag->n_samples--;
        memmove(samples, samples + 1, lag->n_samples * sizeof *samples);
    }
    if (lag->n_samples > 0 && now_ns - samples[lag->n_samples - 1].at_ns <= limit_ns / LAG_SAMPLES)
        return;
    if (lag->n_samples < LAG_SAMPLES)
        samples[lag->n_samples++] = (struct lag_sample){committed, now_ns};
}
