#include "fs/etcd/keys/keyspace.h"

const struct rpc_method *const keyspace_methods[] = {NULL};

int keyspace_open(struct door *door)
{
    (void)door;
    return 0;
}

void keyspace_turn_ends(struct door *door)
{
    (void)door;
}

void keyspace_changed(struct door *door)
{
    door_loop_wake(door->loop);
}

void keyspace_closing(struct door *door)
{
    (void)door;
}

bool keyspace_idle(struct door *door)
{
    (void)door;
    return true;
}

void keyspace_close(struct door *door)
{
    (void)door;
}
