/* The allocator that libraft uses in a build with a sanitizer.
 *
 * When libraft loads its log, it grows one array by realloc for each batch of entries. The C
 * library mostly does that in place. A sanitizer copies the array every time, so the time of a
 * start grows with the square of the log: 50,000 entries took more than a minute. */
#include <malloc.h>
#include <raft.h>
#include <stdlib.h>

enum { EXACT_MAX = 4096 }; /* Smaller blocks keep their exact size, which the sanitizer checks. */

static void *heap_malloc(void *data, size_t size)
{
    (void)data;
    return malloc(size);
}

static void heap_free(void *data, void *block)
{
    (void)data;
    free(block);
}

static void *heap_calloc(void *data, size_t n, size_t size)
{
    (void)data;
    return calloc(n, size);
}

static void *heap_realloc(void *data, void *block, size_t size)
{
    (void)data;
    if (!block || size <= EXACT_MAX)
        return realloc(block, size);
    return size <= malloc_usable_size(block) ? block : realloc(block, size + size / 2);
}

static void *heap_aligned_alloc(void *data, size_t alignment, size_t size)
{
    (void)data;
    return aligned_alloc(alignment, size);
}

static void heap_aligned_free(void *data, size_t alignment, void *block)
{
    (void)alignment;
    heap_free(data, block);
}

/* It runs before main, when no thread can be inside libraft. CMakeLists.txt tells the linker its
 * name. */
__attribute__((constructor)) void guard_heap_install(void);

void guard_heap_install(void)
{
    static struct raft_heap heap = {.malloc = heap_malloc,
                                    .free = heap_free,
                                    .calloc = heap_calloc,
                                    .realloc = heap_realloc,
                                    .aligned_alloc = heap_aligned_alloc,
                                    .aligned_free = heap_aligned_free};

    raft_heap_set(&heap);
}
