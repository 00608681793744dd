#include "fs/etcd/keys/roster.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "fs/common/hash.h"

enum {
    PAGE_KEYS = 8192,              /* of one transaction, which holds back the WAL */
    ROSTERS_BYTES_MAX = 256 << 20, /* of all of them */
    ROWS_A_LOOKUP = 4,
};

struct roster_place {
    int64_t create_rev;
    uint32_t key_at, key_len; /* in `keys` */
    /* So many places up to this one are known to have left. A search jumps over them. */
    uint32_t n_left;
};

struct roster_listing {
    int64_t rev;
    struct roster_place *places; /* owned */
    size_t n, cap;
    struct buf keys;
    size_t first; /* all places before it have left */
    bool has_lost_keys;
};

struct roster {
    struct task task; /* of a renewal */
    size_t n_refs;
    struct roster_listing now, next; /* `next` is the worker's */
    struct task *waiting;            /* a list of those that wait for the renewal */
    struct store_range queue;
    UT_hash_handle hh; /* by the queue's first key */
    uint8_t bytes[];
};

static size_t listing_bytes(const struct roster_listing *l)
{
    return l->n * sizeof *l->places + l->keys.len;
}

static void listing_fini(struct roster_listing *l)
{
    free(l->places);
    buf_fini(&l->keys);
    *l = (struct roster_listing){0};
}

static void forget_keys(struct roster *roster)
{
    roster->task.server->keyspace->roster_bytes -= listing_bytes(&roster->now);
    listing_fini(&roster->now);
}

struct roster *roster_ref(struct api_server *server, const struct store_range *queue)
{
    const size_t len = queue->key.len;
    struct roster *roster;

    HASH_FIND(hh, server->keyspace->rosters, queue->key.data, len, roster);
    if (!roster) {
        roster = calloc(1, sizeof *roster + len + queue->end.len);
        if (!roster)
            return NULL;
        roster->task.server = server;
        memcpy(roster->bytes, queue->key.data, len);
        memcpy(roster->bytes + len, queue->end.data, queue->end.len);
        roster->queue =
            (struct store_range){{roster->bytes, len}, {roster->bytes + len, queue->end.len}};
        HASH_ADD_KEYPTR(hh, server->keyspace->rosters, roster->bytes, len, roster);
        if (!roster->hh.tbl) {
            free(roster);
            return NULL;
        }
    }
    roster->n_refs++;
    return roster;
}

void roster_unref(struct roster *roster)
{
    if (!roster || --roster->n_refs)
        return;
    assert(!roster->waiting);
    HASH_DEL(roster->task.server->keyspace->rosters, roster);
    forget_keys(roster);
    free(roster);
}

int64_t roster_revision(const struct roster *roster)
{
    return roster->now.rev;
}

bool roster_has_lost_keys(const struct roster *roster)
{
    return roster->now.has_lost_keys;
}

/* ---- Renewing ---- */

struct roster_page {
    struct roster_listing *listing;
    size_t n_keys;
    struct buf next_key; /* empty: the queue has ended */
};

static int add_place(void *data, const struct store_kv *kv)
{
    struct roster_page *page = data;
    struct roster_listing *l = page->listing;

    if (page->n_keys++ == PAGE_KEYS)
        return buf_append(&page->next_key, kv->key.data, kv->key.len) ? QE_NOMEM : STORE_KV_STOP;
    if (l->n == STORE_KV_ROWS_MAX || l->keys.len > STORE_KV_BYTES_MAX)
        return QE_2BIG;
    if (ARRAY_RESERVE(l->places, l->cap, l->n + 1))
        return QE_NOMEM;
    l->places[l->n++] =
        (struct roster_place){kv->create_rev, (uint32_t)l->keys.len, (uint32_t)kv->key.len, 0};
    return buf_append(&l->keys, kv->key.data, kv->key.len);
}

/* It takes all keys, whoever may read them: that can change while the roster is in use. */
static int read_page(struct roster *roster, struct store_reader *reader, struct buf *from)
{
    struct roster_page page = {.listing = &roster->next};
    struct store_kv_view view = {.rows_left = INT64_MAX};
    struct store_kv_span span;
    int err = task_is_abandoned(&roster->task) ? QE_INTR : keys_read_begin(reader, &span);

    if (err)
        return err;
    view.rev = roster->next.rev = roster->next.rev ? roster->next.rev : span.rev;
    if (view.rev < span.kept)
        err = QE_COMPACTED;
    else
        err = store_kv_range(reader, &view, &roster->queue, bytes_in(from), add_place, &page);
    store_read_end(reader);
    buf_move(from, &page.next_key);
    return err;
}

/* Keys of one revision stay in the order of their names. */
static int by_creation(const void *a, const void *b)
{
    const struct roster_place *x = a, *y = b;

    if (x->create_rev != y->create_rev)
        return x->create_rev < y->create_rev ? -1 : 1;
    return (x->key_at > y->key_at) - (x->key_at < y->key_at);
}

static int read_queue(struct task *task, struct store_reader *reader)
{
    struct roster *roster = (struct roster *)task;
    struct buf from = {0};
    int err;

    do
        err = read_page(roster, reader, &from);
    while (!err && from.len);
    buf_fini(&from);
    if (!err && roster->next.n > 1)
        qsort(roster->next.places, roster->next.n, sizeof *roster->next.places, by_creation);
    return err;
}

