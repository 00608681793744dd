#include "replica/parts/listing.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "store/base/buf.h"

int part_path_order(const char *a, const char *b)
{
    const unsigned char *x = (const unsigned char *)a, *y = (const unsigned char *)b;

    while (*x && *x == *y)
        x++, y++;
    return (*x == '/' ? 1 : *x * 2) - (*y == '/' ? 1 : *y * 2);
}

bool part_entries_differ(const struct part_entry *a, const struct part_entry *b)
{
    return a->mode != b->mode || a->uid != b->uid || a->gid != b->gid || a->size != b->size ||
           a->hash != b->hash;
}

void part_entry_fini(struct part_entry *e)
{
    free(e->path);
    free(e->content);
    e->path = NULL;
    e->content = NULL;
}

uint64_t part_hash(const void *content, size_t len)
{
    return XXH3_64bits(len ? content : "", len);
}

static int by_path(const void *path, const void *e)
{
    return part_path_order(path, ((const struct part_entry *)e)->path);
}

struct part_entry *part_listing_find(const struct part_listing *l, const char *path)
{
    return l->n ? bsearch(path, l->list, l->n, sizeof *l->list, by_path) : NULL;
}

struct part_entry *part_listing_add(struct part_listing *l, const struct part_entry *e)
{
    struct part_entry copy = *e;

    copy.path = strdup(e->path);
    copy.content = e->content ? malloc(e->size + 1) : NULL;
    if (!copy.path || (e->content && !copy.content) || ARRAY_RESERVE(l->list, l->cap, l->n + 1)) {
        part_entry_fini(&copy);
        return NULL;
    }
    if (e->content)
        memcpy(copy.content, e->content, e->size);
    l->list[l->n] = copy;
    return &l->list[l->n++];
}

void part_listing_fini(struct part_listing *l)
{
    for (size_t i = 0; i < l->n; i++)
        part_entry_fini(&l->list[i]);
    free(l->list);
    *l = (struct part_listing){0};
}
