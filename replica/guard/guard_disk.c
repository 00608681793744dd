/* Writes the term, the vote and entries, and tells libraft what is durable. */
#include <string.h>
#include <sys/param.h>

#include <utlist.h>

#include "replica/guard/guard_internal.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"

struct guard_write {
    struct raft_io_append req;
    struct guard_write *prev, *next;
    uint64_t first;
    uint64_t end; /* the entries from `first` to before this index are still those of the log */
    int64_t started_ns;
    size_t bytes; /* of the payloads */
    unsigned n;
    struct raft_entry entries[];
};

void guard_disk_failed(struct raft_io *io, const char *what, int status)
{
    guard__fail(io->data, what, status);
}

/* Both calls together are one write: see log_io.h. */
int guard__write_vote(struct guard *g, raft_term term, raft_id vote)
{
    const int rv = g->io->set_term(g->io, term);

    g->stored_term = term;
    g->stored_vote = vote;
    return rv ? rv : g->io->set_vote(g->io, vote);
}

/* libraft's flags report a new term with each vote, also with a repeated one. The loop waits for
 * this write, so only real changes are written. */
void guard__store_vote(struct guard *g)
{
    const bool is_new_term = g->stored_term != guard_term(g);
    const raft_time begun = now_ms(g);
    int rv;

    if (!is_new_term && g->stored_vote == raft_voted_for(g->raft))
        return;
    rv = guard__write_vote(g, guard_term(g), raft_voted_for(g->raft));
    if (rv)
        guard__fail(g, is_new_term ? "writing the term" : "writing the vote", rv);
    else
        guard__elect_stored(g, now_ms(g) - begun);
}

/* The end of a write says nothing about entries that have taken the place of its own. That holds
 * even if they are the same ones again, since the disk is about to truncate them. */
void guard__outdate_writes(struct guard *g, uint64_t first_replaced)
{
    for (struct guard_write *w = g->writes; w && rule(g, GUARD_LATE_WRITE); w = w->next)
        w->end = MIN(w->end, first_replaced);
}

static void free_write(struct guard *g, struct guard_write *w)
{
    DL_DELETE(g->writes, w);
    entries_release(w->entries, w->n);
    raft_free(w);
}

static void written_cb(struct raft_io_append *req, int status)
{
    struct guard *g = req->data;
    struct guard_write *w = (struct guard_write *)req;
    const uint64_t stored = w->end > w->first ? w->end - 1 : 0;
    const int64_t took_ns = clock_boottime_ns() - w->started_ns;

    invariant(status || w == g->writes);
    g->log_bytes += w->bytes;
    free_write(g, w);
    if (FAILPOINT("replica.append.error"))
        status = RAFT_IOERR;
    if (status)
        guard__fail(g, "writing the log", status);
    if (has_stopped(g))
        return;
    g->hooks.written(g->hooks.data, took_ns);
    if (stored > guard_stored(g))
        guard__step(g, (struct raft_event){.type = RAFT_PERSISTED_ENTRIES,
                                           .persisted_entries.index = stored});
    guard__finish(g);
}

static int begin_write(struct guard *g, uint64_t first, unsigned n)
{
    struct guard_write *w = raft_malloc(sizeof *w + n * sizeof *w->entries);
    int rv;

    if (!w)
        return RAFT_NOMEM;
    *w = (struct guard_write){
        .req.data = g, .first = first, .end = first + n, .started_ns = clock_boottime_ns(), .n = n};
    entries_acquire(&g->log, first, n, w->entries);
    for (unsigned i = 0; i < n; i++)
        w->bytes += w->entries[i].buf.len;
    DL_APPEND(g->writes, w);
    if (g->hooks.appended)
        g->hooks.appended(g->hooks.data, first, w->entries, n);
    rv = g->io->append(g->io, &w->req, w->entries, n, written_cb);
    if (rv)
        free_write(g, w);
    return rv;
}

static void truncate_log(struct guard *g, uint64_t first)
{
    const int rv = g->io->truncate(g->io, first);

    entries_drop_from(&g->log, first);
    guard__outdate_writes(g, first);
    if (rv)
        guard__fail(g, "truncating the log", rv);
}

void guard__store_entries(struct guard *g, uint64_t first, const struct raft_entry *entries,
                          unsigned n)
{
    int rv;

    if (!g->failed && first <= entries_last(&g->log))
        truncate_log(g, first);
    if (g->failed) {
        raft_free(entries[0].batch);
        return;
    }
    if (entries == &g->raft->barrier) /* 0.22.0 leaves it uninitialised */
        memset(entries->buf.base, 0, entries->buf.len);
    rv = entries_append(&g->log, entries, n, entries[0].batch);
    if (!rv)
        rv = begin_write(g, first, n);
    if (rv)
        guard__fail(g, "writing the log", rv);
}

size_t guard_unwritten_bytes(const struct guard *g)
{
    size_t bytes = 0;

    for (const struct guard_write *w = g->writes; w; w = w->next)
        bytes += w->bytes;
    return bytes;
}

uint64_t guard_oldest_write(const struct guard *g)
{
    return g->writes ? g->writes->first : 0;
}
