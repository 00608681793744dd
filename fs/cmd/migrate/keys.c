/* Walks through both sides in the order of their keys, and mends what differs. Each side is read in
 * pages. Only keys with a lease stay in memory: leased.c sees to the order of their creation. */
#include <stdlib.h>
#include <string.h>

#include "fs/common/progress.h"
#include "fs/cmd/migrate/migrate_parts.h"
#include "store/keys.h"

enum {
    SAFE_PAGE_KEYS = 32, /* so many values of etcd's usual limit fit into one answer */
    PAGE_KEYS_MAX = 10000,
    PAGE_BYTES = 8 << 20,
    GROWTH = 4,
};

static Etcdserverpb__RangeResponse *ask_range(struct remote *side, ProtobufCBinaryData from,
                                              int64_t revision, int64_t limit)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;

    request.key = from;
    request.range_end = REMOTE_LOWEST_KEY;
    request.revision = revision;
    request.limit = limit;
    return remote_call(side, REMOTE_METHOD("KV/Range", range), &request);
}

int keys_glance(struct remote *side, int64_t *revision, bool *has_keys)
{
    Etcdserverpb__RangeResponse *response = ask_range(side, REMOTE_LOWEST_KEY, 0, 1);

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
        response = ask_range(&one, REMOTE_LOWEST_KEY, 0, 1);
        differs = response && response->header && response->header->cluster_id != side->cluster;
        remote_free(response);
        remote_hang_up(&one);
        if (differs)
            return client_fail(side->c, "%s and %s belong to different clusters",
                               side->urls[side->at].text, side->urls[i].text);
    }
    return 0;
}

bool keys_are_compacted(struct remote *side, int64_t revision)
{
    remote_free(ask_range(side, REMOTE_LOWEST_KEY, revision, 1));
    return remote_said(side, "has been compacted");
}

/* ---- Cursors ---- */

struct key_cursor {
    struct remote *side;       /* NULL: it reads `image` */
    const struct image *image; /* likewise */
    int64_t revision;          /* 0: the newest one of each page */
    int64_t limit;
    Etcdserverpb__RangeResponse *page;
    size_t next;
    Etcdserverpb__KeyValue *kv; /* NULL: the end. That of an image is owned. */
};

/* etcd counts all keys behind a page, so pages are as long as their bytes allow. */
static int64_t next_limit(const struct key_cursor *cursor)
{
    const size_t bytes = protobuf_c_message_get_packed_size(&cursor->page->base) + 1;
    const int64_t fit = (int64_t)(cursor->page->n_kvs * PAGE_BYTES / bytes) + 1;
    const int64_t most =
        cursor->limit < PAGE_KEYS_MAX / GROWTH ? cursor->limit * GROWTH : PAGE_KEYS_MAX;

    return fit < most ? fit : most;
}

/* The last page does not tell how large the next values are. So a page may prove too long. */
static Etcdserverpb__RangeResponse *ask_page(struct key_cursor *cursor, ProtobufCBinaryData from)
{
    for (;;) {
        Etcdserverpb__RangeResponse *page =
            ask_range(cursor->side, from, cursor->revision, cursor->limit);

        if (page || cursor->limit == 1 || !remote_said(cursor->side, "answer is larger than"))
            return page;
        cursor->limit = cursor->limit > SAFE_PAGE_KEYS ? SAFE_PAGE_KEYS : cursor->limit / 2;
    }
}

static int turn_page(struct key_cursor *cursor)
{
    struct buf from = {0};

    cursor->limit = cursor->page ? next_limit(cursor) : SAFE_PAGE_KEYS;
    if ((cursor->kv && buf_append(&from, cursor->kv->key.data, cursor->kv->key.len)) ||
        buf_append(&from, "", 1))
        client_memory(NULL);
    remote_free(cursor->page);
    cursor->page = ask_page(cursor, (ProtobufCBinaryData){from.len, from.data});
    cursor->next = 0;
    buf_fini(&from);
    if (cursor->page)
        return 0;
    return remote_said(cursor->side, "has been compacted") ? MOVE_COMPACTED
                                                           : remote_fail(cursor->side, "read keys");
}

static int step_in_image(struct client *c, struct key_cursor *cursor)
{
    struct store_bytes record;

    remote_free(cursor->kv);
    cursor->kv = NULL;
    if (cursor->next == cursor->image->n_keys)
        return 0;
    record = cursor->image->keys[cursor->next++].record;
    cursor->kv = etcdserverpb__key_value__unpack(NULL, record.len, record.data);
    return cursor->kv ? 0 : client_fail(c, "a key in the snapshot is damaged");
}

static int step(struct client *c, struct key_cursor *cursor)
{
    int status = 0;

    if (!cursor->side)
        return step_in_image(c, cursor);
    if (!cursor->page || (cursor->next == cursor->page->n_kvs && cursor->page->more))
        status = turn_page(cursor);
    cursor->kv = NULL;
    if (cursor->page && cursor->next < cursor->page->n_kvs)
        cursor->kv = cursor->page->kvs[cursor->next++];
    return status;
}

static void cursor_fini(struct key_cursor *cursor)
{
    remote_free(cursor->side ? (void *)cursor->page : cursor->kv);
}

/* ---- The walk ---- */

struct key_walk {
    struct move *move;
    struct key_cursor old, new;
    struct move_batch batch;
    struct leased_keys leased;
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
        leased_note(&w->leased, old, order ? 0 : new->create_revision);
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
                         .old = {m->is_live ? &m->old : NULL, &m->image, m->revision},
                         .new = {&m->new},
                         .batch.move = m};
    struct progress progress = {.doing = "copying and comparing", .unit = "keys"};
    int status = step(m->c, &w.old);

    m->n_keys = 0;
    progress_begin(&progress);
    if (!status)
        status = step(m->c, &w.new);
    while (!status && (w.old.kv || w.new.kv)) {
        status = mend_one(&w);
        progress.done = (int64_t)m->n_keys;
    }
    if (!status)
        status = leased_put_in_order(&w.leased, &w.batch, &w.n_mended);
    status = batch_flush(&w.batch, status);
    m->mirrored = status ? m->mirrored : m->revision;
    leased_free(&w.leased);
    progress_end(&progress);
    cursor_fini(&w.old);
    cursor_fini(&w.new);
    *n_mended = w.n_mended;
    return status;
}
