/* The threads that hand requests to the member's owner. */
#include <pthread.h>
#include <utlist.h>

#include "replica/member.h"
#include "replica/parts/server.h"

/* NULL: the member stops. */
static struct job *next_job(struct parts *p)
{
    struct pool *w = &p->workers;
    struct job *job;

    pthread_mutex_lock(&p->lock);
    while (!w->jobs && !w->stop)
        pthread_cond_wait(&w->has_work, &p->lock);
    job = w->jobs;
    if (job)
        DL_DELETE(w->jobs, job);
    pthread_mutex_unlock(&p->lock);
    return job;
}

static void *work(void *data)
{
    struct parts *p = data;
    struct store_reader *reader = NULL;

    for (struct job *job; (job = next_job(p));) {
        const int err = reader ? 0 : store_reader_open(p->r->store, &reader);

        job->request.reader = reader;
        if (!err && p->r->opt.token_request)
            p->r->opt.token_request(p->r->opt.data, &job->request);
        job->done.request.cb(&job->done.request, err, 0, 0);
    }
    store_reader_close(reader);
    return NULL;
}

bool pool_have_room(struct parts *p)
{
    struct pool *w = &p->workers;

    if (w->n_busy == w->n_threads && w->n_threads < PARTS_WORKERS &&
        !pthread_create(&w->threads[w->n_threads], NULL, work, p))
        pthread_setname_np(w->threads[w->n_threads++], "qfs-request");
    return w->n_busy < w->n_threads;
}

void pool_run(struct parts *p, struct job *job)
{
    pthread_mutex_lock(&p->lock);
    DL_APPEND(p->workers.jobs, job);
    pthread_cond_signal(&p->workers.has_work);
    pthread_mutex_unlock(&p->lock);
}

void pool_stop(struct parts *p)
{
    pthread_mutex_lock(&p->lock);
    p->workers.stop = true;
    pthread_cond_broadcast(&p->workers.has_work);
    pthread_mutex_unlock(&p->lock);
    for (size_t i = 0; i < p->workers.n_threads; i++)
        pthread_join(p->workers.threads[i], NULL);
}
