/* Each thing has one place in its table, and takes it from whatever was there. */
#include "store/recent.h"

#include <assert.h>
#include <string.h>

/* The lowest two bits of an inode number are its kind. */
static size_t place_of(uint64_t ino, size_t places)
{
    return (size_t)(ino >> 2) % places;
}

static size_t place_of_name(uint64_t parent, struct store_bytes name)
{
    return store_name_hash(parent, name.data, name.len) % RECENT_NAMES;
}

/* SQLite calls this for each row that changes, so no statement can forget its stamp. */
static void stamp(void *data, int how, const char *database, const char *table, sqlite3_int64 row)
{
    struct recent_stamps *s = data;

    (void)how, (void)database;
    if (!strcmp(table, "node"))
        atomic_store(&s->of[place_of((uint64_t)row, RECENT_STAMPS)], atomic_load(&s->committed) + 1);
}

void recent_watch(struct recent_stamps *s, sqlite3 *writer)
{
    (void)sqlite3_update_hook(writer, stamp, s);
}

void recent_committed(struct recent_stamps *s)
{
    atomic_fetch_add(&s->committed, 1);
}

static bool is_unchanged(const struct recent_stamps *s, uint64_t ino, uint64_t note)
{
    return ino && atomic_load(&s->of[place_of(ino, RECENT_STAMPS)]) <= note;
}

bool recent_attr(const struct recent *r, const struct recent_stamps *s, uint64_t ino,
                 struct store_attr *out)
{
    const struct recent_attr *a = &r->attrs[place_of(ino, RECENT_ATTRS)];

    if (a->attr.ino != ino || !is_unchanged(s, ino, a->note))
        return false;
    *out = a->attr;
    return true;
}

bool recent_lookup(const struct recent *r, const struct recent_stamps *s, uint64_t parent,
                   struct store_bytes name, struct store_attr *out)
{
    const struct recent_name *n = &r->names[place_of_name(parent, name)];

    return is_unchanged(s, n->ino, n->note) && n->parent == parent && n->len == name.len &&
           !memcmp(n->name, name.data, name.len) && recent_attr(r, s, n->ino, out);
}

void recent_keep_attr(struct recent *r, uint64_t note, const struct store_attr *attr)
{
    r->attrs[place_of(attr->ino, RECENT_ATTRS)] = (struct recent_attr){note, *attr};
}

void recent_keep_name(struct recent *r, uint64_t note, uint64_t parent, struct store_bytes name,
                      uint64_t ino)
{
    struct recent_name *n = &r->names[place_of_name(parent, name)];

    assert(name.len <= sizeof n->name);
    n->note = note;
    n->parent = parent;
    n->ino = ino;
    n->len = name.len;
    memcpy(n->name, name.data, name.len);
}
