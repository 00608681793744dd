/* segment: reads and encodes the log's files, whose layout is in segment.h. segment_read checks the
 * batches of one file from its beginning, and then decides whether what is behind the last sound
 * one is a write that was cut off, or damage. */
#include "replica/dir/segment.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "replica/dir/dir.h"
#include "replica/dir/marker.h"
#include "store/base/err.h"
#include "store/base/le.h"

enum {
    FORMAT = 1,            /* of every file */
    ENTRIES_MAX = 1 << 18, /* in a batch; more can only be damage */
    TERM_BITS = 62,        /* a higher term can only be damage */
    FILE_BYTES_MAX = 256 << 20, /* no file comes near it */
    SECTOR = 512,          /* a disk writes so much either whole or not at all */
    SEARCH_PASSES = 16,    /* the search behind a bad batch reads at most so many times the file's size */
};

/* ---- CRC ----------------------------------------------------------------------------------------------------------------- */

static uint32_t crc_table[8][256]; /* [k]: of a byte with k zeros behind it */
static pthread_once_t crc_once = PTHREAD_ONCE_INIT;

static void crc_init(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t c = i << 24;

        for (int bit = 0; bit < 8; bit++)
            c = c & 0x80000000u ? c << 1 ^ 0x04c11db7u : c << 1;
        crc_table[0][i] = c;
    }
    for (int k = 1; k < 8; k++)
        for (int i = 0; i < 256; i++)
            crc_table[k][i] = crc_table[k - 1][i] << 8 ^ crc_table[0][crc_table[k - 1][i] >> 24];
}

uint32_t segment_crc32(const void *data, size_t len, uint32_t start)
{
    const uint8_t *p = data;
    uint32_t crc = start;

    pthread_once(&crc_once, crc_init);
    for (; len >= 8; len -= 8, p += 8)
        crc = crc_table[7][crc >> 24 ^ p[0]] ^ crc_table[6][(crc >> 16 & 255) ^ p[1]] ^ crc_table[5][(crc >> 8 & 255) ^ p[2]] ^
              crc_table[4][(crc & 255) ^ p[3]] ^ crc_table[3][p[4]] ^ crc_table[2][p[5]] ^ crc_table[1][p[6]] ^ crc_table[0][p[7]];
    while (len--)
        crc = crc << 8 ^ crc_table[0][(crc >> 24 ^ *p++) & 255];
    return crc;
}

/* ---- Names --------------------------------------------------------------------------------------------------------------- */

static bool parse_name(const char *name, struct segment_file *f)
{
    unsigned long long a, b, c;
    int end = 0;

    memset(f, 0, sizeof *f);
    if (strlen(name) >= sizeof f->name)
        return false;
    memcpy(f->name, name, strlen(name));
    if (sscanf(name, "%llu-%llu%n", &a, &b, &end) == 2 && !name[end]) {
        f->kind = SEGMENT_CLOSED;
        f->first = a;
        f->last = b;
        return true;
    }
    if (sscanf(name, "open-%llu%n", &a, &end) == 1 && !name[end]) {
        f->kind = SEGMENT_OPEN;
        f->first = a;
        return true;
    }
    end = 0;
    if (sscanf(name, "snapshot-%llu-%llu-%llu.meta%n", &a, &b, &c, &end) == 3 && end > 0 && !name[end]) {
        f->kind = SEGMENT_SNAPSHOT_META;
        f->term = a;
        f->first = b;
        return true;
    }
    return false;
}

static int compare_files(const void *a, const void *b)
{
    const struct segment_file *x = a, *y = b;

    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    if (x->kind == SEGMENT_SNAPSHOT_META && x->term != y->term)
        return x->term < y->term ? -1 : 1;
    if (x->first != y->first)
        return x->first < y->first ? -1 : 1;
    return x->last < y->last ? -1 : x->last > y->last;
}

int segment_list(const char *raft_dir, struct segment_file **out, size_t *n, struct buf *why)
{
    DIR *d = opendir(raft_dir);
    struct segment_file *files = NULL, f;
    size_t count = 0, cap = 0;
    struct dirent *e;

    if (!d) {
        buf_printf(why, "cannot read \"%s\": %s", raft_dir, strerror(errno));
        return errno == ENOENT ? QE_CORRUPT : QE_IO;
    }
    for (errno = 0; (e = readdir(d)) != NULL; errno = 0) {
        if (!parse_name(e->d_name, &f))
            continue;
        if (ARRAY_RESERVE(files, cap, count + 1)) {
            free(files);
            closedir(d);
            return QE_NOMEM;
        }
        files[count++] = f;
    }
    if (errno) { /* with a part of the list, a truncation would leave entries behind */
        buf_printf(why, "cannot read \"%s\": %s", raft_dir, strerror(errno));
        free(files);
        closedir(d);
        return QE_IO;
    }
    closedir(d);
    if (count)
        qsort(files, count, sizeof *files, compare_files);
    *out = files;
    *n = count;
    return 0;
}

