#include "fs/common/report/call_log.h"

#include <inttypes.h>
#include <sys/param.h>

#include "store/base/log_limit.h"
#include "store/base/units.h"

enum { SLOW_MS = 300, LARGE_BYTES = 1 << 20, PATH_SHOWN = 200 };

static struct log_limit heavy_calls = LOG_LIMIT(1, 5);
static struct log_limit refused_calls = LOG_LIMIT(1, 20);

/* The arguments of "%.*s". */
#define PATH_OF(call) \
    (int)MIN((call)->path.len, PATH_SHOWN), (call)->path.len ? (const char *)(call)->path.data : ""

bool call_log_is_heavy(int64_t took_ns, size_t bytes)
{
    return took_ns > SLOW_MS * MS || bytes > LARGE_BYTES;
}

void call_log_heavy(const struct logged_call *call)
{
    log_limited(&heavy_calls, LOG_LEVEL_INFO, "calls",
                "a %s call of %s method=%s path=\"%.*s\" ms=%" PRId64 " bytes=%zu from=%s",
                call->bytes > LARGE_BYTES ? "large" : "slow", call->client, call->method,
                PATH_OF(call), call->took_ns / MS, call->bytes, call->from);
}

void call_log_refused(const struct logged_call *call, const char *why)
{
    log_limited(&refused_calls, LOG_LEVEL_INFO, "calls",
                "a call of %s is refused: %s method=%s path=\"%.*s\" from=%s", call->client, why,
                call->method, PATH_OF(call), call->from);
}
