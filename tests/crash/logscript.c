/* Makes a fixed series of changes to a log, and judges what a fault has left of them.
 *
 *   logscript create DIR
 *   logscript run DIR STATE [N kill|eio|enospc]   the Nth disk call meets that fault
 *   logscript verify DIR STATE COPY               with our loader and with libraft's
 *
 * A loader repairs what it loads, so libraft's gets both a COPY of DIR and what ours has left.
 * The file STATE says what was acknowledged. `run` exits with 3 if the call has failed, and with
 * 4 if another one has. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "replica/dir/log_io.h"
#include "replica/dir/segment.h"
#include "store/base/err.h"
#include "store/base/log.h"
#include "tests/fault/replica/shim.h"
#include "tests/unit/replica/log_fixture.h"

enum kind { APPEND, TRUNCATE, MARK, INSTALL, VOTE, WAIT };

/* Steps are in flight together until a WAIT. */
static const struct step {
    enum kind kind;
    uint64_t term;
    uint64_t index; /* APPEND: of its last entry */
    size_t bytes;   /* APPEND: of each entry */
} steps[] = {
    /* clang-format off */
    {VOTE, 2}, {APPEND, 2, 1, 4056}, {WAIT}, /* ends with its block */
    {APPEND, 2, 4, 3000}, {APPEND, 2, 5, 0}, {APPEND, 2, 8, 8}, {WAIT},
    {MARK, 2, 2}, {APPEND, 2, 10, 504}, {WAIT},
    {VOTE, 3}, {MARK, 2, 3}, {APPEND, 2, 12, 64},
    {TRUNCATE, 0, 7}, {APPEND, 3, 9, 5000}, {WAIT}, /* three segments, within a batch, beside a marker */
    {VOTE, 4}, {TRUNCATE, 0, 7}, {APPEND, 4, 14, 96}, {WAIT}, /* a whole segment */
    {MARK, 4, 9}, {APPEND, 4, 16, 96}, {WAIT},
    {VOTE, 5}, {INSTALL, 5, 12}, {APPEND, 5, 14, 96}, {WAIT}, /* the old log is longer */
    {VOTE, 6}, {TRUNCATE, 0, 13}, {APPEND, 6, 15, 96}, /* all entries */
    {INSTALL, 6, 20}, {APPEND, 6, 21, 96}, {WAIT}, /* the old log is shorter */
    {APPEND, 6, 22, SEGMENT_ALLOCATED_BYTES}, {APPEND, 6, 23, 96}, {WAIT},
    /* clang-format on */
};
enum { STEPS = sizeof steps / sizeof *steps, INDEXES = 24, TRAILING = 2, CANDIDATE = 7 };

static struct state {
    size_t submitted, done; /* steps; a MARK may end after later ones */
    uint64_t marker, voted_in;
} * state;

static int filling_of(uint64_t term, uint64_t index)
{
    return (int)(term * INDEXES + index);
}

/* ---- Running ---- */

static struct request {
    struct raft_io_append append;
    struct raft_entry entries[INDEXES];
    struct raft_io_snapshot_put put;
} requests[STEPS];
static struct loaded_log loaded;
static unsigned in_flight;

static void note_end(const struct request *r, int status)
{
    const size_t i = (size_t)(r - requests);

    in_flight--;
    invariant(!status || loaded.has_failed);
    if (status)
        return;
    state->done = MAX(state->done, i + 1);
    if (steps[i].kind != APPEND)
        state->marker = steps[i].index;
}

static void appended_cb(struct raft_io_append *req, int status)
{
    struct request *r = req->data;

    for (size_t i = 0; i < INDEXES; i++)
        free(r->entries[i].buf.base);
    note_end(r, status);
}

static void marked_cb(struct raft_io_snapshot_put *req, int status)
{
    note_end(req->data, status);
}

static void append(const struct step *s, struct request *r, uint64_t first)
{
    unsigned n = 0;

    for (uint64_t i = first; i <= s->index; i++) {
        void *bytes = malloc(s->bytes + 1);

        invariant(bytes);
        memset(bytes, filling_of(s->term, i), s->bytes);
        r->entries[n++] = (struct raft_entry){s->term, RAFT_BARRIER, {bytes, s->bytes}};
    }
    r->append.data = r;
    in_flight++;
    invariant(!loaded.io.append(&loaded.io, &r->append, r->entries, n, appended_cb));
}

static void mark(const struct step *s, struct request *r)
{
    uint8_t bytes[MARKER_SIZE];
    struct raft_buffer buf = {bytes, sizeof bytes};
    struct raft_snapshot snapshot = {
        .index = s->index, .term = s->term, .configuration_index = 1, .bufs = &buf, .n_bufs = 1};

    marker_encode(&(struct marker){s->index, s->term}, bytes);
    invariant(!raft_configuration_add(&snapshot.configuration, CANDIDATE, "7", RAFT_VOTER));
    r->put.data = r;
    in_flight++;
    invariant(!loaded.io.snapshot_put(&loaded.io, s->kind == MARK ? TRAILING : 0, &r->put,
                                      &snapshot, marked_cb));
    raft_configuration_close(&snapshot.configuration);
}

