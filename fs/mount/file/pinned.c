#include "fs/mount/file/pinned.h"

#include <stdlib.h>

/* n_sizes: no version has that size. */
static size_t index_of(const struct pinned *p, size_t size)
{
    size_t i = 0;

    while (i < p->n_sizes && p->by_size[i]->bytes.len != size)
        i++;
    return i;
}

static void remove_at(struct pinned *p, size_t i)
{
    content_unref(p->by_size[i]);
    for (p->n_sizes--; i < p->n_sizes; i++)
        p->by_size[i] = p->by_size[i + 1];
}

void pinned_add_size(struct pinned *p, struct content *c)
{
    const size_t same = index_of(p, c->bytes.len);

    if (!p->by_size)
        p->by_size = calloc(PINNED_SIZES_MAX, sizeof(struct content *));
    if (!p->by_size)
        return;
    c->refs++;
    if (same < p->n_sizes)
        remove_at(p, same);
    else if (p->n_sizes == PINNED_SIZES_MAX)
        remove_at(p, 0);
    p->by_size[p->n_sizes++] = c;
}

/* A shell reads ahead, and then seeks back to the end of its line. */
bool pinned_continues(const struct pinned *p, off_t off)
{
    return off > p->read_from && off <= p->read_to;
}

/* Python and Go ask for one byte more than they were told. */
static bool asks_for_all_of(const struct content *c, size_t size)
{
    return size == c->bytes.len || size == c->bytes.len + 1;
}

struct content *pinned_find(const struct pinned *p, const struct content *shown, size_t size,
                            off_t off)
{
    const size_t same = index_of(p, size);
    struct content *found = NULL;

    if (p->begun && pinned_continues(p, off) &&
        !content_begins_with(&shown->bytes, &p->begun->bytes))
        found = p->begun;
    else if (off == 0 && same < p->n_sizes && !asks_for_all_of(shown, size))
        found = p->by_size[same];
    if (found)
        found->refs++;
    return found;
}

void pinned_clear(struct pinned *p)
{
    while (p->n_sizes)
        content_unref(p->by_size[--p->n_sizes]);
    free(p->by_size);
    content_unref(p->begun);
    p->by_size = NULL;
    p->begun = NULL;
}
