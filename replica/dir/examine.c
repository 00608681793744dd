/* examine: looks at DIR/raft before the log is loaded. It first plans what to do with each file: it
 * repairs what a crash has left, and drops damaged files that the log does not need. Only if the
 * result is a whole log does it change anything. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replica/dir/dir.h"
#include "replica/dir/marker.h"
#include "replica/dir/segment.h"
#include "store/base/err.h"
#include "store/base/log.h"

enum action { KEEP, CUT /* behind its sound entries */, CLOSE, REMOVE };

struct item {
    struct segment_file file; /* after CLOSE it has the new kind and indexes, and the old name */
    struct segment_scan scan;
    enum action action;
    const char *reason; /* for a warning; NULL: any crash may leave this */
};

struct plan {
    const char *dir;
    struct item *items, *open, *markers, *end; /* closed segments, open ones, and markers */
    uint64_t marker; /* the index of the newest one: the log may lack what is at or below it */
    const struct item *damaged_end; /* the log is refused for the end of this segment, or NULL */
    struct buf *why;
};

static void decide(struct item *it, enum action action, const char *reason)
{
    it->action = action;
    it->reason = reason;
}

/* Moves the first open segment among the closed ones. */
static void close_first_open(struct plan *p, uint64_t first, const char *reason)
{
    struct item closed = *p->open, *at = p->open++;

    closed.file.kind = SEGMENT_CLOSED;
    closed.file.first = first;
    closed.file.last = first + closed.scan.n_entries - 1;
    decide(&closed, CLOSE, reason);
    for (; at > p->items && at[-1].file.first > first; at--)
        *at = at[-1];
    *at = closed;
}

/* The closed segment behind the newest gap, or the first one; NULL if there is none. The log uses
 * none before it. `before` gets the one on the other side of the gap, or NULL. */
static struct item *first_used(const struct plan *p, struct item **before)
{
    struct item *first = NULL, *previous = NULL;

    *before = NULL;
    for (struct item *it = p->items; it < p->open; it++) {
        if (it->action == REMOVE)
            continue;
        if (!previous || it->file.first != previous->file.last + 1) {
            *before = previous;
            first = it;
        }
        previous = it;
    }
    return first;
}

/* ---- Reading ---- */

static int read_segments(struct plan *p, const uint8_t *cluster_id)
{
    struct segment_file *files = NULL;
    size_t n = 0;
    int err = segment_list(p->dir, &files, &n, p->why);

    p->items = p->open = p->markers = p->end = calloc(n + 1, sizeof *p->items);
    if (!err && !p->items)
        err = QE_NOMEM;
    for (size_t i = 0; !err && i < n; i++) {
        struct item *it = p->end++;

        it->file = files[i];
        if (it->file.kind == SEGMENT_SNAPSHOT_META)
            continue;
        p->open += it->file.kind == SEGMENT_CLOSED;
        p->markers++;
        err = segment_scan(p->dir, &it->file, cluster_id, &it->scan);
        if (err)
            buf_printf(p->why, "cannot read \"%s/%s\": %s", p->dir, it->file.name,
                       qfs_strerror(err));
    }
    free(files);
    return err;
}

/* Only the newest marker that has both files counts. */
static int read_markers(struct plan *p)
{
    for (struct item *it = p->end; it > p->markers;) {
        struct marker m;
        const int err = segment_snapshot(p->dir, &(--it)->file, &m, p->why);

        if (!p->marker && err && err != QE_NOENT)
            return err;
        if (!p->marker && !err)
            p->marker = m.index;
        if (err == QE_CORRUPT)
            decide(it, REMOVE, "it is damaged, and there is a newer raft snapshot");
        buf_clear(p->why);
    }
    return 0;
}

/* ---- What a crash leaves ---- */

/* A truncation writes the shortened segment before it removes the long one, so a crash between
 * leaves both. Without the shorter one everything is as before the truncation; nothing that came
 * after it can have been acknowledged. */
static void plan_truncation(struct plan *p)
{
    for (struct item *it = p->items; it + 1 < p->open; it++)
        if (it->file.first == it[1].file.first && it[1].scan.tail != SEGMENT_DAMAGED)
            decide(it, REMOVE, "it was left by an interrupted truncation");
}

/* A snapshot from the leader takes the place of the log: when it is written the segments go. A
 * crash before that leaves segments that end below it. New entries would seem to follow them.
 * The marker vouches for all that these segments hold. */
static void plan_install(struct plan *p)
{
    for (const struct item *it = p->items; it < p->markers; it++)
        if (it < p->open ? it->file.last >= p->marker
                         : it->scan.n_entries > 0 || it->scan.tail == SEGMENT_DAMAGED)
            return;
    for (struct item *it = p->items; it < p->open; it++)
        decide(it, REMOVE, NULL);
}

