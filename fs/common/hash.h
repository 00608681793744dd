/* hash: uthash for this room. A table that cannot grow for want of memory does not end the process: what was to be added is not in it, which
 * `x->hh.tbl == NULL` says, and whoever adds lets its one request fail. */
#ifndef QFS_FS_HASH_H
#define QFS_FS_HASH_H

#include <stddef.h>

void *hash_alloc(size_t size); /* malloc, which the failpoint fs.hash makes fail */

#ifndef UTHASH_H
#define HASH_NONFATAL_OOM 1
#define uthash_malloc(size) hash_alloc(size)
#include <uthash.h>
#endif

/* Puts an element of a table to the end of its order, without memory. */
#define HASH_TO_END(handle, head, element)                       \
    do {                                                         \
        if ((element)->handle.next) {                            \
            if (!(element)->handle.prev)                         \
                DECLTYPE_ASSIGN(head, (element)->handle.next);   \
            hash__to_end(&(element)->handle);                    \
        }                                                        \
    } while (0)

static inline void hash__to_end(UT_hash_handle *h) /* which is not the last one */
{
    UT_hash_table *t = h->tbl;

    if (h->prev)
        HH_FROM_ELMT(t, h->prev)->next = h->next;
    HH_FROM_ELMT(t, h->next)->prev = h->prev;
    h->prev = (char *)t->tail - t->hho;
    h->next = NULL;
    t->tail->next = (char *)h - t->hho;
    t->tail = h;
}

#endif
