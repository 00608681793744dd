/* hist: counts durations in buckets, each twice as wide as the one before. The member's own
 * counts are added to by any thread without a lock. */
#include "replica/member.h"

static int bucket(uint64_t us)
{
    int i = 0;

    while (i < REPLICA_HIST_BUCKETS - 1 && us >= (UINT64_C(10) << i))
        i++;
    return i;
}

void replica_hist_add(struct replica_hist *h, int64_t ns)
{
    uint64_t us = ns > 0 ? (uint64_t)ns / 1000 : 0;

    h->buckets[bucket(us)]++;
    h->count++;
    h->sum_us += us;
}

void hist_add(struct hist *h, int64_t ns)
{
    uint64_t us = ns > 0 ? (uint64_t)ns / 1000 : 0;

    atomic_fetch_add_explicit(&h->buckets[bucket(us)], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->count, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->sum_us, us, memory_order_relaxed);
}

void hist_copy(const struct hist *h, struct replica_hist *out)
{
    for (int i = 0; i < REPLICA_HIST_BUCKETS; i++)
        out->buckets[i] = atomic_load_explicit(&h->buckets[i], memory_order_relaxed);
    out->count = atomic_load_explicit(&h->count, memory_order_relaxed);
    out->sum_us = atomic_load_explicit(&h->sum_us, memory_order_relaxed);
}
