/* HTTP proxies: what HTTPS_PROXY and NO_PROXY say, and the request CONNECT (RFC 9110, 9.3.6).
 * Nothing here touches the network. No text for users has the proxy's user or password. */
#ifndef QFS_REPLICA_CALLER_PROXY_H
#define QFS_REPLICA_CALLER_PROXY_H

#include "replica/net/address.h"
#include "store/base/buf.h"

/* Whether a connection to `target` is meant to use a proxy. `no_proxy` lists the exceptions, with
 * commas or spaces between them: `*`, domains, addresses and networks like 10.0.0.0/8. A domain or
 * an address may have a port. Loopback is always an exception. */
bool proxy_applies(const char *no_proxy, const struct address *target);

/* Reads [http://][USER[:PASSWORD]@]HOST[:PORT][/]. Returns NULL, or what is wrong with it. */
const char *proxy_parse(const char *url, struct address *out);

/* Appends the request for a tunnel to HOST:PORT. It has the password. 0 or QE_NOMEM. */
int proxy_put_request(const char *url, const char *target, struct buf *out);

/* Judges what the proxy has answered so far. 0: the tunnel is open. QE_AGAIN: more has to come.
 * QE_IO with a sentence. */
int proxy_take_answer(const char *answer, struct buf *why);

#endif
