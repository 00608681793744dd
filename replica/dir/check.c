/* check: looks at a data directory that nobody serves, reports what is there, and names what is
 * damaged. Changes nothing. */
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replica/dir/dir.h"
#include "replica/dir/keys.h"
#include "replica/dir/marker.h"
#include "replica/dir/segment.h"
#include "replica/dir/starts.h"
#include "replica/replica.h"
#include "store/aside.h"
#include "store/base/hex.h"

struct report {
    store_say_cb say;
    void *data;
    struct dir dir;
    struct dir_identity id;       /* when id_known */
    bool id_known;
    bool damaged;                 /* something was found */
    bool other_version;           /* something is of a format that this program does not know */
    int unreadable;               /* 0, or the error of something that could not be looked at */
    uint64_t log_last;            /* the last index in the log's closed and open segments; 0: none */
    uint64_t log_term;            /* of log_last */
    uint64_t snapshot_index;      /* of the newest marker, 0: none */
    uint64_t meta_term;           /* of the metadata that counts */
    bool log_is_refused;          /* a start would not take it */
};

static void say(struct report *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void say(struct report *r, const char *fmt, ...)
{
    char line[1024];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    r->say(r->data, line);
}

/* Says what `why` holds, if anything, and remembers the error. */
static void found(struct report *r, int err, struct buf *why)
{
    if (err == QE_CORRUPT)
        r->damaged = true;
    else if (err == QE_FORMAT)
        r->other_version = true;
    else if (err)
        r->unreadable = err;
    if (err)
        say(r, "%s", why->len ? buf_cstr(why) : qfs_strerror(err));
    buf_clear(why);
}

static void check_identity(struct report *r, struct buf *why)
{
    int err = dir_identity_read(&r->dir, &r->id, why);
    char hex[HEX_SIZE(STORE_CLUSTER_ID_SIZE)];

    found(r, err, why);
    if (err)
        return;
    r->id_known = true;
    hex_put(r->id.cluster_id, STORE_CLUSTER_ID_SIZE, hex);
    say(r, "cluster %s %s %" PRIu32 " epoch %" PRIu64, hex, r->id.is_reader ? "reader" : "member", r->id.member_id, r->id.epoch);
}

static void check_metadata(struct report *r, struct buf *why)
{
    struct segment_metadata m[2] = {{0}};

    found(r, segment_metadata(r->dir.raft, m, why), why);
    for (int i = 0; i < 2; i++) {
        if (!m[i].present)
            continue;
        say(r, "raft/metadata%d version %" PRIu64 " term %" PRIu64 " vote %" PRIu64, i + 1, m[i].version, m[i].term, m[i].vote);
        if (m[i].version >= m[!i].version)
            r->meta_term = m[i].term;
    }
}

/* The entries of an open segment continue the log. */
static uint64_t first_of(const struct report *r, const struct segment_file *f)
{
    return f->kind == SEGMENT_CLOSED ? f->first : r->log_last ? r->log_last + 1 : r->snapshot_index + 1;
}

static void add_segment(struct report *r, const struct segment_file *f, const struct segment_scan *s)
{
    uint64_t first = first_of(r, f);

    if (s->n_entries == 0)
        return;
    r->log_last = first + s->n_entries - 1;
    r->log_term = s->last_term;
}

static void check_segment(struct report *r, const struct segment_file *f)
{
    static const char *const tails[] = {"", "", ", the last write is cut", ", DAMAGED: "};
    struct segment_scan s;
    uint64_t first;
    int err;

    err = segment_scan(r->dir.raft, f, r->id_known ? r->id.cluster_id : NULL, &s);
    if (err) {
        r->unreadable = err;
        say(r, "cannot read \"raft/%s\": %s", f->name, qfs_strerror(err));
        return;
    }
    add_segment(r, f, &s);
    if (s.tail == SEGMENT_DAMAGED)
        r->damaged = true;
    if (s.n_entries == 0) {
        say(r, "raft/%s %s, %" PRIu64 " bytes%s%s", f->name, s.tail == SEGMENT_DAMAGED ? "no intact entries" : "unused", s.file_bytes,
            tails[s.tail], s.detail);
        return;
    }
    first = r->log_last - s.n_entries + 1;
    say(r, "raft/%s index %" PRIu64 "-%" PRIu64 " term %" PRIu64 "-%" PRIu64 ", %" PRIu64 " of %" PRIu64 " bytes%s%s", f->name, first,
        r->log_last, s.first_term, s.last_term, s.used_bytes, s.file_bytes, tails[s.tail], s.detail);
}

static void check_snapshot(struct report *r, const struct segment_file *f, struct buf *why)
{
    struct marker m;
    int err = segment_snapshot(r->dir.raft, f, &m, why);

    if (err == QE_NOENT) {
        say(r, "raft/%s was left by a crash and is not used", f->name);
        return;
    }
    found(r, err, why);
    if (err)
        return;
    say(r, "raft/%s index %" PRIu64 " term %" PRIu64 " revision %" PRId64, f->name, m.index, m.term, m.rev);
    if (m.index > r->snapshot_index)
        r->snapshot_index = m.index;
}

static void check_log(struct report *r, struct buf *why)
{
    struct segment_file *files = NULL;
    size_t n = 0;
    int err = segment_list(r->dir.raft, &files, &n, why);

    found(r, err, why);
    for (size_t i = 0; i < n; i++) /* first: they say where the log may begin */
        if (files[i].kind == SEGMENT_SNAPSHOT_META)
            check_snapshot(r, &files[i], why);
    for (size_t i = 0; i < n; i++)
        if (files[i].kind != SEGMENT_SNAPSHOT_META)
            check_segment(r, &files[i]);
    free(files);
    if (r->log_term > r->meta_term) {
        say(r, "the log has term %" PRIu64 ", but raft/metadata1 and raft/metadata2 know only %" PRIu64 ", so they are outdated "
               "or damaged", r->log_term, r->meta_term);
        r->damaged = true;
    }
}

/* The verdict of a start on the log. */
static void check_start(struct report *r, struct buf *why)
{
    struct store_position pos;
    const bool has_database = store_check_position(r->dir.path, &pos) == 0; /* store_check says why not */
    const int err = segment_verify(r->dir.raft, r->id_known ? r->id.cluster_id : NULL, has_database ? &pos : NULL, why);

    r->log_is_refused = err != 0;
    found(r, err, why);
}

static void check_starts(struct report *r, struct buf *why)
{
    struct starts starts;
    const int err = starts_read(&starts, &r->dir, why);

    found(r, err == QE_STALE ? QE_CORRUPT : err, why);
}

static void check_key(struct report *r, bool is_needed, struct buf *why)
{
    struct buf text = {0};
    struct keys keys = {0};
    int err = dir_read_file(r->dir.path, DIR_KEYS, DIR_KEYS_MAX, &text);

    if (!err)
        err = text.len ? keys_read(&keys, text.data, text.len) : QE_CORRUPT;
    keys_fini(&keys);
    buf_fini(&text);
    if (!err || (err == QE_NOENT && !is_needed))
        return;
    buf_printf(why, "\"" DIR_KEYS "\" %s; " DIR_REMEDY, err == QE_NOENT ? "is missing" : err == QE_CORRUPT ? "is damaged" : "cannot be read");
    found(r, err == QE_NOENT ? QE_CORRUPT : err, why);
}

static uint64_t last_index(const struct report *r)
{
    return r->log_last > r->snapshot_index ? r->log_last : r->snapshot_index;
}

static void check_fit(struct report *r, const struct store_summary *s)
{
    const struct store_position *p = &s->position;
    uint64_t last = last_index(r);
    bool fits = !r->log_is_refused;

    if (r->id_known && (memcmp(p->cluster_id, r->id.cluster_id, sizeof p->cluster_id) != 0 || p->epoch != r->id.epoch)) {
        say(r, "the database and the file raft/epoch do not belong together");
        fits = false;
    }
    if (r->id.is_reader) {
        r->damaged = r->damaged || !fits;
        return;
    }
    if (p->applied < r->snapshot_index) {
        say(r, "the database is at index %" PRIu64 ", but the raft log begins only after %" PRIu64, p->applied, r->snapshot_index);
        fits = false;
    }
    if (p->term > r->meta_term) {
        say(r, "the database has term %" PRIu64 ", but raft/metadata1 and raft/metadata2 know only %" PRIu64 ", so they are "
               "outdated or damaged", p->term, r->meta_term);
        fits = false;
    }
    if (fits)
        say(r, "log and database fit: applied %" PRIu64 " of %" PRIu64, p->applied, last);
    else
        r->damaged = true;
}

/* Only its name tells it from a data directory that has lost its log. */
static bool is_set_aside(const struct dir *dir)
{
    char *path = realpath(dir->path, NULL);
    const bool has_name = path && !strncmp(strrchr(path, '/') + 1, STORE_ASIDE, strlen(STORE_ASIDE));

    free(path);
    return has_name && access(dir->raft, F_OK) && errno == ENOENT;
}

static int check_all(struct report *r)
{
    struct store_summary summary = {0};
    struct buf why = {0};
    int err;

    if (is_set_aside(&r->dir)) {
        say(r, "this database was set aside, and has no log: read it with quorumfs restore");
        return store_check(r->dir.path, r->say, r->data, &summary);
    }
    check_identity(r, &why);
    if (!r->id.is_reader) { /* a reader has no log */
        check_metadata(r, &why);
        check_log(r, &why);
        check_start(r, &why);
    }
    check_starts(r, &why);
    err = store_check(r->dir.path, r->say, r->data, &summary);
    if (err == QE_CORRUPT)
        r->damaged = true;
    else if (err == QE_FORMAT)
        r->other_version = true;
    else if (err)
        r->unreadable = err;
    else
        check_fit(r, &summary);
    check_key(r, summary.closed || r->id.is_reader, &why);
    buf_fini(&why);
    if (r->other_version) /* what looks like damage may be what this program does not know */
        return QE_FORMAT;
    return r->damaged ? QE_CORRUPT : r->unreadable;
}

int replica_check(const char *dir, store_say_cb cb, void *data)
{
    struct report r = {.say = cb, .data = data, .dir = {.lock_fd = -1}};
    struct buf why = {0}, what = {0};
    int err = 0;

    switch (dir_state(dir, &what)) {
    case REPLICA_DIR_MISSING:
        say(&r, "\"%s\" does not exist", dir);
        err = QE_NOCLUSTER;
        break;
    case REPLICA_DIR_EMPTY:
        say(&r, "\"%s\" holds no cluster", dir);
        err = QE_NOCLUSTER;
        break;
    case REPLICA_DIR_JOINING:
        say(&r, REPLICA_JOIN_UNFINISHED, dir);
        err = QE_NOCLUSTER;
        break;
    case REPLICA_DIR_FOREIGN:
        say(&r, "\"%s\" is not a data directory: it holds \"%s\"", dir, buf_cstr(&what));
        err = QE_NOCLUSTER;
        break;
    case REPLICA_DIR_READY:
        break;
    }
    if (!err)
        err = dir_init(&r.dir, dir);
    if (!err) {
        err = dir_lock_readonly(&r.dir, &why);
        if (err)
            say(&r, "%s", why.len ? buf_cstr(&why) : qfs_strerror(err));
    }
    if (!err)
        err = check_all(&r);
    dir_fini(&r.dir);
    buf_fini(&why);
    buf_fini(&what);
    return err;
}
