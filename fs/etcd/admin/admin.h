/* The calls about the member and its cluster. */
#ifndef QFS_FS_ETCD_ADMIN_H
#define QFS_FS_ETCD_ADMIN_H

#include "fs/etcd/base/server_internal.h"

/* The release of etcd that clients shall take us for. They choose their calls by it. */
#define ADMIN_ETCD_VERSION "3.6.0"

extern const struct rpc_method admin_methods[], admin_member_methods[], admin_snapshot_methods[];
extern const struct rpc_method admin_probes[], admin_metrics[];

/* Tells the other members at which URLs clients reach this one. QE_INVAL with a sentence. */
int admin_advertise(struct api_server *server, struct buf *why);

/* Whether puts fail for the quota, or for the leader's disk. */
bool admin_lacks_space(struct api_server *server);

#endif
