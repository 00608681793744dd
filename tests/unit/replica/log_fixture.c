#include "tests/unit/replica/log_fixture.h"

#include "replica/dir/log_io.h"
#include "store/base/err.h"

static void failed_cb(struct raft_io *io, const char *what, int status)
{
    invariant(*what && status && *io->errmsg);
    ((struct loaded_log *)io)->has_failed = true;
}

int log_load(struct loaded_log *log, const char *dir, enum loader loader)
{
    *log = (struct loaded_log){.loader = loader};
    invariant(!uv_loop_init(&log->loop));
    if (loader == LOADER_OURS) {
        invariant(!log_io_init(&log->io, &log->loop, dir, failed_cb));
    } else {
        invariant(!raft_uv_tcp_init(&log->transport, &log->loop)); /* it never listens */
        invariant(!raft_uv_init(&log->io, &log->loop, dir, &log->transport));
        raft_uv_set_auto_recovery(&log->io, false);
    }
    invariant(!log->io.init(&log->io, 1, "1"));
    return log->io.load(&log->io, &log->term, &log->vote, &log->marker, &log->first, &log->entries,
                        &log->n);
}

static void closed_cb(struct raft_io *io)
{
    (void)io;
}

static void free_entries(struct loaded_log *log)
{
    for (size_t i = 0; i < log->n; i++) {
        const struct raft_entry *e = &log->entries[i];

        /* libraft would free a shared buffer while messages still use it. */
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
    if (log->loader == LOADER_OURS) {
        log_io_fini(&log->io);
    } else {
        raft_uv_close(&log->io);
        raft_uv_tcp_close(&log->transport);
    }
    invariant(!uv_loop_close(&log->loop));
    free_entries(log);
    if (!log->marker)
        return;
    raft_configuration_close(&log->marker->configuration);
    raft_free(log->marker->bufs[0].base);
    raft_free(log->marker->bufs);
    raft_free(log->marker);
}
