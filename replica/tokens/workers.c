/* The threads that hand requests to the member's owner. */
#include <pthread.h>
#include <utlist.h>

#include "replica/member.h"
#include "replica/tokens/server.h"

/* NULL: the member stops. */
static struct job *next_job(struct token_server *ts)
{
    struct pool *w = &ts->workers;
    struct job *job;

    pthread_mutex_lock(&ts->lock);
    while (!w->jobs && !w->stop)
        pthread_cond_wait(&w->has_work, &ts->lock);
    job = w->jobs;
    if (job)
        DL_DELETE(w->jobs, job);
    pthread_mutex_unlock(&ts->lock);
    return job;
}

static void *work(void *data)
{
    struct token_server *ts = data;
    struct store_reader *reader = NULL;

    for (struct job *job; (job = next_job(ts));) {
        const int err = reader ? 0 : store_reader_open(ts->r->store, &reader);

        job->request.reader = reader;
        if (!err && ts->r->opt.token_request)
            ts->r->opt.token_request(ts->r->opt.data, &job->request);
        job->done.request.cb(&job->done.request, err, 0, 0);
    }
    store_reader_close(reader);
    return NULL;
}

bool pool_have_room(struct token_server *ts)
{
    struct pool *w = &ts->workers;

    if (w->n_busy == w->n_threads && w->n_threads < TOKEN_SERVER_WORKERS &&
        !pthread_create(&w->threads[w->n_threads], NULL, work, ts))
        pthread_setname_np(w->threads[w->n_threads++], "qfs-request");
    return w->n_busy < w->n_threads;
}

void pool_run(struct token_server *ts, struct job *job)
{
    pthread_mutex_lock(&ts->lock);
    DL_APPEND(ts->workers.jobs, job);
    pthread_cond_signal(&ts->workers.has_work);
    pthread_mutex_unlock(&ts->lock);
}

void pool_stop(struct token_server *ts)
{
    pthread_mutex_lock(&ts->lock);
    ts->workers.stop = true;
    pthread_cond_broadcast(&ts->workers.has_work);
    pthread_mutex_unlock(&ts->lock);
    for (size_t i = 0; i < ts->workers.n_threads; i++)
        pthread_join(ts->workers.threads[i], NULL);
}
