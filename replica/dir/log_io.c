#include "replica/dir/log_io.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "replica/dir/writer.h"
#include "store/base/clock.h"
#include "store/base/err.h"
#include "store/base/le.h"
#include "store/base/log.h"

/* libraft's encoding has the format, the count, and then id, address and role of each server. */
enum { CONFIGURATION_FORMAT = 1, CONFIGURATION_HEAD = 1 + 8 };
static_assert((int)SEGMENT_COMMAND == RAFT_COMMAND && (int)SEGMENT_CHANGE == RAFT_CHANGE,
              "the files have libraft's types");

struct request {
    struct writer_job job;
    struct raft_io_append *append;
    struct raft_io_snapshot_put *put;
    struct segment_entry entries[];
};

struct log_io {
    struct raft_io *io;
    uv_loop_t *loop;
    const char *dir;
    log_io_failed_cb failed;
    struct writer *writer; /* owned; NULL until the log is loaded */
    struct segment_metadata metadata;
    uint64_t next_term; /* for the next write of the metadata */
    uv_async_t wake;
    uv_timer_t timer;
    uv_work_t first_work;
    raft_io_tick_cb tick;
    raft_io_close_cb closed; /* NULL until the guard closes */
    unsigned open_handles;
};

static int status_of(int err)
{
    switch (err) {
    case 0:
        return 0;
    case QE_DISKFULL:
        return RAFT_NOSPACE;
    case QE_NOMEM:
        return RAFT_NOMEM;
    case QE_CORRUPT:
        return RAFT_CORRUPT;
    default:
        return RAFT_IOERR;
    }
}

static int explain(struct raft_io *io, int err, const struct buf *why)
{
    if (err)
        snprintf(io->errmsg, sizeof io->errmsg, "%s",
                 why->len ? (const char *)why->data : qfs_strerror(err));
    return status_of(err);
}

/* ---- Configurations and markers ---- */

/* raft_configuration_decode would read beyond the end of a malformed one. */
static int decode_configuration(const struct raft_buffer *buf, struct raft_configuration *out)
{
    const uint8_t *p = buf->base, *end = p + buf->len;
    int rv = 0;

    raft_configuration_init(out);
    if (buf->len < CONFIGURATION_HEAD || p[0] != CONFIGURATION_FORMAT)
        return RAFT_MALFORMED;
    p += 1;
    uint64_t n = le64_get(p);
    p += 8;
    for (uint64_t i = 0; i < n && rv == 0; i++) {
        const uint8_t *address = p + 8,
                      *nul = end - p > 8 ? memchr(address, '\0', (size_t)(end - address)) : NULL;

        if (!nul || nul + 1 == end)
            rv = RAFT_MALFORMED;
        else
            rv = raft_configuration_add(out, le64_get(p), (const char *)address, nul[1]);
        p = nul ? nul + 2 : end;
    }
    if (rv)
        raft_configuration_close(out);
    return rv;
}

/* NULL: no memory, or a configuration that libraft cannot have written. */
static struct raft_snapshot *snapshot_of(const struct segment_marker *m)
{
    const struct raft_buffer configuration = {m->configuration.data, m->configuration.len};
    struct raft_snapshot *s = raft_malloc(sizeof *s);
    struct raft_buffer *buf = raft_malloc(sizeof *buf);
    void *data = raft_malloc(sizeof m->data);

    if (s && buf && data) {
        *buf = (struct raft_buffer){memcpy(data, m->data, sizeof m->data), sizeof m->data};
        *s = (struct raft_snapshot){.index = m->index,
                                    .term = m->term,
                                    .configuration_index = m->configuration_index,
                                    .bufs = buf,
                                    .n_bufs = 1};
        if (!decode_configuration(&configuration, &s->configuration))
            return s;
    }
    raft_free(data);
    raft_free(buf);
    raft_free(s);
    return NULL;
}

static int marker_of(const struct raft_snapshot *s, struct segment_marker *out)
{
    struct raft_buffer configuration;
    int rv;

    if (s->n_bufs != 1 || s->bufs[0].len != sizeof out->data)
        return RAFT_MALFORMED;
    *out = (struct segment_marker){
        .index = s->index, .term = s->term, .configuration_index = s->configuration_index};
    memcpy(out->data, s->bufs[0].base, sizeof out->data);
    rv = raft_configuration_encode(&s->configuration, &configuration);
    if (rv)
        return rv;
    rv = status_of(buf_append(&out->configuration, configuration.base, configuration.len));
    raft_free(configuration.base);
    return rv;
}