static void renewed(struct task *task)
{
    struct roster *roster = (struct roster *)task;
    struct keyspace *ks = task->server->keyspace;
    int err = task->err;

    task_keep_nothing(task);
    forget_keys(roster);
    if (!err && ks->roster_bytes + listing_bytes(&roster->next) > ROSTERS_BYTES_MAX)
        err = QE_NOMEM;
    if (err)
        listing_fini(&roster->next);
    roster->now = roster->next;
    roster->next = (struct roster_listing){0};
    ks->roster_bytes += listing_bytes(&roster->now);
    while (roster->waiting) {
        struct task *waiter = roster->waiting;

        DL_DELETE2(roster->waiting, waiter, prev_read, next_read);
        waiter->err = err == QE_COMPACTED ? 0 : err; /* then it asks again */
        task_defer(waiter, waiter->then);
    }
}

void roster_renew(struct roster *roster, struct task *task, task_cb then)
{
    if (!roster->waiting) {
        task_keep(&roster->task, INT64_MAX);
        task_read_long(&roster->task, read_queue, renewed);
    }
    task->then = then;
    DL_APPEND2(roster->waiting, task, prev_read, next_read);
}

/* ---- Searching ---- */

struct roster_lookup {
    struct store_bytes key;
    int64_t create_rev;
    struct store_kv *found; /* its seq stays 0 if the key is not shown */
};

static int note_if_same(void *data, const struct store_kv *kv)
{
    struct roster_lookup *lookup = data;

    if (kv->create_rev == lookup->create_rev && !store_bytes_compare(kv->key, lookup->key)) {
        *lookup->found = *kv;
        lookup->found->key = lookup->key;
    }
    return STORE_KV_STOP;
}

/* Marks the place if its key has left. out->seq 0: it has, or the user's ranges leave it out. */
static int look_up(struct roster *roster, struct store_kv_view *view, size_t i,
                   struct store_kv *out)
{
    struct store_reader *reader = roster->task.server->reader;
    struct roster_place *place = &roster->now.places[i];
    struct roster_lookup lookup = {
        {roster->now.keys.data + place->key_at, place->key_len}, place->create_rev, out};
    struct store_kv_view of_root = {.rev = view->rev, .rows_left = INT64_MAX};
    int err;

    *out = (struct store_kv){0};
    err = store_kv_range(reader, &of_root, &(struct store_range){.key = lookup.key},
                         (struct store_bytes){0}, note_if_same, &lookup);
    if (!err && !out->seq) {
        place->n_left = 1;
        roster->now.has_lost_keys = true;
    }
    if (err || !out->seq || view->user->uid == 0)
        return err;
    /* The range decides as it would for the whole queue. If it runs on, it has left the key out. */
    out->seq = 0;
    err = store_kv_range(reader, view, &roster->queue, lookup.key, note_if_same, &lookup);
    return err == QE_2BIG ? 0 : err;
}

static size_t count_before(const struct roster_listing *l, int64_t create_rev)
{
    size_t at;

    ARRAY_SEARCH(at, l->n, l->places[at].create_rev < create_rev);
    return at;
}

/* Takes the places that have left off the end of the first `n`. Returns how many remain. */
static size_t without_left(struct roster_listing *l, size_t n)
{
    size_t remain = n;

    while (remain && l->places[remain - 1].n_left)
        remain -= l->places[remain - 1].n_left;
    while (n > remain) {
        const size_t jump = l->places[n - 1].n_left;

        l->places[n - 1].n_left = (uint32_t)(n - remain);
        n -= jump;
    }
    return remain;
}

/* The next place that may be there, or SIZE_MAX. */
static size_t next_place(struct roster_listing *l, struct roster_search *search)
{
    size_t i;

    if (search->before) {
        const size_t end = count_before(l, search->before);

        i = without_left(l, end - search->passed);
        search->passed = end - i;
        return i ? i - 1 : SIZE_MAX;
    }
    while (l->first < l->n && l->places[l->first].n_left)
        l->first++;
    i = search->passed > l->first ? search->passed : l->first;
    while (i < l->n && l->places[i].n_left)
        i++;
    search->passed = i;
    return i < l->n ? i : SIZE_MAX;
}

int roster_find(struct roster *roster, struct task *task, const struct store_kv_span *span,
                struct roster_search *search, struct store_kv *out)
{
    int64_t rows = 0;
    int err = QE_AGAIN;

    if (roster->now.rev < span->kept) /* the keys may have been turned off and on */
        forget_keys(roster);
    if (search->roster_rev != roster->now.rev)
        search->passed = 0;
    search->roster_rev = roster->now.rev;
    while (err == QE_AGAIN && rows < LOOP_ROWS) {
        const size_t i = next_place(&roster->now, search);
        /* These rows are enough for the directories of any one key. */
        const int64_t allowed = i == SIZE_MAX ? 0 : 16 + 2 * (int64_t)roster->now.places[i].key_len;
        struct store_kv_view view = {.rev = span->rev, .user = &search->user, .rows_left = allowed};

        err = i == SIZE_MAX ? QE_NOENT : look_up(roster, &view, i, out);
        rows += ROWS_A_LOOKUP + allowed - view.rows_left;
        if (!err && !out->seq) {
            search->passed++;
            err = QE_AGAIN;
        }
    }
    keys_spend(task->server, rows);
    if (err != QE_AGAIN)
        search->passed = 0;
    return err;
}
