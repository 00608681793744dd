/* What the parts of the server share. All is for the loop's thread, unless it says so. */
#ifndef QFS_FS_ETCD_BASE_SERVER_INTERNAL_H
#define QFS_FS_ETCD_BASE_SERVER_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "fs/etcd/server.h"
#include "fs/etcd/base/loop.h"
#include "fs/etcd/base/rpc.h"
#include "fs/common/settings/opts.h"
#include "replica/replica.h"

struct api_server {
    struct replica *replica;
    struct store_reader *reader; /* the loop's; no transaction stays open across a callback */
    struct api_loop *loop;
    int timeout_ms;            /* the member's setting */
    bool read_only;            /* the mount's option `ro` */
    struct keyspace *keyspace; /* the state of the services that work on keys and leases; NULL: only
                                  metrics and probes are served */

    const struct fs_options *opt;
    void (*add_series)(void *data, struct buf *out); /* may be NULL */
    void *series_data;
    uint64_t cluster;             /* the first 8 bytes of the cluster's id */
    uint32_t member;              /* this member's id */
    bool is_shut;                 /* a reader's, until its first barrier: only pages are served */
    char urls[REPLICA_URLS_SIZE]; /* for MemberList, with blanks between them */
    struct api_wire *wire;        /* listeners, connections and calls */
    struct who *who;              /* users */
    bool rights_changed;          /* since the last turn: watchers have to be checked again */
    /* Each kind of slow work has threads of its own, so that it delays no other kind. */
    struct workers_pool *readers, *passwords, *snapshots, *lease_checks;
    bool is_busy;            /* short reads have used up this turn, or wait for a later one */
    size_t n_snapshots;      /* that are being made or sent */
    atomic_bool closing;     /* any thread: long jobs give up */
    int64_t n_failed_writes; /* that found no leader, or timed out */
    int64_t quiet_until_ns;  /* api_complain */
    struct {                 /* the last write that the quota has refused */
        int64_t until_ns;    /* it is an alarm so long, */
        int64_t room;        /* unless the quota has more bytes left than these */
    } no_space;
    bool turns_keys_on;     /* it still tries to turn the keys on */
    size_t n_waiting_tasks; /* that wait for the member, or for a read */
    /* who/ calls this when a user has changed. The transport then checks its calls again. */
    void (*review_calls)(struct api_wire *wire);

    pthread_mutex_t stats_lock;
    struct api_stats stats; /* any thread, with that lock */
};

/* Who a client is. */
struct api_client {
    uint32_t uid, gid;
    const uint32_t *groups; /* all of them, `gid` too */
    size_t n_groups;
    int32_t pid;      /* 0: not known */
    const char *name; /* in .etcd-users; NULL: it is known by its socket, or by etcd-user */
    /* Its roles say what it may do, and the gate has checked them. To the store it is root. */
    bool by_roles;
    bool privileged; /* it is root or the member's user, or has the role root; the loop's */
};
/* It lives as long as the call, and other threads may read it. Not for RPC_ANONYMOUS. */
const struct api_client *api_client(const struct rpc_call *call);
/* Whether the client's roles let it read a range. True for a client without roles. */
struct store_range;
bool api_may_read(const struct rpc_call *call, const struct store_range *range);
int64_t api_floor(const struct rpc_call *call); /* as permit_floor */

/* Whether no leader has been heard of for a while. */
bool api_is_leaderless(struct api_server *server);
/* Whether the store is known to have all that was committed before. Never on a reader. */
bool api_has_newest(struct api_server *server);
/* 0, or why a command is known to fail now. */
int api_may_write(struct api_server *server);

/* The quota has refused a write. */
void api_note_no_space(struct api_server *server);

/* The header of a response. Any thread. */
void api_header(struct api_server *server, int64_t revision, Etcdserverpb__ResponseHeader *out);
/* The same at the newest revision. */
void api_header_now(struct api_server *server, Etcdserverpb__ResponseHeader *out);

/* A job that takes too long for the loop. It stays at its address until `done`. */
struct api_job {
    void (*run)(struct api_job *job, struct store_reader *reader); /* on a worker's thread */
    void (*done)(struct api_job *job);                             /* afterwards, on the loop */
    struct api_mail mail;                                          /* the workers' own */
    struct workers_pool *pool;                                     /* likewise */
};
void api_work(struct api_server *server, struct api_job *job);

/* Logs a warning about a client. Clients cannot flood the log: beyond a burst, one line a second is
 * written. */
void api_complain(struct api_server *server, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
