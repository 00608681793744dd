/* Walks through both sides in the order of their keys, and mends what differs. Only keys with a
 * lease stay in memory: leased.c sees to the order of their creation. */

#include "fs/common/progress.h"
#include "fs/cmd/migrate/migrate_parts.h"

int keys_glance(struct remote *side, int64_t *revision, bool *has_keys)
{
    Etcdserverpb__RangeResponse *response = pages_ask(side, PAGES_EVERYTHING, 0, 1);

    if (!response)
        return remote_fail(side, "read keys");
    *revision = response->header ? response->header->revision : 0;
    side->cluster = response->header ? response->header->cluster_id : 0;
    *has_keys = response->n_kvs > 0;
    remote_free(response);
    return 0;
}

/* An endpoint that does not answer now is taken on trust. */
int keys_check_endpoints(struct remote *side)
{
    for (size_t i = side->at + 1; i < side->n_urls; i++) {
        struct remote one = remote_twin(side);
        Etcdserverpb__RangeResponse *response;
        bool differs;

        one.urls[0] = side->urls[i];
        one.n_urls = 1;
        one.at = 0;
        one.has_answered = false;
        response = pages_ask(&one, PAGES_EVERYTHING, 0, 1);
        differs = response && response->header && response->header->cluster_id != side->cluster;
        remote_free(response);
        remote_hang_up(&one);
        if (differs)
            return client_fail(side->c,
                               "%s and %s belong to different clusters: list only the URLs of one "
                               "cluster together",
                               side->urls[side->at].text, side->urls[i].text);
    }
    return 0;
}

bool keys_are_compacted(struct remote *side, int64_t revision)
{
    remote_free(pages_ask(side, PAGES_EVERYTHING, revision, 1));
    return remote_said(side, "has been compacted");
}

/* ---- Cursors ---- */

struct key_cursor {
    struct pages pages; /* without a side, the cursor reads `image` */
    const struct image *image;
    size_t next;
    Etcdserverpb__KeyValue *kv; /* NULL: the end. That of an image is owned. */
};

static int step_in_image(struct client *c, struct key_cursor *cursor)
{
    struct store_bytes record;

    remote_free(cursor->kv);
    cursor->kv = NULL;
    if (cursor->next == cursor->image->n_keys)
        return 0;
    record = cursor->image->keys[cursor->next++].record;
    cursor->kv = etcdserverpb__key_value__unpack(NULL, record.len, record.data);
    return cursor->kv ? 0
                      : client_fail(c, "a key in the snapshot is damaged: save the snapshot again");
}

static int step(struct client *c, struct key_cursor *cursor)
{
    return cursor->pages.side ? pages_next(&cursor->pages, &cursor->kv) : step_in_image(c, cursor);
}

static void cursor_fini(struct key_cursor *cursor)
{
    if (!cursor->pages.side)
        remote_free(cursor->kv);
    pages_fini(&cursor->pages);
}

/* ---- The walk ---- */

struct key_walk {
    struct move *move;
    struct key_cursor old, new;
    struct move_batch batch;
    size_t n_mended;
};

static int compare(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return store_bytes_compare((struct store_bytes){a.data, a.len},
                               (struct store_bytes){b.data, b.len});
}

/* Looks at the lowest key of both sides. What it writes lies before the new side's next page. */
static int mend_one(struct key_walk *w)
{
    const Etcdserverpb__KeyValue *old = w->old.kv, *new = w->new.kv;
    const int order = !old ? 1 : !new ? -1 : compare(old->key, new->key);
    const bool differs = order || old->lease != new->lease || compare(old->value, new->value);
    int status = 0;

    if (differs && order >= 0 && foreign_has_written(w->move, new))
        return foreign_fail(w->move, new->key, "was put");
    if (order < 0 && old->mod_revision <= w->move->mirrored)
        return foreign_fail(w->move, old->key, "was deleted");
    w->n_mended += differs;
    w->move->n_keys += order <= 0;
    if (order <= 0 && old->lease)
        leased_note(&w->move->leased, old, order ? 0 : new->create_revision);
    if (order > 0)
        status = batch_add(&w->batch, new, BATCH_DELETE);
    else if (differs && !(order && old->lease))
        status = batch_add(&w->batch, old, order ? BATCH_CREATE : BATCH_UPDATE);
    else if (old->lease)
        status = leases_hold(w->move, old->lease);
    if (!status && order <= 0)
        status = step(w->move->c, &w->old);
    return !status && order >= 0 ? step(w->move->c, &w->new) : status;
}

int keys_mend(struct move *m, size_t *n_mended)
{
    struct key_walk w = {.move = m,
                         .old = {{m->is_live ? &m->old : NULL, m->revision}, &m->image},
                         .new = {{&m->new}},
                         .batch.move = m};
    struct progress progress = {.doing = "copying and comparing", .unit = "keys"};
    int status = keys_glance(&m->new, &m->walked, &(bool){false});

    m->n_keys = 0;
    leased_free(&m->leased);
    progress_begin(&progress);
    if (!status)
        status = step(m->c, &w.old);
    if (!status)
        status = step(m->c, &w.new);
    while (!status && (w.old.kv || w.new.kv)) {
        status = mend_one(&w);
        progress.done = (int64_t)m->n_keys;
    }
    if (!status)
        status = leased_put_in_order(&m->leased, &w.batch, &w.n_mended);
    status = batch_flush(&w.batch, status);
    m->mirrored = status ? m->mirrored : m->revision;
    progress_end(&progress);
    cursor_fini(&w.old);
    cursor_fini(&w.new);
    *n_mended = w.n_mended;
    return status;
}
