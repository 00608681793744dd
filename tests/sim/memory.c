/* Lets allocations of libraft and the guard fail. A member may stop then, and must do no harm. */
#include <stdlib.h>

#include "sim.h"

enum { ONE_IN = 1000 };

static bool fails(void)
{
    struct member *m = world_member();

    if (!m || world.healed || world_random(ONE_IN) != 0)
        return false;
    world_log(m, "trouble: an allocation fails");
    m->lacked_memory = true;
    return true;
}

static void *scarce_realloc(void *data, void *old, size_t size)
{
    (void)data;
    return fails() ? NULL : realloc(old, size);
}

static void *scarce_malloc(void *data, size_t size)
{
    return scarce_realloc(data, NULL, size);
}

static void *scarce_calloc(void *data, size_t n, size_t size)
{
    (void)data;
    return fails() ? NULL : calloc(n, size);
}

void memory_start(void)
{
    static struct raft_heap heap;

    heap = *raft_heap_get();
    heap.malloc = scarce_malloc;
    heap.calloc = scarce_calloc;
    heap.realloc = scarce_realloc;
    raft_heap_set(&heap);
}
