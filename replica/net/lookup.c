#include "replica/net/lookup.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

/* The resolver repeats a lost query only after five seconds. So many threads, each begun a second
 * after the last, ask once a second between them. */
enum { REPEAT_MS = 1000, THREADS_MAX = 5 };

struct lookup {
    atomic_int refs; /* of the two handles and of the threads */
    struct address address;
    lookup_cb cb;
    void *data;
    uv_async_t done;
    uv_timer_t repeat;
    int n_threads; /* that were started */

    pthread_mutex_t lock;
    bool is_over; /* it has a result or is canceled: threads must not use `done` any more */
    int status;   /* of getaddrinfo */
    struct addrinfo *list;
};

static void unref(struct lookup *l)
{
    if (atomic_fetch_sub(&l->refs, 1) > 1)
        return;
    if (l->list)
        freeaddrinfo(l->list);
    pthread_mutex_destroy(&l->lock);
    free(l);
}

static void *resolve(void *data)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct lookup *l = data;
    struct addrinfo *list = NULL;
    const int status = getaddrinfo(l->address.host, l->address.port, &hints, &list);

    pthread_mutex_lock(&l->lock);
    if (!l->is_over) {
        l->is_over = true;
        l->status = status;
        l->list = status ? NULL : list;
        uv_async_send(&l->done);
    } else if (!status) {
        freeaddrinfo(list);
    }
    pthread_mutex_unlock(&l->lock);
    unref(l);
    return NULL;
}

static bool start_thread(struct lookup *l)
{
    pthread_t thread;

    atomic_fetch_add(&l->refs, 1);
    if (pthread_create(&thread, NULL, resolve, l)) {
        atomic_fetch_sub(&l->refs, 1);
        return false;
    }
    pthread_detach(thread);
    l->n_threads++;
    return true;
}

static void repeat_cb(uv_timer_t *timer)
{
    struct lookup *l = timer->data;

    if (start_thread(l) && l->n_threads == THREADS_MAX)
        uv_timer_stop(timer);
}

static void closed_cb(uv_handle_t *handle)
{
    unref(handle->data);
}

void lookup_cancel(struct lookup *l)
{
    pthread_mutex_lock(&l->lock);
    l->is_over = true;
    pthread_mutex_unlock(&l->lock);
    uv_close((uv_handle_t *)&l->repeat, closed_cb);
    uv_close((uv_handle_t *)&l->done, closed_cb);
}

static void done_cb(uv_async_t *handle)
{
    struct lookup *l = handle->data;

    lookup_cancel(l); /* the memory stays until the handle is closed, in a later step of the loop */
    l->cb(l->data, l->status ? gai_strerror(l->status) : NULL, l->list);
}

struct lookup *lookup_start(uv_loop_t *loop, const struct address *address, lookup_cb cb,
                            void *data)
{
    struct lookup *l = malloc(sizeof *l);

    if (!l)
        return NULL;
    *l = (struct lookup){.refs = 2, .address = *address, .cb = cb, .data = data};
    if (uv_async_init(loop, &l->done, done_cb)) {
        free(l);
        return NULL;
    }
    uv_timer_init(loop, &l->repeat);
    l->done.data = l->repeat.data = l;
    pthread_mutex_init(&l->lock, NULL);
    if (!start_thread(l)) {
        lookup_cancel(l);
        return NULL;
    }
    uv_timer_start(&l->repeat, repeat_cb, REPEAT_MS, REPEAT_MS);
    return l;
}
