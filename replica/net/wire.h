/* wire: one stream of bytes to another process, over TCP. The only file that knows what carries the bytes.
 *
 * Everything here belongs to the thread that runs the loop. */
#ifndef QFS_REPLICA_WIRE_H
#define QFS_REPLICA_WIRE_H

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "replica/net/tls.h"
#include "store/base/buf.h"

struct wire;

struct wire_hooks {
    void *data;
    void (*up)(void *data);                                     /* a connection that was asked for is made */
    void (*space)(void *data, uint8_t **at, size_t *len);       /* where to read to; valid until the next call */
    void (*got)(void *data, size_t n);                          /* so much was read into it */
    /* It could not be made, or is broken. Called once, no other hook after it; wire_close must
     * follow, now or later. */
    void (*down)(void *data, const char *why);
};

/* Looks the address up and connects to the first of its addresses that answers. With `side`
 * (which lives longer) all is sealed by TLS, and `up` comes after the handshake; without it and
 * without `insecure`, only to loopback, and only if wire_has_own_user. The outcome comes through the hooks, later. QE_INVAL,
 * QE_NOMEM. */
int wire_connect(uv_loop_t *loop, const char *address, bool insecure, const struct tls_side *side, const struct wire_hooks *hooks, struct wire **out);
/* What is left of a caller's time limit for an attempt; 0 or less: it has passed. The time begins when the resolver has
 * answered, which has timeouts of its own. Otherwise one silent name server would fail every attempt. */
int64_t wire_time_left_ms(const struct wire *c, int64_t limit_ms);
bool wire_is_resolving(const struct wire *c);

struct wire_write { /* the caller's, at a fixed address until `cb` */
    uv_write_t req;
    void (*cb)(struct wire_write *w, int err); /* exactly once: 0 handed to the network; QE_IO broken; QE_CANCELED by wire_close */
};
/* The bytes (not the array of buffers) must stay until the callback, which comes later than this
 * call returns. On an error (QE_NOMEM, QE_IO) there is none. */
int wire_write(struct wire *c, struct wire_write *w, const uv_buf_t bufs[], unsigned n);
size_t wire_queued(const struct wire *c); /* bytes given to wire_write and not taken by the network */
size_t wire_unsent(const struct wire *c); /* those, and the ones in the socket that are not acknowledged */

/* No hook runs any more. The callbacks of writes do, and then `closed` (may be NULL); the wire
 * is gone after it. */
void wire_close(struct wire *c, void (*closed)(void *data), void *data);

const struct tls *wire_tls(const struct wire *c); /* NULL: in the clear */
/* Whether the other end is on this machine, and belongs to root or to our user. If not, `text` says so. */
bool wire_has_own_user(const struct wire *c, char *text, size_t size);
void wire_prefer_ip4(struct wire *c);    /* right after wire_connect: a name is tried by IPv4 first */
void wire_redial(struct wire *c);        /* an address that has not answered yet gets another SYN. The next call looks for its answer */
/* Once it is up: what was sent and is not acknowledged for so long breaks the connection. */
void wire_set_timeout(const struct wire *c, unsigned ms);
/* The kernel takes no more while it has so many bytes that it could not send yet. Those in flight do not count. */
void wire_limit_unsent(const struct wire *c, unsigned bytes);
bool wire_is_stuck(const struct wire *c); /* bytes wait, and the other machine has stopped acknowledging them */
/* Breaks the connection: what has not left this machine never will. `down` follows later with `why`, which must last. */
void wire_reset(struct wire *c, const char *why);
bool wire_refused(const struct wire *c); /* it went down because the other machine is there and nobody listens */
bool wire_was_made(const struct wire *c); /* somebody listened there, whatever came of it */
void wire_peer_text(const struct wire *c, char *out, size_t size); /* the other end's address */
void wire_own_text(const struct wire *c, char *out, size_t size);  /* this end's; "?" for both: it is not connected */

/* Takes a connection that waits at `server`. It is to be sealed, begun or closed. QE_NOMEM: it still waits. */
int wire_accept(uv_stream_t *server, struct wire **out);
int wire_socket(const struct wire *c); /* borrowed, to look at what has come before wire_begin; -1: it has none */
/* Before wire_begin: the other side may speak TLS or not, and is answered alike. QE_NOMEM */
int wire_seal(struct wire *c, const struct tls_side *side, bool server);
void wire_begin(struct wire *c, const struct wire_hooks *hooks); /* begins to read */

#endif
