/* fail: fail-stop. A member that must not go on answers all that waits, and tells its owner. */
#include <stdarg.h>
#include <stdio.h>

#include "replica/member.h"
#include "store/base/log.h"

bool member_failed(struct replica *r)
{
    bool failed;

    pthread_mutex_lock(&r->lock);
    failed = r->failed;
    pthread_mutex_unlock(&r->lock);
    return failed;
}

static void fail(struct replica *r, int code, const char *text)
{
    struct buf shown = {0};
    bool first, tells_owner;

    if (!buf_printf(&shown, "%s", text))
        pin_translate(&r->dir, &shown);
    pthread_mutex_lock(&r->lock);
    first = !r->failed;
    r->failed = true;
    /* Otherwise the owner replaces the member, and starts again. */
    tells_owner = r->has_started || code != QE_CORRUPT;
    if (first) {
        r->failure_code = code;
        snprintf(r->failure, sizeof r->failure, "%s", shown.len ? buf_cstr(&shown) : text);
    }
    pthread_mutex_unlock(&r->lock);
    buf_fini(&shown);
    if (!first)
        return;
    log_error("replica", "the member stops: %s", r->failure);
    r->hooks->failed(r);
    loop_wake(r);
    if (r->opt.fatal && tells_owner)
        r->opt.fatal(r->opt.data, code, r->failure);
}

void member_fail(struct replica *r, const char *fmt, ...)
{
    char text[sizeof r->failure];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    fail(r, QE_IO, text);
}

void member_fail_removed(struct replica *r, uint32_t by, const char *said)
{
    char text[sizeof r->failure];

    snprintf(text, sizeof text, "member %u says: %s", by, said);
    fail(r, QE_STALE, by ? text : said);
}

void member_fail_outdated(struct replica *r, uint32_t by, const char *said)
{
    char text[sizeof r->failure];

    snprintf(text, sizeof text, "member %u says: %s", by, said);
    fail(r, r->opt.auto_replace ? QE_CORRUPT : QE_IO, text);
}

void member_note_unfit(struct replica *r, const char *why)
{
    if (starts_unfit(&r->starts, &r->dir, why))
        log_warn(
            "replica",
            "cannot mark the data directory \"%s\" as unusable: do not start a daemon on it again",
            r->dir.pin.name);
}