/* ---- One segment --------------------------------------------------------------------------------------------------------- */

/* QE_CORRUPT: it is too long, or the disk cannot read it. File systems with checksums have errnos of their own for that. */
static int read_file(const char *raft_dir, const char *name, size_t max, struct buf *out)
{
    int err;

    errno = 0;
    err = dir_read_file(raft_dir, name, max, out);
    return err == QE_RANGE || (err == QE_IO && (errno == EIO || errno == EBADMSG || errno == EUCLEAN)) ? QE_CORRUPT : err;
}

static bool all_zero(const uint8_t *p, size_t len)
{
    return len == 0 || (p[0] == 0 && memcmp(p, p + 1, len - 1) == 0);
}

static size_t padded(size_t len)
{
    return (len + 7) & ~(size_t)7;
}

enum batch_state { BATCH_SOUND, BATCH_BAD_DATA /* sound header */, BATCH_BAD };

struct batch {
    uint64_t n, first_term, last_term;
    size_t size;         /* in all; for SOUND and BAD_DATA */
    size_t bytes_read;   /* for this verdict, roughly */
    bool foreign;        /* SOUND: a command of another cluster, or one that is damaged inside */
};

static bool is_entry_type(uint8_t type)
{
    return type >= SEGMENT_COMMAND && type <= SEGMENT_CHANGE;
}

static enum batch_state read_batch(const uint8_t *p, size_t left, const uint8_t *cluster_id, struct batch *b)
{
    size_t header, data = 0;
    const uint8_t *entry;
    uint32_t crc;

    memset(b, 0, sizeof *b);
    if (left < 16 || (b->n = le64_get(p + 8)) == 0 || b->n > ENTRIES_MAX)
        return BATCH_BAD;
    header = 8 + 16 * (size_t)b->n;
    if (left < 8 + header)
        return BATCH_BAD;
    for (uint64_t i = 0; i < b->n; i++) {
        entry = p + 16 + 16 * i;
        b->bytes_read += 16;
        if (!is_entry_type(entry[8]))
            return BATCH_BAD;
        data += ((uint64_t)le32_get(entry + 12) + 7) & ~UINT64_C(7);
    }
    if (segment_crc32(p + 8, header, 0) != le32_get(p))
        return BATCH_BAD;
    b->first_term = le64_get(p + 16);
    b->last_term = le64_get(p + 16 + 16 * (b->n - 1));
    b->size = 8 + header + data;
    b->bytes_read = MIN(b->size, left);
    if (left < b->size || segment_crc32(p + 8 + header, data, 0) != le32_get(p + 4))
        return BATCH_BAD_DATA;
    entry = p + 8 + header;
    for (uint64_t i = 0; i < b->n; i++) {
        size_t len = le32_get(p + 16 + 16 * i + 12);

        if (p[16 + 16 * i + 8] == SEGMENT_COMMAND && store_entry_check(entry, len, cluster_id, &crc))
            b->foreign = true;
        entry += padded(len);
    }
    return BATCH_SOUND;
}

/* Where a write that began at `at` first has a sector that is still zero, or the end of the file. */
static size_t first_unwritten(const uint8_t *data, size_t len, size_t at)
{
    while (at < len) {
        const size_t next = MIN(at - at % SECTOR + SECTOR, len);

        if (all_zero(data + at, next - at))
            break;
        at = next;
    }
    return at;
}

/* Whether these bytes can be the beginning of a batch whose header is longer. */
static bool is_partial_header(const uint8_t *p, size_t len)
{
    uint64_t n;

    if (len < 16)
        return true;
    n = le64_get(p + 8);
    if (n > ENTRIES_MAX || len >= 16 + 16 * n)
        return false;
    for (size_t type_at = 24; type_at < len; type_at += 16)
        if (!is_entry_type(p[type_at]))
            return false;
    return true;
}

/* Where a sound batch of our own cluster begins, from `from` on; 0: nowhere. A user's value may
 * look like a long header at each position, so the search has a budget. */
