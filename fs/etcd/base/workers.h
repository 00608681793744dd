/* Threads that run the jobs which take too long for the loop. Each has a reader of its own. */
#ifndef QFS_FS_ETCD_BASE_WORKERS_H
#define QFS_FS_ETCD_BASE_WORKERS_H

#include "fs/etcd/base/server_internal.h"

enum { WORKERS_MAX = 2 };

/* `name` is for the threads. On an error `*out` still has to be stopped. */
int workers_start(struct api_server *server, const char *name, unsigned n,
                  struct workers_pool **out);
/* No job may be left. NULL is fine. */
void workers_stop(struct workers_pool *pool);
void workers_add(struct workers_pool *pool, struct api_job *job);
/* The jobs whose `done` has not run yet. */
size_t workers_busy(const struct workers_pool *pool);

#endif