/* Releases up to 0.6.0 go on when they cannot close a segment. When a later one is closed,
 * the entries of the first are missing between the closed ones, which nothing else can cause
 * above the newest marker. They are in the open segment with the lowest number, whole, because
 * later ones were begun after it. */
static void plan_unclosed(struct plan *p)
{
    struct item *before, *after = first_used(p, &before);
    const struct segment_scan *gap = &p->open->scan;
    uint64_t first;

    if (p->open == p->markers || !after || after->file.first <= p->marker + 1)
        return;
    if ((gap->tail != SEGMENT_WHOLE && gap->tail != SEGMENT_ZEROS) || gap->n_entries == 0 ||
        gap->n_entries >= after->file.first || gap->last_term > after->scan.first_term)
        return;
    first = after->file.first - gap->n_entries;
    if (before ? first == before->file.last + 1 && gap->first_term >= before->scan.last_term
               : first <= p->marker + 1)
        close_first_open(p, first, "an earlier attempt to close it had failed");
}

static int find_command(void *data, const struct segment_entry *e)
{
    (void)data;
    return e && e->type == SEGMENT_COMMAND ? QE_EXIST : 0;
}

/* A command has the leader's time in nanoseconds. Other entries may be equal by chance. */
static bool repeats(const struct plan *p, const struct item *open, const struct item *closed)
{
    const size_t len = open->scan.used_bytes;
    struct buf a = {0}, b = {0};
    struct segment_scan scan;
    const bool is_prefix = open->scan.first_term == closed->scan.first_term &&
                           len <= closed->scan.used_bytes &&
                           !dir_read_file(p->dir, open->file.name, open->scan.file_bytes, &a) &&
                           !dir_read_file(p->dir, closed->file.name, closed->scan.file_bytes, &b) &&
                           a.len >= len && b.len >= len && memcmp(a.data, b.data, len) == 0;

    buf_fini(&a);
    buf_fini(&b);
    return is_prefix &&
           segment_read(p->dir, &open->file, NULL, find_command, NULL, &scan) == QE_EXIST;
}

/* A segment is renamed when it is closed, so a second rsync without --delete leaves it under both
 * names. Its entries would be loaded twice. */
static void plan_leftovers(struct plan *p)
{
    for (struct item *it = p->open; it < p->markers; it++)
        for (const struct item *closed = p->items; it->scan.n_entries && closed < p->open; closed++)
            if (repeats(p, it, closed)) {
                it->scan = (struct segment_scan){.tail = SEGMENT_ZEROS};
                decide(it, REMOVE,
                       "it is an earlier copy of a closed segment of the raft log, so nothing is "
                       "lost");
            }
}

static void plan_crash_repairs(struct plan *p)
{
    plan_leftovers(p);
    plan_truncation(p);
    plan_install(p);
    plan_unclosed(p);
}

/* ---- Damage ---- */

static int refuse_file(const struct plan *p, const struct item *it, const char *detail)
{
    buf_printf(p->why, "\"%s/%s\" is damaged: %s", p->dir, it->file.name, detail);
    return QE_CORRUPT;
}

/* Segments are used in order, so one that follows an unused one has never held an entry. */
static bool follows_unused(const struct plan *p, const struct item *it)
{
    return it > p->open && it[-1].action == KEEP && it[-1].scan.used_bytes == 0;
}

static bool has_entries_after(const struct plan *p, const struct item *it)
{
    while (++it < p->markers)
        if (it->scan.n_entries > 0)
            return true;
    return false;
}

/* An open segment is written only after the one before it is complete. */
static int plan_open(struct plan *p)
{
    const struct item *torn = NULL;

    for (struct item *it = p->open; it < p->markers; it++) {
        const struct segment_scan *s = &it->scan;

        if (it->action == REMOVE)
            continue;
        if (s->n_entries && p->open > p->items && s->first_term < p->open[-1].scan.last_term)
            return refuse_file(p, it, "it is older than the closed segments");
        if (torn && s->n_entries > 0)
            return refuse_file(p, torn,
                               "its last entries are truncated, but a later log file follows");
        if (s->is_at_end && s->used_bytes == 0 && follows_unused(p, it))
            it->scan.tail = SEGMENT_TORN;
        else if (s->is_at_end && !has_entries_after(p, it))
            p->damaged_end = it;
        if (s->tail == SEGMENT_DAMAGED)
            return refuse_file(p, it, s->detail);
        if (s->ends_in_batch && s->file_bytes < SEGMENT_ALLOCATED_BYTES)
            return refuse_file(p, it, "the file is truncated");
        if (s->tail == SEGMENT_TORN)
            torn = it;
        if (torn == it && s->used_bytes == 0)
            decide(it, REMOVE, "it is damaged, and holds no entries");
        else if (torn == it)
            decide(it, s->n_entries ? CUT : REMOVE, NULL);
    }
    return 0;
}