static size_t find_batch(const uint8_t *data, size_t len, size_t from, const uint8_t *cluster_id)
{
    uint64_t bytes_read = 0;
    struct batch b;

    for (size_t p = from; p + 32 <= len && bytes_read / SEARCH_PASSES < len; p += 8) {
        if (le64_get(data + p + 8) - 1 >= ENTRIES_MAX) /* quick: most of the file is zero */
            continue;
        if (read_batch(data + p, len - p, cluster_id, &b) == BATCH_SOUND && !b.foreign)
            return p;
        bytes_read += b.bytes_read;
    }
    return 0;
}

/* Judges the bad batch at `at`. `size` is 0 if its header is bad too.
 *
 * A write that tore leaves nothing behind it: the next write comes only when it is complete. So
 * a sound batch further on, or anything beyond the last block of a batch whose length is known,
 * shows that what stands here was once whole. And a write replaces zeros, so one that tore has
 * left them in some sector. */
static void judge_tail(const uint8_t *data, size_t len, size_t at, size_t size, const uint8_t *cluster_id, struct segment_scan *out)
{
    const size_t block_end = roundup(at + size, (size_t)SEGMENT_BLOCK);
    const size_t intact_at = find_batch(data, len, at + MAX(size, 8), cluster_id);
    const size_t written = first_unwritten(data, len, at) - at;

    out->bad_at = at;
    out->tail = SEGMENT_DAMAGED;
    out->ends_in_batch = at + MAX(size, 32) > len;
    if (size && block_end < len && !all_zero(data + block_end, len - block_end)) {
        snprintf(out->detail, sizeof out->detail, "the entries at byte %zu are damaged, and more follow", at);
    } else if (intact_at) {
        snprintf(out->detail, sizeof out->detail, "the entries at byte %zu are damaged, and intact ones follow at byte %zu", at, intact_at);
    } else if (size ? written < size : is_partial_header(data + at, written)) {
        out->tail = SEGMENT_TORN;
    } else {
        out->is_at_end = true;
        snprintf(out->detail, sizeof out->detail, "the entries at byte %zu are damaged", at);
    }
}

/* Moves `*batch`, which is sound, to the next one. */
static int tell_batch(const uint8_t **batch, segment_entry_cb cb, void *data)
{
    const uint64_t n = le64_get(*batch + 8);
    const uint8_t *p = *batch, *bytes = p + 16 + 16 * n;
    int err = 0;

    for (uint64_t i = 0; !err && i < n; i++) {
        const uint8_t *head = p + 16 + 16 * i;
        struct segment_entry e = {.term = le64_get(head), .type = head[8], .data = {bytes, le32_get(head + 12)}};

        err = cb(data, &e);
        bytes += padded(e.data.len);
    }
    *batch = bytes;
    return err;
}

static int tell_entries(const uint8_t *data, const struct segment_scan *s, segment_entry_cb cb, void *arg)
{
    int err = 0;

    if (s->n_entries)
        for (const uint8_t *batch = data + SEGMENT_HEAD_BYTES; !err && batch < data + s->used_bytes;)
            err = tell_batch(&batch, cb, arg);
    return err ? err : cb(arg, NULL);
}

static void scan_content(const struct segment_file *file, const uint8_t *data, size_t len, const uint8_t *cluster_id,
                         struct segment_scan *out)
{
    size_t at = SEGMENT_HEAD_BYTES;
    struct batch b;
    enum batch_state state;

    out->file_bytes = len;
    if (file->kind == SEGMENT_OPEN && all_zero(data, len)) {
        out->tail = SEGMENT_ZEROS; /* allocated, not used yet */
        return;
    }
    if (len < SEGMENT_HEAD_BYTES || le64_get(data) != FORMAT) {
        if (file->kind == SEGMENT_OPEN) /* its first write may have torn */
            judge_tail(data, len, 0, 0, NULL, out);
        if (out->tail == SEGMENT_TORN)
            return;
        out->tail = SEGMENT_DAMAGED;
        snprintf(out->detail, sizeof out->detail, "its format number is wrong");
        return;
    }
    out->used_bytes = at;
    while (at < len) {
        state = read_batch(data + at, len - at, cluster_id, &b);
        if (state != BATCH_SOUND) {
            if (all_zero(data + at, len - at))
                out->tail = SEGMENT_ZEROS;
            else
                judge_tail(data, len, at, b.size, cluster_id, out);
            return;
        }
        if (b.foreign && out->tail != SEGMENT_DAMAGED) {
            out->tail = SEGMENT_DAMAGED;
            out->bad_at = at;
            snprintf(out->detail, sizeof out->detail, "the entry at byte %zu is damaged or of another cluster", at);
            return;
        }
        if (out->n_entries == 0)
            out->first_term = b.first_term;
        out->last_term = b.last_term;
        out->n_entries += b.n;
        at += b.size;
        out->used_bytes = at;
    }
    out->tail = SEGMENT_WHOLE;
}

