/* Looks up a host name in a thread of its own.
 *
 * libuv's uv_getaddrinfo runs only two lookups at a time, and its loop cannot end while one of them
 * runs. With a silent name server, both would make a restart outlast the member's session.
 *
 * While there is no answer, further threads ask too, and the first result counts. Otherwise a query
 * that is lost in a short cut would keep a member away for long enough to lose its locks.
 *
 * A lookup that is canceled goes on, and the next one of that address takes its answer. So a caller
 * may turn to other names at once, and still reaches one whose resolver is slow. */
#ifndef QFS_REPLICA_NET_LOOKUP_H
#define QFS_REPLICA_NET_LOOKUP_H

#include <netdb.h>
#include <uv.h>

#include "replica/net/address.h"

struct lookup;

/* `error` is NULL if the name was found. `list` is borrowed. The lookup is freed afterwards. */
typedef void (*lookup_cb)(void *data, const char *error, const struct addrinfo *list);

/* `cb` is called once, later, on the loop. NULL: out of memory or of threads. */
struct lookup *lookup_start(uv_loop_t *loop, const struct address *address, lookup_cb cb,
                            void *data);
/* Before its `cb`, which is then not called. It does not wait for the resolver. */
void lookup_cancel(struct lookup *l);

#endif
