/* Walks through both sides in the order of their keys, and mends what differs. Each side is read in
 * pages. Only new keys with a lease stay in memory: they are put last, in the order of their
 * creation. */
#include <stdlib.h>
#include <string.h>

#include "fs/common/progress.h"
#include "fs/cmd/migrate/migrate_parts.h"
#include "store/keys.h"

enum { FIRST_PAGE_KEYS = 64, PAGE_KEYS_MAX = 10000, PAGE_BYTES = 8 << 20, GROWTH = 4 };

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

static int turn_page(struct key_cursor *cursor)
{
    struct buf from = {0};

    cursor->limit = cursor->page ? next_limit(cursor) : FIRST_PAGE_KEYS;
    if ((cursor->kv && buf_append(&from, cursor->kv->key.data, cursor->kv->key.len)) ||
        buf_append(&from, "", 1))
        client_memory(NULL);
    remote_free(cursor->page);
    cursor->page = ask_range(cursor->side, (ProtobufCBinaryData){from.len, from.data},
                             cursor->revision, cursor->limit);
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
    Etcdserverpb__KeyValue **leased; /* copies of the keys with a lease that the new side lacks */
    size_t n_leased, cap, n_mended;
};

static int compare(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return store_bytes_compare((struct store_bytes){a.data, a.len},
                               (struct store_bytes){b.data, b.len});
}

static void put_off(struct key_walk *w, const Etcdserverpb__KeyValue *kv)
{
    const size_t len = etcdserverpb__key_value__get_packed_size(kv);
    uint8_t *packed = client_memory(malloc(len));

    etcdserverpb__key_value__pack(kv, packed);
    client_memory(ARRAY_RESERVE(w->leased, w->cap, w->n_leased + 1) ? NULL : w);
    w->leased[w->n_leased++] = client_memory(etcdserverpb__key_value__unpack(NULL, len, packed));
    free(packed);
}

static int by_creation(const void *one, const void *other)
{
    const Etcdserverpb__KeyValue *const *a = one, *const *b = other;

    return ((*a)->create_revision > (*b)->create_revision) -
           ((*a)->create_revision < (*b)->create_revision);
}

static int put_leased(struct key_walk *w, int status)
{
    if (w->n_leased)
        qsort(w->leased, w->n_leased, sizeof *w->leased, by_creation);
    for (size_t i = 0; i < w->n_leased; i++) {
        if (!status)
            status = batch_add(&w->batch, w->leased[i], BATCH_CREATE);
        remote_free(w->leased[i]);
    }
    free(w->leased);
    return status;
}

/* Looks at the lowest key of both sides. What it writes lies before the new side's next page. */
static int mend_one(struct key_walk *w)
{
    const Etcdserverpb__KeyValue *old = w->old.kv, *new = w->new.kv;
    const int order = !old ? 1 : !new ? -1 : compare(old->key, new->key);
    const bool differs = order || old->lease != new->lease || compare(old->value, new->value);
    int status = 0;

    w->n_mended += differs;
    w->move->n_keys += order <= 0;
    if (order > 0)
        status = batch_add(&w->batch, new, BATCH_DELETE);
    else if (order < 0 && old->lease)
        put_off(w, old);
    else if (differs)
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
    status = batch_flush(&w.batch, put_leased(&w, status));
    progress_end(&progress);
    cursor_fini(&w.old);
    cursor_fini(&w.new);
    *n_mended = w.n_mended;
    return status;
}