int log_io_create(const char *dir, uint64_t term, const struct raft_configuration *conf,
                  struct buf *why)
{
    struct raft_buffer bytes;
    int err;

    if (!conf)
        return log_files_create(dir, term, NULL, why);
    if (raft_configuration_encode(conf, &bytes))
        return QE_NOMEM;
    err = log_files_create(
        dir, term, &(struct segment_entry){term, SEGMENT_CHANGE, {bytes.base, bytes.len}}, why);
    raft_free(bytes.base);
    return err;
}

/* ---- Answers ---- */

static void tell_failure(struct log_io *l)
{
    const struct writer_failure *failure = writer_failure(l->writer);

    if (failure && !l->closed)
        l->failed(l->io, failure->what, explain(l->io, failure->err, &failure->why));
}

static void answer(struct log_io *l, struct request *r)
{
    const int status = l->closed ? RAFT_CANCELED : status_of(r->job.err);

    if (r->job.err)
        tell_failure(l);
    buf_fini(&r->job.marker.configuration);
    if (r->put)
        r->put->cb(r->put, status);
    if (r->append)
        r->append->cb(r->append, status);
    free(r);
}

/* What the callbacks ask for is answered at the next wake, so that the loop gets its turn. */
static void wake_cb(uv_async_t *wake)
{
    struct log_io *l = wake->data;

    for (struct writer_job *job = writer_take(l->writer), *next; job; job = next) {
        next = job->next;
        answer(l, (struct request *)job);
    }
    tell_failure(l);
}

static void wake_loop(void *data)
{
    struct log_io *l = data;

    uv_async_send(&l->wake);
}

/* ---- Loading ---- */

/* The guard frees the list with libraft's allocator, which is the C library's. */
struct entry_list {
    struct raft_entry *list;
    size_t n, cap;
};

static int load_entry(void *data, const struct segment_entry *e)
{
    struct entry_list *all = data;
    void *copy;

    if (!e)
        return 0;
    if (ARRAY_RESERVE(all->list, all->cap, all->n + 1))
        return QE_NOMEM;
    copy = raft_malloc(e->data.len ? e->data.len : 1);
    if (!copy)
        return QE_NOMEM;
    memcpy(copy, e->data.data, e->data.len);
    all->list[all->n++] =
        (struct raft_entry){.term = e->term, .type = e->type, .buf = {copy, e->data.len}};
    return 0;
}

static int io_load(struct raft_io *io, raft_term *term, raft_id *vote,
                   struct raft_snapshot **snapshot, raft_index *first, struct raft_entry *entries[],
                   size_t *n)
{
    struct log_io *l = io->impl;
    struct entry_list all = {0};
    struct log_state log;
    struct buf why = {0};
    int err = log_files_load(l->dir, load_entry, &all, &log, &why), rv;

    l->metadata = log.metadata;
    if (!err)
        err = writer_start(l->dir, log.next, wake_loop, l, &l->writer);
    *snapshot = !err && log.marker.index ? snapshot_of(&log.marker) : NULL;
    if (!err && log.marker.index && !*snapshot)
        err = QE_NOMEM;
    buf_fini(&log.marker.configuration);
    rv = explain(io, err, &why);
    buf_fini(&why);
    if (rv) {
        while (all.n)
            raft_free(all.list[--all.n].buf.base);
        free(all.list);
        return rv;
    }
    *term = log.metadata.term;
    *vote = log.metadata.vote;
    *first = log.first;
    *entries = all.list;
    *n = all.n;
    return 0;
}

/* ---- Requests ---- */

static int io_set_term(struct raft_io *io, raft_term term)
{
    struct log_io *l = io->impl;

    l->next_term = term;
    return 0;
}

static int io_set_vote(struct raft_io *io, raft_id id)
{
    struct log_io *l = io->impl;
    struct buf why = {0};
    int rv;

    invariant(l->next_term >= l->metadata.term);
    rv = explain(io, log_files_vote(l->dir, &l->metadata, l->next_term, id, &why), &why);
    buf_fini(&why);
    uv_update_time(l->loop); /* the flush may have taken seconds */
    return rv;
}

static int submit(struct log_io *l, struct request *r)
{
    if (l->closed) {
        buf_fini(&r->job.marker.configuration);
        free(r);
        return RAFT_CANCELED;
    }
    writer_submit(l->writer, &r->job);
    return 0;
}

