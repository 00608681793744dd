#include "store/base/log_limit.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "store/base/clock.h"
#include "store/base/crc32c.h"
#include "store/base/units.h"

static const int64_t REPEAT_NS = 60 * SECOND;

/* Whether the line may be written now. If so, it is counted. Under the lock. */
static bool admits(struct log_limit *limit, const char *line)
{
    const int64_t now_ns = clock_boottime_ns(), cost_ns = SECOND / limit->per_second;
    const int64_t paid_until_ns = MAX(limit->paid_until_ns, now_ns) + cost_ns;
    const uint32_t sum = crc32c(0, line, strlen(line));
    auto recent = &limit->recent[sum % LOG_LIMIT_REMEMBERED];

    if ((recent->sum == sum && now_ns < recent->until_ns) ||
        paid_until_ns > now_ns + limit->burst * cost_ns)
        return false;
    limit->paid_until_ns = paid_until_ns;
    recent->sum = sum;
    recent->until_ns = now_ns + REPEAT_NS;
    return true;
}

void log_limited(struct log_limit *limit, enum log_level level, const char *area,
                 const char *format, ...)
{
    char line[768];
    uint64_t n_left_out;
    bool is_admitted;
    va_list list;

    va_start(list, format);
    vsnprintf(line, sizeof line, format, list);
    va_end(list);
    pthread_mutex_lock(&limit->lock);
    is_admitted = admits(limit, line);
    n_left_out = limit->n_left_out;
    limit->n_left_out = is_admitted ? 0 : n_left_out + 1;
    pthread_mutex_unlock(&limit->lock);
    if (is_admitted && n_left_out)
        log_line(level, area, "%s (%" PRIu64 " such line%s left out before)", line, n_left_out,
                 n_left_out == 1 ? " was" : "s were");
    else if (is_admitted)
        log_line(level, area, "%s", line);
}
