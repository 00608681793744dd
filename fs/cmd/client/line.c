#include "fs/cmd/client/line.h"

#include <stdlib.h>
#include <string.h>

#include "fs/cmd/client/place.h"
#include "store/base/units.h"

static const int64_t REFUSED_NS = 30000 * MS;
enum { PATIENCE_MS = 10000 };

static uint32_t at_most(const struct line *l, uint32_t ms)
{
    return l->most_ms && l->most_ms < ms ? (uint32_t)l->most_ms : ms;
}

int line_read(struct line *l)
{
    const char *path = l->c->option[CLIENT_LINE];
    struct buf text = {0}, why = {0};
    int status = 0;

    if (strstr(path, "qfp1"))
        return client_usage(l->c, "--line takes a file, so that nobody sees the secret in ps");
    if (opts_read_text(path, &text, &why))
        status = client_usage(l->c, "%s", buf_cstr(&why));
    else if (l->file_sum != part_hash(text.data, text.len) &&
             part_line_take(buf_cstr(&text), &l->line, &why))
        status = client_usage(l->c, "\"%s\" has no line: %s", path, buf_cstr(&why));
    l->file_sum = status ? 0 : part_hash(text.data, text.len);
    if (text.data)
        explicit_bzero(text.data, text.len);
    buf_fini(&text);
    buf_fini(&why);
    return status;
}

static int explain(struct line *l, int err, const char *failures)
{
    l->err = err;
    l->failures++;
    if (err == QE_ACCES)
        return client_fail(l->c, "\"%s\" is not in the part of %s", l->typed, l->line.name);
    if (err != QE_NOENT)
        return client_fail(l->c, "%s", failures);
    client_explain(l->c, "the members do not know this line: it was revoked, or has ended");
    return LINE_EXIT_UNKNOWN;
}

int line_fail(struct line *l, int err, struct buf *why)
{
    const char *text = client_format(l->c, "member %u: %s", l->member, buf_cstr(why));

    buf_fini(why);
    part_close(l->caller);
    l->caller = NULL;
    return explain(l, err, text);
}

static const char *setting(const char *name)
{
    const char *value = getenv(name);

    return value ? value : "";
}

void line_anchor_files(struct client *c)
{
    static const char *const names[] = {"QUORUMFS_TLS_CA", "QUORUMFS_TLS_CERT", "QUORUMFS_TLS_KEY"};
    const char *path = place_absolute(c, c->option[CLIENT_LINE]);

    c->option[CLIENT_LINE] = path ? path : c->option[CLIENT_LINE];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        path = *setting(names[i]) ? place_absolute(c, setting(names[i])) : NULL;
        if (path && setenv(names[i], path, true))
            client_memory(NULL);
    }
}

/* A member answers after a barrier, so its refusal is that of all. */
int line_connect(struct line *l)
{
    const struct replica_tls tls = {setting("QUORUMFS_TLS_CA"), setting("QUORUMFS_TLS_CERT"),
                                    setting("QUORUMFS_TLS_KEY")};
    const struct part_waiting waiting = {l->cancel_fd, (int)at_most(l, PATIENCE_MS)};
    struct part_members untried = l->line.members;
    struct buf failures = {0};
    int err = QE_IO, status;

    while (untried.n > 0 && err && err != QE_NOENT && err != QE_ACCES && err != QE_INTR) {
        struct part_member *pick = &untried.list[arc4random() % untried.n];
        const struct part_member member = *pick;
        struct buf why = {0};

        *pick = untried.list[--untried.n];
        l->member = member.id;
        err = part_connect(&l->line, &member, &tls, l->follows, waiting, &l->caller, &why);
        buf_printf(&failures, "%s%s: %s",
                   failures.len ? "; " : "no member serves this line: ", member.address,
                   buf_cstr(&why));
        buf_fini(&why);
    }
    status = err ? explain(l, err, buf_cstr(&failures)) : 0;
    buf_fini(&failures);
    return status;
}

bool line_is_refused(const struct line *l)
{
    return l->err == QE_NOENT || l->err == QE_ACCES;
}

/* Chance keeps the followers of a member that has died from coming all at once. */
int64_t line_pause_ns(const struct line *l)
{
    const uint32_t most_ms = at_most(l, 250U << (l->failures < 5 ? l->failures : 5));

    if (line_is_refused(l))
        return REFUSED_NS;
    return (most_ms / 8 + arc4random() % (most_ms - most_ms / 8)) * MS;
}

void line_close(struct line *l)
{
    part_close(l->caller);
    l->caller = NULL;
    part_line_forget(&l->line);
}
