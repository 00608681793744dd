/* Finds invalid files in .quorum-parts for `health`, and the next expiry, also while nobody uses
 * their tokens. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "replica/member.h"
#include "replica/tokens/server.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { PAGE_NAMES = 256, REST = 50 /* times as long as a look has taken */ };

struct audit {
    struct store_reader *reader;
    const struct token_server *token_server;
    int64_t rev, next_expiry_s;
    char last[STORE_NAME_MAX + 1];
    size_t in_page, n_invalid;
    struct buf first; /* the sentence about the first invalid one */
};

static bool look_at_file(void *data, const void *name, size_t len, uint64_t ino)
{
    struct audit *a = data;
    struct token_rules rules = {0};
    struct store_attr file;
    struct buf why = {0};

    (void)ino;
    snprintf(a->last, sizeof a->last, "%.*s", (int)len, (const char *)name);
    if (token_name_ok(a->last) &&
        token_rules_load(a->reader, a->rev, a->last, &rules, &file, &why) == QE_INVAL &&
        !a->n_invalid++)
        buf_printf(&a->first, "the token file " STORE_PARTS "/%s is invalid: %s", a->last,
                   buf_cstr(&why));
    for (size_t i = 0; i < rules.n_secrets; i++) {
        const int64_t until_s = token_earlier(rules.until_s, rules.secrets[i].until_s);

        if (!active_token_has_expired(a->token_server, until_s))
            a->next_expiry_s = token_earlier(a->next_expiry_s, until_s);
    }
    token_rules_fini(&rules);
    buf_fini(&why);
    return ++a->in_page < PAGE_NAMES;
}

static int look_at_all(struct audit *a)
{
    struct store_attr dir;
    int err = view_find(a->reader, a->rev, STORE_PARTS, NULL, &dir);

    if (err || !S_ISDIR(dir.mode))
        return err == QE_NOENT ? 0 : err;
    *a->last = 0;
    do {
        char after[sizeof a->last];

        memcpy(after, a->last, sizeof after);
        a->in_page = 0;
        err = store_list(a->reader, a->rev, dir.ino, after, strlen(after), look_at_file, a);
    } while (!err && a->in_page == PAGE_NAMES);
    return err;
}

/* After an error the old warning stays until the next look. */
void audit_tokens(struct token_server *ts)
{
    const int64_t began_ns = clock_boottime_ns();
    struct store_glance g;
    struct audit a;

    store_glance(ts->r->store, &g);
    if (began_ns < ts->audit_ns ||
        (g.rev == ts->audited_rev && !active_token_has_expired(ts, ts->next_expiry_s)) ||
        (!ts->views.reader && store_reader_open(ts->r->store, &ts->views.reader)))
        return;
    a = (struct audit){.reader = ts->views.reader, .token_server = ts, .rev = g.rev};
    if (!look_at_all(&a)) {
        if (a.n_invalid > 1)
            buf_printf(&a.first, " (so are %zu more: see quorumfs token list)", a.n_invalid - 1);
        pthread_mutex_lock(&ts->lock);
        snprintf(ts->warning, sizeof ts->warning, "%s", buf_cstr(&a.first));
        ts->next_expiry_s = a.next_expiry_s;
        pthread_mutex_unlock(&ts->lock);
        ts->audited_rev = g.rev;
    }
    buf_fini(&a.first);
    ts->audit_ns = began_ns + SECOND / 2 + REST * (clock_boottime_ns() - began_ns);
}

int replica_token_warning(struct replica *r, struct buf *out)
{
    int err;

    pthread_mutex_lock(&r->token_server->lock);
    err = *r->token_server->warning ? buf_printf(out, "%s\n", r->token_server->warning) : 0;
    pthread_mutex_unlock(&r->token_server->lock);
    return err;
}

int64_t replica_next_token_expiry(struct replica *r)
{
    int64_t until_s;

    pthread_mutex_lock(&r->token_server->lock);
    until_s = r->token_server->next_expiry_s;
    pthread_mutex_unlock(&r->token_server->lock);
    return until_s;
}