/* An open segment does not say where it begins. So it is closed before the last closed one goes. */
static void keep_indexes(struct plan *p, uint64_t next)
{
    struct item *used = p->open, first;

    while (used < p->markers && used->scan.n_entries == 0)
        used++;
    if (used == p->markers)
        return;
    first = *p->open;
    *p->open = *used;
    *used = first;
    close_first_open(p, next, NULL);
}

/* The database has all that the marker covers. The log must have no gap, so older segments go too.
 */
static int plan_closed(struct plan *p)
{
    struct item *newest = NULL;

    for (struct item *it = p->items; it < p->open; it++) {
        if (it->action == REMOVE || it->scan.tail != SEGMENT_DAMAGED)
            continue;
        if (it->file.last > p->marker)
            return refuse_file(p, it, it->scan.detail);
        decide(it, REMOVE, "it is damaged, and the database has all of its entries");
        newest = it;
    }
    for (struct item *it = p->items; newest && it < newest; it++)
        it->action = REMOVE;
    if (newest && newest + 1 == p->open)
        keep_indexes(p, newest->file.last + 1);
    return 0;
}

/* ---- The log that is left ---- */

struct extent {
    uint64_t last;             /* index */
    const struct item *holder; /* of the entry that was asked for, or NULL */
    uint64_t holder_first;
};

static int measure(const struct plan *p, uint64_t wanted, struct extent *out)
{
    struct item *before, *first = first_used(p, &before);

    *out = (struct extent){.last = first ? first->file.first - 1 : p->marker};
    if (first && out->last > p->marker) {
        buf_printf(p->why, "the log in \"%s\" is damaged: entries before \"%s\" are missing",
                   p->dir, first->file.name);
        return QE_CORRUPT;
    }
    for (const struct item *it = first ? first : p->open; it < p->markers; it++) {
        if (it->action == REMOVE)
            continue;
        if (wanted > out->last && wanted <= out->last + it->scan.n_entries) {
            out->holder = it;
            out->holder_first = out->last + 1;
        }
        out->last += it->scan.n_entries;
    }
    if (out->last >= p->marker)
        return 0;
    buf_printf(p->why,
               "the log in \"%s\" is damaged: it ends at index %" PRIu64
               ", before its snapshot at %" PRIu64,
               p->dir, out->last, p->marker);
    return QE_CORRUPT;
}

struct comparison {
    const struct store_position *position;
    uint64_t index; /* of the next entry */
};

static int compare_entry(void *data, const struct segment_entry *e)
{
    struct comparison *c = data;
    uint32_t crc;

    if (!e || c->index++ != c->position->applied ||
        store_position_is(c->position, e->term, e->type == SEGMENT_COMMAND ? e->data.data : NULL,
                          e->data.len, &crc))
        return 0;
    return QE_CORRUPT;
}

/* After the loss of a file, the open segments would be closed under wrong indexes. */
static int compare(const struct plan *p, const struct extent *log, const struct store_position *pos)
{
    struct comparison c = {pos, log->holder_first};
    struct segment_scan scan;
    int err = 0;

    if (pos->installed_at != 0 && pos->installed_at == pos->applied)
        return 0; /* this database came from another member, ahead of the log */
    if (log->last < pos->applied || (log->last == 0 && pos->installed_at == 0)) {
        buf_printf(p->why,
                   "the log in \"%s\" ends at index %" PRIu64
                   ", but the database has applied %" PRIu64
                   ": the end of the log is lost; " DIR_REMEDY_COPY,
                   p->dir, log->last, pos->applied);
        return QE_CORRUPT;
    }
    if (log->holder)
        err = segment_read(p->dir, &log->holder->file, NULL, compare_entry, &c, &scan);
    if (err == QE_CORRUPT)
        buf_printf(p->why,
                   "entry %" PRIu64 " of the log in \"%s\" is not the one that the database has "
                   "applied: they do not belong together; " DIR_REMEDY_COPY,
                   pos->applied, p->dir);
    return err;
}

