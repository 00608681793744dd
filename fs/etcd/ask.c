#include "fs/etcd/ask.h"

#include <stdlib.h>

struct ask {
    struct replica_request req;
    struct door_mail mail;
    struct door_loop *loop;
    struct rpc_call *call;
    const ProtobufCMessage *request;
    ask_answered answered;
    int err;
};

static void on_loop(struct door_mail *mail)
{
    struct ask *ask = DOOR_OWNER(mail, struct ask, mail);

    ask->answered(ask->call, ask->request, ask->err);
    free(ask);
}

/* Any thread. */
static void on_answer(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct ask *ask = DOOR_OWNER(req, struct ask, req);

    (void)rev, (void)ino;
    ask->err = err;
    door_loop_post(ask->loop, &ask->mail);
}

struct replica_request *ask_new(struct rpc_call *call, const ProtobufCMessage *request,
                                ask_answered answered)
{
    struct ask *ask = malloc(sizeof *ask);

    if (!ask) {
        answered(call, request, QE_NOMEM);
        return NULL;
    }
    *ask = (struct ask){.req.cb = on_answer,
                        .mail.run = on_loop,
                        .loop = rpc_door(call)->loop,
                        .call = call,
                        .request = request,
                        .answered = answered};
    return &ask->req;
}

bool ask_has_newest(struct door *door)
{
    return !replica_barrier_needed(door->replica) || replica_fresh(door->replica);
}

void ask_barrier(struct rpc_call *call, const ProtobufCMessage *request, ask_answered answered)
{
    struct door *door = rpc_door(call);
    struct replica_request *req;

    if (ask_has_newest(door))
        answered(call, request, 0);
    else if ((req = ask_new(call, request, answered)))
        replica_barrier(door->replica, req);
}