static int io_append(struct raft_io *io, struct raft_io_append *req,
                     const struct raft_entry entries[], unsigned n, raft_io_append_cb cb)
{
    struct request *r = calloc(1, sizeof *r + n * sizeof *r->entries);

    if (!r)
        return RAFT_NOMEM;
    for (unsigned i = 0; i < n; i++)
        r->entries[i] = (struct segment_entry){
            entries[i].term, (uint8_t)entries[i].type, {entries[i].buf.base, entries[i].buf.len}};
    r->job = (struct writer_job){.kind = WRITER_APPEND, .entries = r->entries, .n_entries = n};
    r->append = req;
    req->cb = cb;
    return submit(io->impl, r);
}

static int io_truncate(struct raft_io *io, raft_index index)
{
    struct request *r = calloc(1, sizeof *r);

    if (!r)
        return RAFT_NOMEM;
    r->job = (struct writer_job){.kind = WRITER_TRUNCATE, .index = index};
    return submit(io->impl, r);
}

static int io_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct request *r = calloc(1, sizeof *r);
    const int rv = r ? marker_of(snapshot, &r->job.marker) : RAFT_NOMEM;

    if (rv) {
        free(r);
        return rv;
    }
    r->job.kind = WRITER_MARK;
    r->job.trailing = trailing;
    r->put = req;
    req->cb = cb;
    return submit(io->impl, r);
}

/* ---- Time, start and end ---- */

static raft_time io_time(struct raft_io *io)
{
    const struct log_io *l = io->impl;

    return uv_now(l->loop);
}

static int io_random(struct raft_io *io, int min, int max)
{
    (void)io;
    return min + (int)(random() % (max - min));
}

static int io_init(struct raft_io *io, raft_id id, const char *address)
{
    struct log_io *l = io->impl;
    unsigned seed;

    (void)address;
    if (getrandom(&seed, sizeof seed, GRND_NONBLOCK) != sizeof seed) /* early in a boot */
        seed = (unsigned)clock_realtime_ns() + (unsigned)id;
    srandom(seed);
    if (uv_async_init(l->loop, &l->wake, wake_cb))
        return RAFT_NOMEM;
    uv_timer_init(l->loop, &l->timer);
    l->wake.data = l->timer.data = l;
    l->open_handles = 2;
    return 0;
}

static void timer_cb(uv_timer_t *timer)
{
    struct log_io *l = timer->data;

    l->tick(l->io);
}

static void do_nothing(uv_work_t *work)
{
    (void)work;
}

/* libuv starts its threads at the first work, and aborts if it cannot. That must not happen later,
 * in a member that serves. */
static int io_start(struct raft_io *io, unsigned ms, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
    struct log_io *l = io->impl;

    (void)recv;
    l->tick = tick;
    (void)uv_queue_work(l->loop, &l->first_work, do_nothing, NULL);
    return uv_timer_start(&l->timer, timer_cb, ms, ms) ? RAFT_INVALID : 0;
}

static void handle_closed_cb(uv_handle_t *handle)
{
    struct log_io *l = handle->data;

    if (--l->open_handles > 0)
        return;
    if (l->writer) /* the callbacks of requests come before that of the end */
        wake_cb(&l->wake);
    l->closed(l->io);
}

/* An error loses nothing now: the next start closes the segments, as after a crash. */
static void io_close(struct raft_io *io, raft_io_close_cb cb)
{
    struct log_io *l = io->impl;
    const struct writer_failure *failure = NULL;

    l->closed = cb;
    if (l->writer) {
        writer_stop(l->writer);
        failure = writer_failure(l->writer);
    }
    if (failure)
        log_info("replica", "%s failed while the member stopped: %s", failure->what,
                 qfs_strerror(failure->err));
    uv_close((uv_handle_t *)&l->timer, handle_closed_cb);
    uv_close((uv_handle_t *)&l->wake, handle_closed_cb);
}

int log_io_init(struct raft_io *io, uv_loop_t *loop, const char *dir, log_io_failed_cb failed)
{
    struct log_io *l = malloc(sizeof *l);

    if (!l)
        return RAFT_NOMEM;
    *l = (struct log_io){.io = io, .loop = loop, .dir = dir, .failed = failed};
    *io = (struct raft_io){.impl = l,
                           .init = io_init,
                           .close = io_close,
                           .load = io_load,
                           .start = io_start,
                           .set_term = io_set_term,
                           .set_vote = io_set_vote,
                           .append = io_append,
                           .truncate = io_truncate,
                           .snapshot_put = io_snapshot_put,
                           .time = io_time,
                           .random = io_random};
    return 0;
}

void log_io_fini(struct raft_io *io)
{
    struct log_io *l = io->impl;

    if (!l)
        return;
    writer_free(l->writer);
    free(l);
}

void log_io_abandon(struct raft_io *io)
{
    struct log_io *l = io->impl;

    if (l && l->writer)
        writer_abandon(l->writer);
}
