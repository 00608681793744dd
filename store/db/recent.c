/* Each thing has one place in its table, and takes it from whatever was there. */
#include "store/db/recent.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "store/base/err.h"
#include "store/internal.h"

enum { NAMES_PER_INODE = 8 }; /* so that few names share a place */

/* The lowest two bits of an inode number are its kind. */
static size_t place_of(uint64_t ino, size_t places)
{
    return (size_t)(ino >> 2) % places;
}

static size_t place_of_name(const struct recent *r, uint64_t parent, struct store_bytes name)
{
    return store_name_hash(parent, name.data, name.len) % (r->places * NAMES_PER_INODE);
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

int recent_resize(struct recent *r, size_t places)
{
    struct recent made = {.places = places};

    assert(places > 0 && places <= UINT32_MAX);
    made.inodes = calloc(places, sizeof *made.inodes);
    made.names = calloc(places * NAMES_PER_INODE, sizeof *made.names);
    if (!made.inodes || !made.names) {
        recent_fini(&made);
        return QE_NOMEM;
    }
    recent_fini(r);
    *r = made;
    return 0;
}

void recent_forget(struct recent *r)
{
    memset(r->inodes, 0, r->places * sizeof *r->inodes);
}

void recent_fini(struct recent *r)
{
    free(r->inodes);
    free(r->names);
}

bool recent_attr(const struct recent *r, const struct recent_stamps *s, uint64_t ino,
                 struct store_attr *out)
{
    const struct recent_inode *in = &r->inodes[place_of(ino, r->places)];

    if (in->attr.ino != ino || !is_unchanged(s, ino, in->note))
        return false;
    *out = in->attr;
    return true;
}

bool recent_lookup(const struct recent *r, const struct recent_stamps *s, uint64_t parent,
                   struct store_bytes name, struct store_attr *out)
{
    const struct recent_inode *in = &r->inodes[r->names[place_of_name(r, parent, name)]];

    return in->len && in->len == name.len && in->attr.parent == parent &&
           !memcmp(in->name, name.data, name.len) && is_unchanged(s, in->attr.ino, in->name_note) &&
           recent_attr(r, s, in->attr.ino, out);
}

void recent_content(const struct recent *r, uint64_t ino, struct content_at *out)
{
    const struct recent_inode *in = &r->inodes[place_of(ino, r->places)];

    assert(in->attr.ino == ino);
    *out = (struct content_at){
        .seq = in->seq, .vseq = in->attr.content, .size = in->attr.size, .chash = in->chash};
}

void recent_keep_attr(struct recent *r, uint64_t note, const struct store_attr *attr,
                      const struct content_at *where)
{
    struct recent_inode *in = &r->inodes[place_of(attr->ino, r->places)];

    if (in->attr.ino != attr->ino)
        in->len = 0;
    in->note = note;
    in->attr = *attr;
    in->seq = where->seq;
    in->chash = where->chash;
}

void recent_keep_name(struct recent *r, uint64_t note, struct store_bytes name, uint64_t ino)
{
    const size_t place = place_of(ino, r->places);
    struct recent_inode *in = &r->inodes[place];

    assert(in->attr.ino == ino);
    if (name.len > sizeof in->name)
        return;
    in->name_note = note;
    in->len = (uint8_t)name.len;
    memcpy(in->name, name.data, name.len);
    r->names[place_of_name(r, in->attr.parent, name)] = (uint32_t)place;
}

uint64_t store_name_hash(uint64_t parent, const void *name, size_t len)
{
    return XXH3_64bits_withSeed(name, len, parent);
}
