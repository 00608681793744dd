#include "tests/unit/replica/log_fixture.h"

#include <dlfcn.h>

#include "replica/dir/log_io.h"
#include "store/base/err.h"

static void failed_cb(struct raft_io *io, const char *what, int status)
{
    invariant(*what && status && *io->errmsg);
    ((struct loaded_log *)io)->has_failed = true;
}

/* The program is built with libraft 0.22, so the functions of 0.15 are looked up. */
static void *old_function(const char *name)
{
    void *libraft2_is_installed = dlopen("libraft.so.2", RTLD_NOW);

    invariant(libraft2_is_installed);
    return dlsym(libraft2_is_installed, name);
}

static void open_old_loader(struct loaded_log *log, const char *dir)
{
    int (*tcp_init)(void *, uv_loop_t *) = old_function("raft_uv_tcp_init");
    int (*init)(struct raft_io *, uv_loop_t *, const char *, void *) = old_function("raft_uv_init");
    void (*set_auto_recovery)(struct raft_io *, bool) = old_function("raft_uv_set_auto_recovery");

    invariant(!tcp_init(log->old_transport, &log->loop)); /* it never listens */
    invariant(!init(&log->io, &log->loop, dir, log->old_transport));
    set_auto_recovery(&log->io, false);
}

static void close_old_loader(struct loaded_log *log)
{
    void (*close_io)(struct raft_io *) = old_function("raft_uv_close");
    void (*close_tcp)(void *) = old_function("raft_uv_tcp_close");

    close_io(&log->io);
    close_tcp(log->old_transport);
}

int log_load(struct loaded_log *log, const char *dir, enum loader loader)
{
    int rv;

    *log = (struct loaded_log){.loader = loader};
    invariant(!uv_loop_init(&log->loop));
    if (loader == LOADER_OURS)
        invariant(!log_io_init(&log->io, &log->loop, dir, failed_cb));
    else
        open_old_loader(log, dir);
    invariant(!log->io.init(&log->io, 1, "1"));
    rv = log->io.load(&log->io, &log->term, &log->vote, &log->marker, &log->first, &log->entries,
                      &log->n);
    for (size_t i = 0; !rv && i < log->n; i++) /* 0.15 sets only these bits */
        log->entries[i].type = (unsigned short)log->entries[i].type;
    return rv;
}

static void closed_cb(struct raft_io *io)
{
    (void)io;
}

static void free_entries(struct loaded_log *log)
{
    for (size_t i = 0; i < log->n; i++) {
        const struct raft_entry *e = &log->entries[i];

        /* The guard frees each payload by itself. */
        invariant(log->loader == LOADER_LIBRAFT || !e->batch);
        if (!e->batch)
            raft_free(e->buf.base);
        else if (i + 1 == log->n || e[1].batch != e->batch)
            raft_free(e->batch);
    }
    raft_free(log->entries);
}

void log_unload(struct loaded_log *log)
{
    log->io.close(&log->io, closed_cb);
    uv_run(&log->loop, UV_RUN_DEFAULT);
    if (log->loader == LOADER_OURS)
        log_io_fini(&log->io);
    else
        close_old_loader(log);
    invariant(!uv_loop_close(&log->loop));
    free_entries(log);
    if (!log->marker)
        return;
    raft_configuration_close(&log->marker->configuration);
    raft_free(log->marker->bufs[0].base);
    raft_free(log->marker->bufs);
    raft_free(log->marker);
}
