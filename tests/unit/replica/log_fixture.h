/* Loads a log through `struct raft_io`, as the guard does at a start. */
#ifndef QFS_TESTS_LOG_FIXTURE_H
#define QFS_TESTS_LOG_FIXTURE_H

#include <raft.h>
#include <uv.h>

enum loader { LOADER_OURS, LOADER_LIBRAFT /* that of the releases up to 0.6.0 */ };

struct loaded_log {
    struct raft_io io;
    void *end_of_old_io; /* in libraft 0.15 that struct has one more function */
    enum loader loader;
    uv_loop_t loop;
    void *old_transport[64]; /* room for its struct raft_uv_transport */
    bool has_failed;         /* our writer has said so */

    raft_term term;
    raft_id vote;
    struct raft_snapshot *marker;
    raft_index first;
    struct raft_entry *entries;
    size_t n;
};

int log_load(struct loaded_log *log, const char *dir, enum loader loader); /* libraft's status */
void log_unload(struct loaded_log *log);                                   /* also after an error */

#endif
