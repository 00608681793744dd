/* Status, Alarm, Defragment and Hash. */
#include <string.h>

#include "fs/etcd/admin/admin.h"

enum { QUOTA_SLACK_MAX = 64 << 10 };

/* A put that does not fit is refused, so the quota is seldom reached to the byte. */
bool admin_lacks_space(struct api_server *server)
{
    struct store_glance glance;
    int64_t slack;

    replica_glance(server->replica, &glance);
    slack = glance.quota / 100 < QUOTA_SLACK_MAX ? glance.quota / 100 : QUOTA_SLACK_MAX;
    if (api_loop_now(server->loop) < server->no_space.until_ns &&
        glance.quota - glance.live_bytes <= server->no_space.room)
        return true;
    return glance.live_bytes + slack >= glance.quota ||
           replica_writable(server->replica) == QE_DISKFULL;
}

static void status(struct rpc_call *call, const ProtobufCMessage *request)
{
    Etcdserverpb__StatusResponse response = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    struct api_server *server = rpc_server(call);
    Etcdserverpb__ResponseHeader header;
    struct replica_status member;
    struct store_glance glance;
    char *errors[2];

    (void)request;
    replica_status(server->replica, &member);
    replica_glance(server->replica, &glance);
    api_header(server, glance.rev, &header);
    response.header = &header;
    response.version = response.storageversion = ADMIN_ETCD_VERSION;
    response.dbsize = response.dbsizeinuse = glance.live_bytes; /* what the quota counts */
    response.dbsizequota = glance.quota;
    response.leader = member.leader;
    response.raftindex = member.commit;
    response.raftterm = member.term;
    response.raftappliedindex = member.applied;
    response.islearner = !strcmp(member.role, "standby");
    response.errors = errors;
    if (!member.leader)
        errors[response.n_errors++] = "etcdserver: no leader";
    if (*member.alarm)
        errors[response.n_errors++] = member.alarm;
    else if (admin_lacks_space(server))
        errors[response.n_errors++] = "the quota or the leader's disk is full";
    rpc_reply(call, &response.base);
}

/* An alarm lasts as long as its cause. Disarming only forgets that a put was refused.
 * True: that has ended the alarm. */
static bool disarm(struct api_server *server)
{
    const bool was_raised = admin_lacks_space(server);

    server->no_space.until_ns = 0;
    return was_raised && !admin_lacks_space(server);
}

/* The answer has the alarms that are raised, or those that the call has ended. */
static void alarms(struct rpc_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AlarmRequest *request = (const Etcdserverpb__AlarmRequest *)message;
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    const bool get = request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    Etcdserverpb__AlarmMember raised[2], *list[2] = {&raised[0], &raised[1]};
    struct api_server *server = rpc_server(call);
    Etcdserverpb__ResponseHeader header;
    struct replica_status member;
    bool no_space = false;

    if (!get && request->action != ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE) {
        rpc_finish(call, RPC_UNIMPLEMENTED,
                   "quorumfs: an alarm cannot be raised by hand: it lasts as long as its cause");
        return;
    }
    replica_status(server->replica, &member);
    if (get)
        no_space = admin_lacks_space(server);
    else if (request->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE && api_client(call)->privileged)
        no_space = disarm(server);
    for (Etcdserverpb__AlarmType type = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
         type <= ETCDSERVERPB__ALARM_TYPE__CORRUPT; type++) {
        if ((request->alarm && request->alarm != type) ||
            !(type == ETCDSERVERPB__ALARM_TYPE__NOSPACE ? no_space : get && member.damaged))
            continue;
        etcdserverpb__alarm_member__init(&raised[response.n_alarms]);
        raised[response.n_alarms].memberid = server->member;
        raised[response.n_alarms++].alarm = type;
    }
    api_header_now(server, &header);
    response.header = &header;
    response.alarms = list;
    rpc_reply(call, &response.base);
}

/* The store uses free pages again by itself. */
static void defragment(struct rpc_call *call, const ProtobufCMessage *request)
{
    Etcdserverpb__DefragmentResponse response = ETCDSERVERPB__DEFRAGMENT_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;

    (void)request;
    api_header_now(rpc_server(call), &header);
    response.header = &header;
    rpc_reply(call, &response.base);
}

static void hash(struct rpc_call *call, const ProtobufCMessage *request)
{
    Etcdserverpb__HashResponse response = ETCDSERVERPB__HASH_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    uint64_t of_tree = 0;
    int64_t rev = 0;
    const int err = store_shown_hash(rpc_server(call)->reader, &rev, &of_tree);

    (void)request;
    api_header(rpc_server(call), rev, &header);
    response.header = &header;
    response.hash = (uint32_t)(of_tree ^ of_tree >> 32);
    if (err)
        rpc_fail(call, err);
    else
        rpc_reply(call, &response.base);
}

const struct rpc_method admin_methods[] = {
    {.path = "/etcdserverpb.Maintenance/Status",
     .json_paths = {"maintenance/status"},
     .request = &etcdserverpb__status_request__descriptor,
     .response = &etcdserverpb__status_response__descriptor,
     .flags = RPC_ANONYMOUS | RPC_UNCOUNTED,
     .message = status},
    {.path = "/etcdserverpb.Maintenance/Alarm",
     .json_paths = {"maintenance/alarm"},
     .request = &etcdserverpb__alarm_request__descriptor,
     .response = &etcdserverpb__alarm_response__descriptor,
     .message = alarms},
    {.path = "/etcdserverpb.Maintenance/Defragment",
     .json_paths = {"maintenance/defragment"},
     .request = &etcdserverpb__defragment_request__descriptor,
     .response = &etcdserverpb__defragment_response__descriptor,
     .message = defragment},
    {.path = "/etcdserverpb.Maintenance/Hash",
     .json_paths = {"maintenance/hash"},
     .request = &etcdserverpb__hash_request__descriptor,
     .response = &etcdserverpb__hash_response__descriptor,
     .message = hash},
    {0},
};
