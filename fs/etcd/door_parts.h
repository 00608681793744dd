/* What the parts of the door share. All is for the loop's thread, unless it says so. */
#ifndef QFS_FS_ETCD_DOOR_PARTS_H
#define QFS_FS_ETCD_DOOR_PARTS_H

#include "fs/etcd/loop.h"
#include "fs/etcd/rpc.h"
#include "replica/replica.h"

struct door {
    struct replica *replica;
    struct store_reader *reader; /* the loop's; no transaction stays open across a callback */
    struct door_loop *loop;
    int timeout_ms;            /* the member's setting */
    bool read_only;            /* the mount's option `ro` */
    struct keyspace *keyspace; /* the state of the services that work on keys and leases */
};

/* Who a client is. */
struct door_client {
    uint32_t uid, gid;
    const uint32_t *groups; /* all of them, `gid` too */
    size_t n_groups;
    int32_t pid;     /* 0: not known */
    bool privileged; /* it is root, or the member's user */
};
/* It lives as long as the call, and other threads may read it. Not for RPC_ANONYMOUS. */
const struct door_client *door_client(const struct rpc_call *call);

/* The header of a response. Any thread. */
void door_header(struct door *door, int64_t revision, Etcdserverpb__ResponseHeader *out);

/* A job that takes too long for the loop. It stays at its address until `done`. */
struct door_job {
    void (*run)(struct door_job *job, struct store_reader *reader); /* on a worker's thread */
    void (*done)(struct door_job *job);                             /* afterwards, on the loop */
    struct door_mail mail;                                          /* the workers' own */
};
void door_work(struct door *door, struct door_job *job);

#endif