/* A closed segment was cut to its entries, and its name says which they are. */
static void judge_closed(const struct segment_file *file, struct segment_scan *out)
{
    if (out->tail != SEGMENT_WHOLE)
        snprintf(out->detail, sizeof out->detail, "the entries at byte %" PRIu64 " are damaged",
                 out->tail == SEGMENT_TORN ? out->bad_at : out->used_bytes);
    else if (out->n_entries != file->last - file->first + 1)
        snprintf(out->detail, sizeof out->detail, "it holds %" PRIu64 " entries, which does not match its name", out->n_entries);
    else
        return;
    out->tail = SEGMENT_DAMAGED;
}

int segment_read(const char *raft_dir, const struct segment_file *file, const uint8_t *cluster_id, segment_entry_cb cb, void *data,
                 struct segment_scan *out)
{
    struct buf content = {0};
    int err = read_file(raft_dir, file->name, FILE_BYTES_MAX, &content);

    memset(out, 0, sizeof *out);
    if (err == QE_CORRUPT) {
        out->tail = SEGMENT_DAMAGED;
        snprintf(out->detail, sizeof out->detail, "it cannot be read");
        err = 0;
    } else if (!err) {
        scan_content(file, content.data, content.len, cluster_id, out);
        if (file->kind == SEGMENT_CLOSED && out->tail != SEGMENT_DAMAGED)
            judge_closed(file, out);
        assert(out->used_bytes <= out->file_bytes);
        if (cb)
            err = tell_entries(content.data, out, cb, data);
    }
    buf_fini(&content);
    return err;
}

int segment_scan(const char *raft_dir, const struct segment_file *file, const uint8_t *cluster_id, struct segment_scan *out)
{
    return segment_read(raft_dir, file, cluster_id, NULL, NULL, out);
}

/* ---- Metadata and snapshots ---------------------------------------------------------------------------------------------- */

static int read_metadata(const char *raft_dir, const char *name, struct segment_metadata *m, struct buf *why)
{
    struct buf text = {0};
    int err = read_file(raft_dir, name, SEGMENT_METADATA_BYTES, &text);

    memset(m, 0, sizeof *m);
    if (err == QE_NOENT || (!err && text.len < SEGMENT_METADATA_BYTES)) { /* short: a crash while it was first made */
        buf_fini(&text);
        return 0;
    }
    if (!err && le64_get(text.data) == FORMAT && le64_get(text.data + 8) != 0 && le64_get(text.data + 16) >> TERM_BITS == 0) {
        m->present = true;
        m->version = le64_get(text.data + 8);
        m->term = le64_get(text.data + 16);
        m->vote = le64_get(text.data + 24);
    } else if (!err || err == QE_CORRUPT) {
        buf_printf(why, "\"%s/%s\" is damaged", raft_dir, name);
        err = QE_CORRUPT;
    } else {
        buf_printf(why, "cannot read \"%s/%s\": %s", raft_dir, name, qfs_strerror(err));
    }
    buf_fini(&text);
    return err;
}

/* metadata1 takes the odd versions and metadata2 the even ones; terms only grow. */
int segment_metadata(const char *raft_dir, struct segment_metadata m[2], struct buf *why)
{
    const struct segment_metadata *old = &m[0], *new = &m[1];
    int err = read_metadata(raft_dir, "metadata1", &m[0], why);

    if (!err)
        err = read_metadata(raft_dir, "metadata2", &m[1], why);
    if (err)
        return err;
    if (!m[0].present || (!m[1].present && m[0].version != 1)) {
        buf_printf(why, "\"%s/metadata%d\" is missing", raft_dir, m[0].present ? 2 : 1);
        return QE_CORRUPT;
    }
    if (!m[1].present)
        return 0;
    if (m[0].version > m[1].version) {
        old = &m[1];
        new = &m[0];
    }
    if (m[0].version % 2 == 1 && m[1].version % 2 == 0 && new->version == old->version + 1 && new->term >= old->term)
        return 0;
    buf_printf(why, "\"%s/metadata1\" (version %" PRIu64 ", term %" PRIu64 ") and \"metadata2\" (version %" PRIu64 ", term %" PRIu64
               ") do not follow each other: one of them is damaged", raft_dir, m[0].version, m[0].term, m[1].version, m[1].term);
    return QE_CORRUPT;
}

