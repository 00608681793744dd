/* The file is a B+tree of pages. Numbers are little-endian, as on the machines that etcd runs on.
 *
 * | what | bytes |
 * | --- | --- |
 * | head of a page | id 8, flags 2, number of elements 2, further pages that it takes 4 |
 * | pages 0, 1 | magic 4, version 4, page size 4, flags 4, root 8, 24, transaction 8, FNV-1a 8 |
 * | element of a branch | offset of its key 4, length 4, page 8 |
 * | element of a leaf | flags 4, offset of its key 4, length of the key 4, of the value 4 |
 * | value of a bucket | root 8, sequence 8; with root 0, its only page follows |
 *
 * An offset counts from its element. A value stands behind its key. */
#include "fs/cmd/migrate/bolt.h"

#include <string.h>

#include "store/base/le.h"

#define MAGIC UINT32_C(0xED0CDAED)
enum { HEAD_SIZE = 16, ELEMENT_SIZE = 16, BUCKET_SIZE = 16, META_SIZE = 64 };
enum { BRANCH = 1, LEAF = 2, VERSION = 2, DEPTH_MAX = 32 };

struct bolt_walk {
    const struct bolt *bolt;
    size_t pages_left; /* a damaged tree may lead to a page again and again */
    bolt_cb cb;
    void *data;
};

/* The meta page at that offset, behind its head. NULL: it is not valid. */
static const uint8_t *meta_at(struct store_bytes file, size_t offset)
{
    const uint8_t *meta;
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    if (file.len < offset + HEAD_SIZE + META_SIZE)
        return NULL;
    meta = (const uint8_t *)file.data + offset + HEAD_SIZE;
    for (size_t i = 0; i < META_SIZE - 8; i++)
        hash = (hash ^ meta[i]) * UINT64_C(0x100000001b3);
    if (le32_get(meta) != MAGIC || le32_get(meta + 4) != VERSION || hash != le64_get(meta + 56))
        return NULL;
    return le32_get(meta + 8) >= 512 && le32_get(meta + 8) <= 1 << 24 ? meta : NULL;
}

int bolt_open(struct store_bytes file, struct bolt *out)
{
    const uint8_t *meta = meta_at(file, 0),
                  *other = meta ? meta_at(file, le32_get(meta + 8)) : NULL;

    if (!meta)
        return QE_FORMAT;
    if (other && le64_get(other + 48) > le64_get(meta + 48))
        meta = other;
    *out = (struct bolt){file, le32_get(meta + 8), le64_get(meta + 16)};
    return 0;
}

static int walk_number(struct bolt_walk *w, uint64_t number, int depth);

/* `page` reaches to the end of the file, or of the value that has it. */
static int walk_page(struct bolt_walk *w, struct store_bytes page, int depth)
{
    const uint8_t *bytes = page.data;
    const uint32_t both = page.len >= HEAD_SIZE ? le32_get(bytes + 8) : 0;
    const size_t flags = both & 0xffff, end = HEAD_SIZE + (size_t)(both >> 16) * ELEMENT_SIZE;
    int err = (flags == BRANCH || flags == LEAF) && end <= page.len ? 0 : QE_CORRUPT;

    for (size_t at = HEAD_SIZE; !err && at < end; at += ELEMENT_SIZE) {
        const uint64_t key_at = at + (uint64_t)le32_get(bytes + at + 4);
        const size_t key_len = le32_get(bytes + at + 8), len = le32_get(bytes + at + 12);

        if (flags == BRANCH)
            err = walk_number(w, le64_get(bytes + at + 8), depth + 1);
        else if (key_at + key_len + len > page.len)
            err = QE_CORRUPT;
        else
            err = w->cb(w->data, (struct store_bytes){bytes + key_at, key_len},
                        (struct store_bytes){bytes + key_at + key_len, len});
    }
    return err;
}

static int walk_number(struct bolt_walk *w, uint64_t number, int depth)
{
    const struct store_bytes file = w->bolt->file;
    const size_t at = (size_t)number * w->bolt->page_size;

    if (number >= file.len / w->bolt->page_size || depth > DEPTH_MAX || !w->pages_left--)
        return QE_CORRUPT;
    return walk_page(w, (struct store_bytes){(const uint8_t *)file.data + at, file.len - at},
                     depth);
}

struct bolt_search {
    const char *name;
    struct store_bytes found;
};

static int note_bucket(void *data, struct store_bytes key, struct store_bytes value)
{
    struct bolt_search *s = data;

    if (key.len == strlen(s->name) && !memcmp(key.data, s->name, key.len))
        s->found = value;
    return 0;
}

int bolt_each(const struct bolt *bolt, const char *bucket, bolt_cb cb, void *data)
{
    struct bolt_search s = {.name = bucket};
    struct bolt_walk w = {bolt, bolt->file.len / bolt->page_size, note_bucket, &s};
    const int err = walk_number(&w, bolt->root, 0);
    const uint8_t *value = s.found.data;

    if (err || !value)
        return err ? err : QE_NOENT;
    if (s.found.len < BUCKET_SIZE)
        return QE_CORRUPT;
    w.cb = cb;
    w.data = data;
    if (le64_get(value))
        return walk_number(&w, le64_get(value), 0);
    return walk_page(&w, (struct store_bytes){value + BUCKET_SIZE, s.found.len - BUCKET_SIZE}, 0);
}
