#include "fs/cmd/endpoint/wipe.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/exchange.h"

static int by_effect_and_path(const void *a, const void *b)
{
    const struct store_wipe_finding *x = a, *y = b;

    return x->effect != y->effect ? (int)x->effect - (int)y->effect : strcmp(x->path, y->path);
}

/* A path has had a new inode after each save by a rename. */
static void merge_equal_paths(struct wipe_findings *all)
{
    size_t kept = 0;

    qsort(all->list, all->n, sizeof *all->list, by_effect_and_path);
    for (size_t i = 0; i < all->n; i++)
        if (kept && !by_effect_and_path(&all->list[kept - 1], &all->list[i]))
            all->list[kept - 1].n_contents += all->list[i].n_contents;
        else
            all->list[kept++] = all->list[i];
    all->n = kept;
}

static int explain(struct client *c, const char *path, bool may_be_done, int error)
{
    if (may_be_done && endpoint_is_outage(error))
        return client_fail(c, "\"%s\" may still be wiped: %s; run the command again", path,
                           client_strerror(error));
    if (error == ENOTSUP && !c->reason)
        return endpoint_too_old(c);
    return client_fail(c, "cannot wipe \"%s\": %s", path,
                       c->reason ? c->reason : client_strerror(error));
}

int wipe_request(struct client *c, const char *path, bool is_dry_run, struct wipe_findings *out)
{
    Qfr__Request request = QFR__REQUEST__INIT;
    Qfr__Wipe wipe = QFR__WIPE__INIT;
    Qfr__Reply *reply;
    bool was_sent = false;
    int error;

    wipe.path = client_format(c, "%s", path);
    wipe.is_dry_run = is_dry_run;
    request.kind_case = QFR__REQUEST__KIND_WIPE;
    request.wipe = &wipe;
    error = exchange_call(c, &request, &reply, &was_sent);
    if (error)
        return explain(c, path, was_sent && !is_dry_run, error);
    *out = (struct wipe_findings){
        .list = client_keep(c, calloc(reply->n_findings + 1, sizeof *out->list)),
        .n = reply->n_findings,
        .rev = reply->revision};
    for (size_t i = 0; i < out->n; i++) {
        const Qfr__WipeFinding *f = reply->findings[i];

        out->list[i] = (struct store_wipe_finding){.effect = (enum store_wipe_effect)f->effect,
                                                   .path = client_format(c, "%s", f->path),
                                                   .n_contents = f->n_contents};
    }
    qfr__reply__free_unpacked(reply, NULL);
    merge_equal_paths(out);
    return 0;
}
