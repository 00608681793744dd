/* The queue of replay_queue.h. A hash table has a line for each node that an item touches or that a
 * local operation holds. Whenever the first items of a line may have changed, they are looked at
 * (look_key), and listed in `ready` if nothing else is in their way. */
#include "fs/mount/inotify/replay_queue.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "store/base/err.h"
#include "store/store.h"

void replay_queue_init(struct replay_queue *q)
{
    *q = (struct replay_queue){0};
}

struct replay_item *replay_item_new(const struct replay_item *from, const void *name, size_t len, const void *old_name, size_t old_len)
{
    size_t bytes = sizeof(struct replay_item) + len + old_len + 2;
    struct replay_item *item = malloc(bytes);

    if (!item)
        return NULL;
    *item = *from;
    item->bytes = bytes;
    item->tries = 0;
    item->n_links = 0;
    item->rests_ns = 0;
    item->running = item->listed = item->done = false;
    item->name = (char *)(item + 1);
    item->old_name = item->name + len + 1;
    if (len)
        memcpy(item->name, name, len);
    item->name[len] = 0;
    if (old_len)
        memcpy(item->old_name, old_name, old_len);
    item->old_name[old_len] = 0;
    return item;
}

void replay_item_free(struct replay_item *item)
{
    free(item);
}

/* ---- Lines ---- */

static struct replay_key *key_find(struct replay_queue *q, uint64_t node)
{
    struct replay_key *k;

    HASH_FIND(hh, q->keys, &node, sizeof node, k);
    return k;
}

static struct replay_key *key_get(struct replay_queue *q, uint64_t node)
{
    struct replay_key *k = key_find(q, node);

    if (k)
        return k;
    k = calloc(1, sizeof *k);
    if (!k)
        return NULL;
    k->node = node;
    HASH_ADD(hh, q->keys, node, sizeof k->node, k);
    if (k->hh.tbl)
        return k;
    free(k);
    return NULL;
}

static void key_unused(struct replay_queue *q, struct replay_key *k)
{
    if (k->line || k->held)
        return;
    HASH_DEL(q->keys, k);
    free(k);
}

/* Whether the link is that of a file's content in the line of its directory. A control file does
 * not count, since its `rev` is not that of its change. */
static bool is_content_in_directory(const struct replay_link *l)
{
    return l->item->kind == REPLAY_CONTENT && !l->item->row && l->key->node == l->item->parent;
}

/* The next link of the line, if its item may run beside that of `l`. Else NULL. */
static struct replay_link *next_shared(const struct replay_link *l)
{
    struct replay_link *next = l->next;

    if (!next || next->item->rev != l->item->rev)
        return NULL;
    return is_content_in_directory(l) && is_content_in_directory(next) ? next : NULL;
}

static bool counts_as_first(const struct replay_link *link)
{
    const struct replay_link *l = link->key->line;

    for (int i = 0; l && i < REPLAY_SHARED_MAX; i++, l = next_shared(l))
        if (l == link)
            return true;
    return false;
}

static bool may_run(const struct replay_item *item)
{
    for (size_t i = 0; i < item->n_links; i++)
        if (!counts_as_first(&item->links[i]) || item->links[i].key->held)
            return false;
    return true;
}

/* Lists the item if it may run. */
static void look(struct replay_queue *q, struct replay_item *item)
{
    if (item->running || item->listed || !may_run(item))
        return;
    item->listed = true;
    DL_APPEND2(q->ready, item, prev_ready, next_ready);
}

static void look_key(struct replay_queue *q, struct replay_key *k)
{
    const struct replay_link *l = k->held ? NULL : k->line;

    for (int i = 0; l && i < REPLAY_SHARED_MAX; i++, l = next_shared(l))
        look(q, l->item);
}

/* Whether the item takes a name away from the node. */
static bool ends_name(const struct replay_item *item, uint64_t node)
{
    const bool own = item->kind == REPLAY_UNLINK || item->kind == REPLAY_RMDIR;
    const bool moves = item->kind == REPLAY_RENAME || item->kind == REPLAY_EXCHANGE;

    return ((own || moves) && item->ino == node) || (moves && item->other == node);
}

static void link_add(struct replay_item *item, struct replay_key *k, bool is_first)
{
    struct replay_link *l = &item->links[item->n_links++];

    *l = (struct replay_link){.item = item, .key = k, .ends = ends_name(item, k->node)};
    k->n++;
    if (is_first)
        DL_PREPEND(k->line, l);
    else
        DL_APPEND(k->line, l);
    if (l->ends && is_first)
        DL_PREPEND2(k->ends, l, prev_end, next_end);
    else if (l->ends)
        DL_APPEND2(k->ends, l, prev_end, next_end);
}

static void link_remove(struct replay_link *l)
{
    l->key->n--;
    DL_DELETE(l->key->line, l);
    if (l->ends)
        DL_DELETE2(l->key->ends, l, prev_end, next_end);
}

