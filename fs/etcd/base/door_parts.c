#include "fs/etcd/base/door_parts.h"

#include <stdarg.h>
#include <stdio.h>

#include "fs/etcd/base/errors.h"
#include "store/base/log.h"
#include "store/base/units.h"

enum { COMPLAINTS_BURST = 20, NO_SPACE_ALARM_S = 60 };

void door_header(struct door *door, int64_t revision, Etcdserverpb__ResponseHeader *out)
{
    *out = (Etcdserverpb__ResponseHeader)ETCDSERVERPB__RESPONSE_HEADER__INIT;
    out->cluster_id = door->cluster;
    out->member_id = door->member;
    out->revision = revision;
    out->raft_term =
        replica_applied_term(door->replica); /* Patroni tells a member that lags by it */
}

bool door_is_leaderless(struct door *door)
{
    const int err = replica_writable(door->replica);
    struct replica_status status;

    if (err != QE_ROFS)
        return err == QE_TIMEDOUT;
    replica_status(door->replica, &status); /* a read-only reader always gives that error */
    return !status.leader;
}

bool door_has_newest(struct door *door)
{
    return !replica_barrier_needed(door->replica) || replica_fresh(door->replica);
}

int door_may_write(struct door *door)
{
    const int err = replica_writable(door->replica);

    if (door->read_only)
        return KEYS_READ_ONLY;
    return err == QE_TIMEDOUT ? KEYS_NO_LEADER : err == QE_ROFS ? err : 0;
}

void door_note_no_space(struct door *door)
{
    struct store_glance glance;

    replica_glance(door->replica, &glance);
    door->no_space.until_ns = door_loop_now(door->loop) + NO_SPACE_ALARM_S * SECOND;
    door->no_space.room = glance.quota - glance.live_bytes;
}

void door_complain(struct door *door, const char *format, ...)
{
    const int64_t now = door_loop_now(door->loop);
    char line[512];
    va_list ap;

    if (door->quiet_until_ns > now + COMPLAINTS_BURST * SECOND)
        return;
    door->quiet_until_ns = (door->quiet_until_ns > now ? door->quiet_until_ns : now) + SECOND;
    va_start(ap, format);
    vsnprintf(line, sizeof line, format, ap);
    va_end(ap);
    log_warn("etcd", "%s", line);
}

void door_stats(struct door *door, struct door_stats *out)
{
    *out = (struct door_stats){0};
    if (!door)
        return;
    pthread_mutex_lock(&door->stats_lock);
    *out = door->stats;
    pthread_mutex_unlock(&door->stats_lock);
}
