#include "replica/net/lookup.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

struct lookup {
    atomic_int refs; /* of the handle and of the thread */
    struct address address;
    lookup_cb cb;
    void *data;
    uv_async_t done;

    pthread_mutex_t lock;
    bool is_closed; /* the thread must not use `done`, whose loop may be gone */
    int status;     /* of getaddrinfo */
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
    l->status = status;
    l->list = status ? NULL : list;
    if (!l->is_closed)
        uv_async_send(&l->done);
    pthread_mutex_unlock(&l->lock);
    unref(l);
    return NULL;
}

static void closed_cb(uv_handle_t *handle)
{
    unref(handle->data);
}

void lookup_cancel(struct lookup *l)
{
    pthread_mutex_lock(&l->lock);
    l->is_closed = true;
    pthread_mutex_unlock(&l->lock);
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
    pthread_t thread;

    if (!l)
        return NULL;
    *l = (struct lookup){.refs = 2, .address = *address, .cb = cb, .data = data};
    if (uv_async_init(loop, &l->done, done_cb)) {
        free(l);
        return NULL;
    }
    l->done.data = l;
    pthread_mutex_init(&l->lock, NULL);
    if (pthread_create(&thread, NULL, resolve, l)) {
        l->refs = 1;
        lookup_cancel(l);
        return NULL;
    }
    pthread_detach(thread);
    return l;
}