static void unlink_all(struct replay_queue *q, struct replay_item *item)
{
    for (size_t i = 0; i < item->n_links; i++) {
        struct replay_key *k = item->links[i].key;

        link_remove(&item->links[i]);
        look_key(q, k);
        key_unused(q, k);
    }
    item->n_links = 0;
}

bool replay_item_changes_names(const struct replay_item *item)
{
    return item->kind != REPLAY_CONTENT && item->kind != REPLAY_ATTRIB && item->kind != REPLAY_MODIFY && item->kind != REPLAY_CLOSE &&
           item->kind != REPLAY_END;
}

static bool is_dir(uint64_t ino)
{
    return store_ino_kind(ino) == STORE_DIR;
}

bool replay_item_moves(const struct replay_item *item, uint64_t dir)
{
    bool moves = item->kind == REPLAY_RENAME || item->kind == REPLAY_EXCHANGE;
    bool own = is_dir(item->ino) && (!dir || dir == item->ino);
    bool other = item->kind == REPLAY_EXCHANGE && is_dir(item->other) && (!dir || dir == item->other);

    return moves && item->parent != item->old_parent && (own || other);
}

static int add(struct replay_queue *q, struct replay_item *item, bool is_first)
{
    const uint64_t nodes[REPLAY_KEYS_MAX] = {item->parent, item->ino, item->old_parent, item->other};

    for (size_t i = 0; i < REPLAY_KEYS_MAX; i++) {
        struct replay_key *k;
        bool again = nodes[i] == 0;

        for (size_t j = 0; j < i && !again; j++)
            again = nodes[j] == nodes[i];
        if (again)
            continue;
        k = key_get(q, nodes[i]);
        if (!k) {
            unlink_all(q, item);
            return QE_NOMEM;
        }
        link_add(item, k, is_first);
    }
    q->n++;
    q->n_names += replay_item_changes_names(item);
    q->n_moves += replay_item_moves(item, 0);
    q->bytes += item->bytes;
    look(q, item);
    return 0;
}

int replay_queue_add(struct replay_queue *q, struct replay_item *item)
{
    return add(q, item, false);
}

int replay_queue_add_first(struct replay_queue *q, struct replay_item *item)
{
    return add(q, item, true);
}

static void unlist(struct replay_queue *q, struct replay_item *item)
{
    assert(item->listed && !item->running);
    item->listed = false;
    DL_DELETE2(q->ready, item, prev_ready, next_ready);
}

struct replay_item *replay_queue_take(struct replay_queue *q)
{
    struct replay_item *item;

    while ((item = q->ready)) {
        unlist(q, item);
        if (may_run(item)) {
            item->running = true;
            return item;
        }
    }
    return NULL;
}

void replay_queue_return(struct replay_queue *q, struct replay_item *item)
{
    assert(item->running);
    item->running = item->done = false;
    look(q, item);
}

void replay_queue_remove(struct replay_queue *q, struct replay_item *item)
{
    assert(q->n > 0 && q->bytes >= item->bytes);
    if (item->listed)
        unlist(q, item);
    unlink_all(q, item);
    q->n--;
    q->n_names -= replay_item_changes_names(item);
    q->n_moves -= replay_item_moves(item, 0);
    q->bytes -= item->bytes;
    replay_item_free(item);
}

struct replay_link *replay_queue_line(struct replay_queue *q, uint64_t node)
{
    struct replay_key *k = q->n ? key_find(q, node) : NULL;

    return k ? k->line : NULL;
}

struct replay_link *replay_queue_last(struct replay_queue *q, uint64_t node)
{
    struct replay_key *k = q->n ? key_find(q, node) : NULL;

    return k && k->line ? k->line->prev : NULL;
}

const struct replay_item *replay_queue_behind(const struct replay_item *item)
{
    if (!item->parent || item->n_links == 0)
        return NULL;
    assert(item->links[0].key->node == item->parent);
    for (const struct replay_link *l = item->links[0].next; l; l = l->next)
        if (!l->item->running)
            return l->item;
    return NULL;
}

struct replay_link *replay_queue_ends(struct replay_queue *q, uint64_t node)
{
    struct replay_key *k = q->n ? key_find(q, node) : NULL;

    return k ? k->ends : NULL;
}

void replay_queue_hold(struct replay_queue *q, uint64_t node)
{
    struct replay_key *k = key_get(q, node);

    if (k)
        k->held = true;
}

void replay_queue_let_go(struct replay_queue *q, uint64_t node)
{
    struct replay_key *k = key_find(q, node);

    if (!k || !k->held) /* another one has let go, or there was no memory to hold it */
        return;
    k->held = false;
    look_key(q, k);
    key_unused(q, k);
}

void replay_queue_fini(struct replay_queue *q)
{
    struct replay_key *k, *tmp;

    HASH_ITER(hh, q->keys, k, tmp) {
        while (k->line) {
            struct replay_item *item = k->line->item;

            for (size_t i = 0; i < item->n_links; i++)
                link_remove(&item->links[i]);
            replay_item_free(item);
        }
        HASH_DEL(q->keys, k);
        free(k);
    }
    replay_queue_init(q);
}