int segment_read_marker(const char *raft_dir, const struct segment_file *meta, struct segment_marker *out, struct buf *why)
{
    struct marker m;
    struct buf head = {0}, data = {0};
    char name[sizeof meta->name];
    int err = read_file(raft_dir, meta->name, 1 << 20, &head);
    size_t conf;

    if (!err) {
        conf = head.len >= 32 ? (size_t)le64_get(head.data + 24) : 0;
        if (head.len < 32 || le64_get(head.data) != FORMAT || conf == 0 || conf != head.len - 32 ||
            le64_get(head.data + 8) != segment_crc32(head.data + 16, head.len - 16, 0)) {
            buf_printf(why, "\"%s/%s\" is damaged", raft_dir, meta->name);
            err = QE_CORRUPT;
        }
    }
    snprintf(name, sizeof name, "%s", meta->name);
    name[strlen(name) - strlen(".meta")] = 0;
    if (!err)
        err = read_file(raft_dir, name, 1 << 20, &data);
    if (err == QE_NOENT)
        goto out;
    if (!err && (marker_decode(data.data, data.len, &m) || m.index != meta->first || m.term != meta->term)) {
        buf_printf(why, "\"%s/%s\" is damaged", raft_dir, name);
        err = QE_CORRUPT;
    }
    if (!err) {
        *out = (struct segment_marker){.index = m.index, .term = m.term, .configuration_index = le64_get(head.data + 16)};
        memcpy(out->data, data.data, sizeof out->data);
        head.len -= 32;
        memmove(head.data, head.data + 32, head.len);
        buf_move(&out->configuration, &head);
    }
    if (err && why->len == 0)
        buf_printf(why, "cannot read \"%s/%s\": %s", raft_dir, name, qfs_strerror(err));
out:
    buf_fini(&head);
    buf_fini(&data);
    return err;
}

int segment_snapshot(const char *raft_dir, const struct segment_file *meta, struct marker *out, struct buf *why)
{
    struct segment_marker m = {0};
    const int err = segment_read_marker(raft_dir, meta, &m, why);

    buf_fini(&m.configuration);
    return err ? err : marker_decode(m.data, sizeof m.data, out);
}

/* ---- Encoding ------------------------------------------------------------------------------------------------------------ */

void segment_encode_head(uint8_t out[SEGMENT_HEAD_BYTES])
{
    le64_put(out, FORMAT);
}

size_t segment_batch_bytes(const struct segment_entry *entries, size_t n)
{
    size_t bytes = 16 + 16 * n;

    for (size_t i = 0; i < n; i++)
        bytes += padded(entries[i].data.len);
    return bytes;
}

void segment_encode_batch(const struct segment_entry *entries, size_t n, uint8_t *out)
{
    uint8_t *const data = out + 16 + 16 * n;
    size_t at = 0;

    invariant(n > 0 && n <= ENTRIES_MAX);
    le64_put(out + 8, n);
    for (size_t i = 0; i < n; i++) {
        const size_t len = entries[i].data.len;
        uint8_t *head = out + 16 + 16 * i;

        le64_put(head, entries[i].term);
        le32_put(head + 8, entries[i].type);
        le32_put(head + 12, (uint32_t)len);
        if (len)
            memcpy(data + at, entries[i].data.data, len);
        memset(data + at + len, 0, padded(len) - len);
        at += padded(len);
    }
    le32_put(out, segment_crc32(out + 8, 8 + 16 * n, 0));
    le32_put(out + 4, segment_crc32(data, at, 0));
}

void segment_encode_metadata(const struct segment_metadata *m, uint8_t out[SEGMENT_METADATA_BYTES])
{
    le64_put(out, FORMAT);
    le64_put(out + 8, m->version);
    le64_put(out + 16, m->term);
    le64_put(out + 24, m->vote);
}

int segment_encode_marker(const struct segment_marker *m, struct buf *meta)
{
    if (buf_write_at(meta, 32, m->configuration.data, m->configuration.len))
        return QE_NOMEM;
    le64_put(meta->data, FORMAT);
    le64_put(meta->data + 16, m->configuration_index);
    le64_put(meta->data + 24, m->configuration.len);
    le64_put(meta->data + 8, segment_crc32(meta->data + 16, meta->len - 16, 0));
    return 0;
}
