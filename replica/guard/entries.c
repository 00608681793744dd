#include "replica/guard/entries.h"

#include <string.h>

#include "store/base/err.h"

struct payloads {
    size_t references;
    void *memory;
};

uint64_t entries_last(const struct entries *log)
{
    return log->offset + log->n;
}

const struct raft_entry *entries_at(const struct entries *log, uint64_t index)
{
    if (index <= log->offset || index > entries_last(log))
        return NULL;
    return &log->list[index - log->offset - 1];
}

static int reserve(struct entries *log, size_t n)
{
    struct raft_entry *list;

    if (n <= log->cap)
        return 0;
    list = raft_realloc(log->list, 2 * n * sizeof *list);
    if (!list)
        return RAFT_NOMEM;
    log->list = list;
    log->cap = 2 * n;
    return 0;
}

int entries_append(struct entries *log, const struct raft_entry *entries, unsigned n, void *memory)
{
    struct payloads *shared = reserve(log, log->n + n) ? NULL : raft_malloc(sizeof *shared);

    invariant(n > 0);
    if (!shared) {
        raft_free(memory);
        return RAFT_NOMEM;
    }
    *shared = (struct payloads){n, memory};
    for (unsigned i = 0; i < n; i++) {
        log->list[log->n] = entries[i];
        log->list[log->n++].batch = shared;
    }
    return 0;
}

void entries_drop_from(struct entries *log, uint64_t index)
{
    const size_t kept = index - log->offset - 1;

    invariant(entries_at(log, index));
    entries_release(log->list + kept, log->n - kept);
    log->n = kept;
}

void entries_drop_upto(struct entries *log, uint64_t index)
{
    const size_t dropped = index - log->offset;

    invariant(entries_at(log, index));
    entries_release(log->list, dropped);
    log->n -= dropped;
    log->offset = index;
    memmove(log->list, log->list + dropped, log->n * sizeof *log->list);
}

void entries_reset(struct entries *log, uint64_t offset)
{
    entries_release(log->list, log->n);
    raft_free(log->list);
    *log = (struct entries){.offset = offset};
}

void entries_acquire(const struct entries *log, uint64_t first, unsigned n, struct raft_entry *out)
{
    for (unsigned i = 0; i < n; i++) {
        const struct raft_entry *e = entries_at(log, first + i);

        invariant(e);
        ((struct payloads *)e->batch)->references++;
        out[i] = *e;
    }
}

void entries_release(const struct raft_entry *entries, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct payloads *shared = entries[i].batch;

        if (--shared->references > 0)
            continue;
        raft_free(shared->memory);
        raft_free(shared);
    }
}
