/* bind: which addresses a value of `listen` stands for, and their sockets. */
#ifndef QFS_REPLICA_BIND_H
#define QFS_REPLICA_BIND_H

#include <stddef.h>

#include "store/base/buf.h"

enum bind_scope {
    BIND_LOOPBACK, /* the first address of a name, which must be a loopback address */
    BIND_FIRST,    /* the first address of a name */
    BIND_EACH,     /* all its addresses; all interfaces if this machine does not know them */
};

enum { BIND_MAX = 16 };

struct bind_sockets {
    int fds[BIND_MAX]; /* bound to one port, and not listening yet; the caller closes them */
    size_t n;
    unsigned port;
};

/* Waits for the resolver, and warns of addresses at which the name will not be reached. Fails with
 * a sentence: QE_INVAL, QE_PERM (not loopback), QE_BUSY (the port is taken), QE_IO. */
int bind_open(const char *listen, enum bind_scope scope, struct bind_sockets *out, struct buf *why);
/* Listens for at most `ms`, and says whether anybody has called. It accepts no connection. */
bool bind_await_call(const char *address, enum bind_scope scope, int ms);
/* The same sentence and code for an errno of listen(2). */
int bind_failure(const char *listen, int error, struct buf *why);

#endif
