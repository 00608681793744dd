#include "fs/etcd/base/server_internal.h"

#include <stdarg.h>
#include <stdio.h>

#include "fs/etcd/base/errors.h"
#include "store/base/log.h"
#include "store/base/units.h"

enum { COMPLAINTS_BURST = 20, NO_SPACE_ALARM_S = 60 };

void api_header(struct api_server *server, int64_t revision, Etcdserverpb__ResponseHeader *out)
{
    *out = (Etcdserverpb__ResponseHeader)ETCDSERVERPB__RESPONSE_HEADER__INIT;
    out->cluster_id = server->cluster;
    out->member_id = server->member;
    out->revision = revision;
    out->raft_term =
        replica_applied_term(server->replica); /* Patroni tells a member that lags by it */
}

void api_header_now(struct api_server *server, Etcdserverpb__ResponseHeader *out)
{
    struct store_glance glance;

    replica_glance(server->replica, &glance);
    api_header(server, glance.rev, out);
}

bool api_is_leaderless(struct api_server *server)
{
    const int err = replica_writable(server->replica);
    struct replica_status status;

    if (err != QE_ROFS)
        return err == QE_TIMEDOUT;
    replica_status(server->replica, &status); /* a read-only reader always gives that error */
    return !status.leader;
}

bool api_has_newest(struct api_server *server)
{
    return !replica_barrier_needed(server->replica) || replica_fresh(server->replica);
}

int api_may_write(struct api_server *server)
{
    const int err = replica_writable(server->replica);

    if (server->read_only)
        return KEYS_READ_ONLY;
    return err == QE_TIMEDOUT ? KEYS_NO_LEADER : err == QE_ROFS ? err : 0;
}

void api_note_no_space(struct api_server *server)
{
    struct store_glance glance;

    replica_glance(server->replica, &glance);
    server->no_space.until_ns = api_loop_now(server->loop) + NO_SPACE_ALARM_S * SECOND;
    server->no_space.room = glance.quota - glance.live_bytes;
}

void api_complain(struct api_server *server, const char *format, ...)
{
    const int64_t now = api_loop_now(server->loop);
    char line[512];
    va_list ap;

    if (server->quiet_until_ns > now + COMPLAINTS_BURST * SECOND)
        return;
    server->quiet_until_ns = (server->quiet_until_ns > now ? server->quiet_until_ns : now) + SECOND;
    va_start(ap, format);
    vsnprintf(line, sizeof line, format, ap);
    va_end(ap);
    log_warn("etcd", "%s", line);
}

void api_stats(struct api_server *server, struct api_stats *out)
{
    *out = (struct api_stats){0};
    if (!server)
        return;
    pthread_mutex_lock(&server->stats_lock);
    *out = server->stats;
    pthread_mutex_unlock(&server->stats_lock);
}
