#include "fs/mount/wait/close_batch.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "store/base/units.h"

void close_batch_note(struct close_batch *b, pid_t tid, bool is_alone, int64_t now_ns)
{
    b->last_close_ns = now_ns;
    b->is_last_alone = is_alone;
    if (!is_alone)
        b->closed_ns[(unsigned)tid % BATCH_WRITERS_MAX] = now_ns;
}

static unsigned count_writers(const struct close_batch *b, int64_t now_ns)
{
    unsigned n = 0;

    for (int i = 0; i < BATCH_WRITERS_MAX; i++)
        if (b->closed_ns[i] && now_ns - b->closed_ns[i] < BATCH_RECENT_MS * MS)
            n++;
    return n;
}

void close_batch_add(struct close_batch *b, int64_t now_ns)
{
    if (b->n_ready == 0) {
        const unsigned n_writers = b->is_last_alone ? 0 : count_writers(b, now_ns);

        b->begun_ns = now_ns;
        b->n_wanted = n_writers >= BATCH_WRITERS_MIN ? n_writers / 2 : 0;
    }
    b->n_ready++;
}

static int64_t gap_end_ns(const struct close_batch *b)
{
    return b->last_close_ns + BATCH_GAP_MS * MS;
}

int64_t close_batch_wait_ns(const struct close_batch *b, int64_t now_ns)
{
    const int64_t end_ns = MIN(gap_end_ns(b), b->begun_ns + BATCH_WAIT_MAX_MS * MS);

    assert(b->n_ready > 0);
    if (b->n_ready >= b->n_wanted)
        return 0;
    return MAX(end_ns - now_ns, 0);
}

void close_batch_end(struct close_batch *b, int64_t now_ns)
{
    /* The expected writers have not come. A few scripts look like many writers, since each of
     * their commands is a new process. They must not wait in vain for each file. */
    if (b->n_ready < b->n_wanted && now_ns >= gap_end_ns(b))
        memset(b->closed_ns, 0, sizeof b->closed_ns);
    b->n_ready = 0;
}
