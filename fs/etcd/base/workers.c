#include "fs/etcd/base/workers.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

struct worker {
    struct workers_pool *pool;
    struct store_reader *reader;
    pthread_t thread;
};

struct workers_pool {
    struct api_loop *loop;
    struct worker workers[WORKERS_MAX];
    unsigned n;
    size_t busy; /* the loop's */

    pthread_mutex_t lock; /* for the rest */
    pthread_cond_t wake;
    struct api_mail *first, **last; /* the jobs that wait, linked by their mail */
    bool stopping;
};

static void job_done(struct api_mail *mail)
{
    struct api_job *job = API_OWNER(mail, struct api_job, mail);

    job->pool->busy--;
    job->done(job);
}

/* NULL: the pool stops. */
static struct api_job *next_job(struct workers_pool *pool)
{
    struct api_mail *mail;

    pthread_mutex_lock(&pool->lock);
    while (!pool->first && !pool->stopping)
        pthread_cond_wait(&pool->wake, &pool->lock);
    mail = pool->first;
    if (mail)
        pool->first = mail->next;
    if (!pool->first)
        pool->last = &pool->first;
    pthread_mutex_unlock(&pool->lock);
    return mail ? API_OWNER(mail, struct api_job, mail) : NULL;
}

static void *worker_main(void *data)
{
    struct worker *worker = data;
    struct api_job *job;

    while ((job = next_job(worker->pool))) {
        job->run(job, worker->reader);
        api_loop_post(worker->pool->loop, &job->mail);
    }
    return NULL;
}

void workers_add(struct workers_pool *pool, struct api_job *job)
{
    job->pool = pool;
    job->mail = (struct api_mail){.run = job_done};
    pool->busy++;
    pthread_mutex_lock(&pool->lock);
    *pool->last = &job->mail;
    pool->last = &job->mail.next;
    pthread_mutex_unlock(&pool->lock);
    pthread_cond_signal(&pool->wake);
}

void api_work(struct api_server *server, struct api_job *job)
{
    workers_add(server->readers, job);
}

size_t workers_busy(const struct workers_pool *pool)
{
    return pool->busy;
}

int workers_start(struct api_server *server, const char *name, unsigned n,
                  struct workers_pool **out)
{
    struct workers_pool *pool = *out = calloc(1, sizeof *pool);

    assert(n <= WORKERS_MAX);
    if (!pool)
        return QE_NOMEM;
    pool->loop = server->loop;
    pool->last = &pool->first;
    pthread_mutex_init(&pool->lock, NULL);
    pthread_cond_init(&pool->wake, NULL);
    for (; pool->n < n; pool->n++) {
        struct worker *worker = &pool->workers[pool->n];
        int err = replica_reader(server->replica, &worker->reader);

        if (err)
            return err;
        worker->pool = pool;
        if (pthread_create(&worker->thread, NULL, worker_main, worker)) {
            store_reader_close(worker->reader);
            return QE_NOMEM;
        }
        pthread_setname_np(worker->thread, name);
    }
    return 0;
}

void workers_stop(struct workers_pool *pool)
{
    if (!pool)
        return;
    assert(!pool->busy);
    pthread_mutex_lock(&pool->lock);
    pool->stopping = true;
    pthread_mutex_unlock(&pool->lock);
    pthread_cond_broadcast(&pool->wake);
    for (unsigned i = 0; i < pool->n; i++) {
        pthread_join(pool->workers[i].thread, NULL);
        store_reader_close(pool->workers[i].reader);
    }
    pthread_cond_destroy(&pool->wake);
    pthread_mutex_destroy(&pool->lock);
    free(pool);
}
