/* When an allocation fails within raft_step, libraft frees memory twice in several places, or goes
 * on without a word. So it never sees such a failure: its allocator leaves the step, and the member
 * stops. */
#include <pthread.h>
#include <setjmp.h>

#include "replica/guard/guard_internal.h"

static struct raft_heap inner_heap, checked_heap; /* constant after install_heap */
static thread_local jmp_buf *running_step;

static void *checked(void *memory, size_t size)
{
    if (!memory && size > 0 && running_step)
        longjmp(*running_step, 1);
    return memory;
}

static void *checked_malloc(void *data, size_t size)
{
    return checked(inner_heap.malloc(data, size), size);
}

static void *checked_calloc(void *data, size_t n, size_t size)
{
    return checked(inner_heap.calloc(data, n, size), n * size);
}

static void *checked_realloc(void *data, void *old, size_t size)
{
    return checked(inner_heap.realloc(data, old, size), size);
}

static void install_heap(void)
{
    checked_heap = inner_heap = *raft_heap_get();
    checked_heap.malloc = checked_malloc;
    checked_heap.calloc = checked_calloc;
    checked_heap.realloc = checked_realloc;
    raft_heap_set(&checked_heap);
}

int guard__checked_step(struct raft *raft, struct raft_event *event, struct raft_update *update)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    jmp_buf out_of_memory;
    int rv;

    pthread_once(&once, install_heap);
    if (setjmp(out_of_memory)) {
        running_step = NULL;
        return RAFT_NOMEM;
    }
    running_step = &out_of_memory;
    rv = raft_step(raft, event, update);
    running_step = NULL;
    return rv;
}
