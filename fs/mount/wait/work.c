#include "fs/mount/wait/work.h"

#include <pthread.h>
#include <stdlib.h>

enum { WORKERS = 4, LONG_MAX = 2 /* of them do long jobs, so that these do not keep the short ones waiting */ };

struct work {
    struct work *next;
    bool is_long;
    work_run_cb run;
    void *data;
    struct pending *pending;
};

struct workers {
    struct fs *fs;
    pthread_t threads[WORKERS];
    int n;                       /* threads that run */
    atomic_bool stop;
    atomic_bool hurry;           /* long jobs shall end */
    pthread_mutex_t lock;
    pthread_cond_t more;
    struct work *first, **last;  /* under lock: what is to be done */
    int n_long;                  /* under lock: long jobs at work */
};

/* Under lock: takes out the first job that may begin now. NULL: there is none. */
static struct work *take_first(struct workers *ws)
{
    struct work **p = &ws->first, *w;

    while (*p && (*p)->is_long && ws->n_long == LONG_MAX)
        p = &(*p)->next;
    w = *p;
    if (!w)
        return NULL;
    *p = w->next;
    if (ws->last == &w->next)
        ws->last = p;
    ws->n_long += w->is_long;
    return w;
}

static struct work *work_take(struct workers *ws)
{
    struct work *w = NULL;

    pthread_mutex_lock(&ws->lock);
    while (!atomic_load(&ws->stop) && !(w = take_first(ws)))
        pthread_cond_wait(&ws->more, &ws->lock);
    pthread_mutex_unlock(&ws->lock);
    return w;
}

static void work_done(struct workers *ws, struct work *w)
{
    pthread_mutex_lock(&ws->lock);
    ws->n_long -= w->is_long;
    pthread_cond_signal(&ws->more); /* the next long one may begin */
    pthread_mutex_unlock(&ws->lock);
    free(w);
}

static void *work_main(void *arg)
{
    struct workers *ws = arg;
    struct store_reader *reader = NULL;
    struct work *w;

    while ((w = work_take(ws))) {
        int err = reader ? 0 : replica_reader(ws->fs->replica, &reader);

        if (!err)
            err = w->run(ws->fs, reader, w->data);
        pending_finish(w->pending, err, 0, 0);
        work_done(ws, w);
    }
    store_reader_close(reader);
    return NULL;
}

static int workers_open(struct fs *fs)
{
    struct workers *ws = calloc(1, sizeof *ws);

    if (!ws)
        return QE_NOMEM;
    ws->fs = fs;
    ws->last = &ws->first;
    pthread_mutex_init(&ws->lock, NULL);
    pthread_cond_init(&ws->more, NULL);
    fs->workers = ws;
    while (ws->n < WORKERS && !pthread_create(&ws->threads[ws->n], NULL, work_main, ws))
        ws->n++;
    if (ws->n)
        return 0;
    work_close(fs);
    return QE_NOMEM;
}

static void start(struct fs *fs, bool is_long, work_run_cb run, fuse_req_t req, pending_settle_cb settle, void *data)
{
    int err = fs->workers ? 0 : workers_open(fs);
    struct work *w = err ? NULL : malloc(sizeof *w);
    struct pending *p = pending_wait(fs, &(struct pending_call){.req = req, .settle = settle, .data = data});
    struct workers *ws = fs->workers;

    if (!p) {
        free(w);
        return;
    }
    if (!w) {
        pending_finish(p, QE_NOMEM, 0, 0);
        return;
    }
    *w = (struct work){.is_long = is_long, .run = run, .data = data, .pending = p};
    pthread_mutex_lock(&ws->lock);
    *ws->last = w;
    ws->last = &w->next;
    pthread_cond_signal(&ws->more);
    pthread_mutex_unlock(&ws->lock);
}

void work_start(struct fs *fs, work_run_cb run, fuse_req_t req, pending_settle_cb settle, void *data)
{
    start(fs, false, run, req, settle, data);
}

void work_start_long(struct fs *fs, work_run_cb run, fuse_req_t req, pending_settle_cb settle, void *data)
{
    start(fs, true, run, req, settle, data);
}

bool work_stopping(struct fs *fs)
{
    return atomic_load(&fs->workers->stop) || atomic_load(&fs->workers->hurry);
}

void work_hurry(struct fs *fs)
{
    if (fs->workers)
        atomic_store(&fs->workers->hurry, true);
}

void work_close(struct fs *fs)
{
    struct workers *ws = fs->workers;

    if (!ws)
        return;
    pthread_mutex_lock(&ws->lock);
    atomic_store(&ws->stop, true);
    pthread_cond_broadcast(&ws->more);
    pthread_mutex_unlock(&ws->lock);
    for (int i = 0; i < ws->n; i++)
        pthread_join(ws->threads[i], NULL);
    while (ws->first) {
        struct work *w = ws->first;

        ws->first = w->next;
        pending_finish(w->pending, QE_SHUTDOWN, 0, 0);
        free(w);
    }
    pthread_cond_destroy(&ws->more);
    pthread_mutex_destroy(&ws->lock);
    free(ws);
    fs->workers = NULL;
}