static void vote(uint64_t term)
{
    if (loaded.io.set_term(&loaded.io, term) || loaded.io.set_vote(&loaded.io, CANDIDATE))
        loaded.has_failed = true;
    else
        state->voted_in = term;
}

static uint64_t last_after(const struct step *s, uint64_t last)
{
    if (s->kind == TRUNCATE)
        return s->index - 1;
    return s->kind == APPEND || s->kind == INSTALL ? s->index : last;
}

static int run(const char *dir)
{
    uint64_t last = 0;

    loaded.has_failed = log_load(&loaded, dir, LOADER_OURS) != 0;
    for (size_t i = 0; i < STEPS && !loaded.has_failed; i++) {
        const struct step *s = &steps[i];

        state->submitted = i + 1;
        if (s->kind == APPEND)
            append(s, &requests[i], last + 1);
        else if (s->kind == TRUNCATE)
            invariant(!loaded.io.truncate(&loaded.io, s->index));
        else if (s->kind == VOTE)
            vote(s->term);
        else if (s->kind != WAIT)
            mark(s, &requests[i]);
        while (s->kind == WAIT && in_flight)
            uv_run(&loaded.loop, UV_RUN_ONCE);
        last = last_after(s, last);
    }
    log_unload(&loaded);
    if (shim_fired())
        return 3;
    invariant(loaded.has_failed || state->done == STEPS - 1);
    return loaded.has_failed ? 4 : 0;
}

/* ---- Verifying ---- */

static bool is_entry_of(const struct step *s, uint64_t index)
{
    const struct raft_entry *e = &loaded.entries[index - loaded.first];
    const uint8_t *bytes = e->buf.base;

    if (!s || e->term != s->term || e->type != RAFT_BARRIER || e->buf.len != s->bytes)
        return false;
    return !s->bytes ||
           (bytes[0] == filling_of(s->term, index) && !memcmp(bytes, bytes + 1, s->bytes - 1));
}

/* Whether the log is as after `n` steps, and perhaps a part of the next one. */
static bool is_as_after(size_t n, uint64_t marker)
{
    const struct step *source[INDEXES] = {0}, *next = n < state->submitted ? &steps[n] : NULL;
    const uint64_t found = loaded.first + loaded.n - 1;
    uint64_t last = 0;

    for (const struct step *s = steps; s < steps + n; s++) {
        if (s->kind == INSTALL)
            memset(source, 0, sizeof source);
        for (uint64_t i = last + 1; s->kind == APPEND && i <= s->index; i++)
            source[i] = s;
        last = last_after(s, last);
    }
    for (uint64_t i = loaded.first; i <= found; i++)
        if (i > last || !is_entry_of(source[i], i))
            return false;
    if (next && (next->kind == TRUNCATE || (next->kind == INSTALL && marker == next->index)))
        return found >= last_after(next, last);
    return found == last;
}

static int verify(const char *dir, enum loader loader)
{
    struct buf why = {0};
    uint64_t marker;
    size_t n = state->done;

    if (segment_examine(dir, NULL, NULL, &why) || log_load(&loaded, dir, loader)) {
        fprintf(stderr, "%s%s\n", buf_cstr(&why), loaded.io.errmsg);
        return 1;
    }
    marker = loaded.marker ? loaded.marker->index : 0;
    invariant(marker >= state->marker && loaded.first <= marker + 1);
    invariant(!marker || loaded.marker->configuration.servers[0].id == CANDIDATE);
    invariant(loaded.term > state->voted_in ||
              (loaded.term == state->voted_in && loaded.vote == CANDIDATE));
    while (n <= state->submitted && !is_as_after(n, marker))
        n++;
    if (n > state->submitted)
        fprintf(stderr, "%zu steps were done, but the log has %zu entries from %llu\n", state->done,
                loaded.n, loaded.first);
    log_unload(&loaded);
    buf_fini(&why);
    return n > state->submitted;
}

static int fault_named(const char *name)
{
    if (!strcmp(name, "kill"))
        return SHIM_KILL;
    return strcmp(name, "eio") ? ENOSPC : EIO;
}

int main(int argc, char **argv)
{
    int fd;

    log_set_level(LOG_LEVEL_ERROR);
    if (argc == 3 && !strcmp(argv[1], "create"))
        return log_io_create(argv[2], 1, NULL, &(struct buf){0}) != 0;
    invariant(argc >= 4);
    fd = open(argv[3], O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    invariant(fd >= 0 && !ftruncate(fd, sizeof *state));
    state = mmap(NULL, sizeof *state, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    invariant(state != MAP_FAILED);
    if (argc == 5 && !strcmp(argv[1], "verify"))
        return verify(argv[4], LOADER_LIBRAFT) || verify(argv[2], LOADER_OURS) ||
               verify(argv[2], LOADER_LIBRAFT);
    if (argc == 6)
        shim_arm(atoi(argv[4]), fault_named(argv[5]));
    return run(argv[2]);
}