/* Cutting the log helps only if the database has applied nothing beyond the cut. */
static void advise_on_damaged_end(const struct plan *p, const struct store_position *pos)
{
    struct buf unused = {0};
    struct plan quiet = *p;
    struct extent intact;

    quiet.why = &unused;
    if (measure(&quiet, 0, &intact) || (pos && intact.last < pos->applied))
        buf_printf(p->why,
                   "; a cluster of one can also go on with its database: copy the data directory "
                   "without \"raft\", and then run quorumfs restore COPY NEWDIR");
    else
        buf_printf(p->why,
                   "; a cluster of one can also give up its last writes: copy the data directory, "
                   "and then run truncate -s %" PRIu64 " \"%s/%s\"",
                   p->damaged_end->scan.used_bytes, p->dir, p->damaged_end->file.name);
    buf_fini(&unused);
}

static int plan_start(struct plan *p, const uint8_t *cluster_id, const struct store_position *pos)
{
    struct segment_metadata metadata[2];
    struct extent log;
    int err = segment_metadata(p->dir, metadata, p->why);

    if (!err)
        err = read_segments(p, cluster_id);
    if (!err)
        err = read_markers(p);
    if (!err) {
        plan_crash_repairs(p);
        err = plan_open(p);
    }
    if (!err)
        err = plan_closed(p);
    if (!err)
        err = measure(p, pos ? pos->applied : 0, &log);
    if (err == QE_CORRUPT)
        buf_printf(p->why, "; " DIR_REMEDY);
    if (p->damaged_end)
        advise_on_damaged_end(p, pos);
    return err || !pos ? err : compare(p, &log, pos);
}

/* ---- Changing the files ---- */

static bool cut_file(int dir_fd, const struct item *it)
{
    const int fd = openat(dir_fd, it->file.name, O_WRONLY | O_CLOEXEC);
    const bool is_cut = fd >= 0 && !ftruncate(fd, (off_t)it->scan.used_bytes) && !fsync(fd);

    if (fd >= 0)
        close(fd);
    return is_cut;
}

/* False with errno. */
static bool change_file(int dir_fd, const struct item *it)
{
    const struct segment_file *f = &it->file;
    char name[sizeof f->name];

    if (it->action != REMOVE) {
        snprintf(name, sizeof name, SEGMENT_CLOSED_NAME, f->first, f->last);
        return cut_file(dir_fd, it) &&
               (it->action == CUT || !renameat(dir_fd, f->name, dir_fd, name));
    }
    if (f->kind == SEGMENT_SNAPSHOT_META) {
        snprintf(name, sizeof name, "%.*s", (int)(strlen(f->name) - strlen(".meta")), f->name);
        if (unlinkat(dir_fd, name, 0) && errno != ENOENT)
            return false;
    }
    return !unlinkat(dir_fd, f->name, 0);
}

static int change(const struct plan *p, const struct item *it)
{
    const char *done = it->action == REMOVE ? "removed" : it->action == CLOSE ? "closed" : "cut";
    const int dir_fd = open(p->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool is_done = dir_fd >= 0 && change_file(dir_fd, it) && !fsync(dir_fd);

    if (!is_done)
        buf_printf(p->why, "\"%s/%s\" cannot be %s: %s", p->dir, it->file.name, done,
                   strerror(errno));
    else if (it->reason)
        log_warn("replica", "%s \"%s\": %s", done, it->file.name, it->reason);
    else
        log_info("replica", "%s \"%s\" of the log", done, it->file.name);
    if (dir_fd >= 0)
        close(dir_fd);
    return is_done ? 0 : QE_IO;
}

/* Removals come last and from the oldest on, so that a crash between two steps loses no index. */
static int carry_out(const struct plan *p)
{
    int err = 0;

    for (enum action action = CUT; action <= REMOVE; action++)
        for (const struct item *it = p->items; !err && it < p->end; it++)
            if (it->action == action)
                err = change(p, it);
    return err;
}

int segment_repair(const char *raft_dir, const uint8_t *cluster_id, struct buf *why)
{
    struct plan p = {.dir = raft_dir, .why = why};
    int err = read_segments(&p, cluster_id);

    if (!err) {
        if (read_markers(&p)) /* the caller may do without one */
            buf_clear(why);
        plan_crash_repairs(&p);
        err = carry_out(&p);
    }
    free(p.items);
    return err;
}

int segment_verify(const char *raft_dir, const uint8_t *cluster_id,
                   const struct store_position *position, struct buf *why)
{
    struct plan p = {.dir = raft_dir, .why = why};
    const int err = plan_start(&p, cluster_id, position);

    free(p.items);
    return err;
}

int segment_examine(const char *raft_dir, const uint8_t *cluster_id,
                    const struct store_position *position, struct buf *why)
{
    struct plan p = {.dir = raft_dir, .why = why};
    int err = plan_start(&p, cluster_id, position);

    if (!err)
        err = carry_out(&p);
    free(p.items);
    return err;
}
