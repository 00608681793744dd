/* Whether the roles of a client allow a request. As in etcd, the ranges in the request decide, not
 * the keys that exist. The services then work for such a client as they do for root.
 *
 * A lease is the exception: who may write all of its keys may attach, renew and revoke it. So a
 * request may need a look at leases as well. */
#ifndef QFS_FS_ETCD_WHO_PERMIT_H
#define QFS_FS_ETCD_WHO_PERMIT_H

#include "fs/etcd/who/who.h"
#include "store/keys.h"

struct permit {
    struct rights *rights; /* counted */
    int64_t *leases;       /* whose keys have to be looked at */
    size_t n_leases, cap;
    bool all_leases;
    unsigned want;     /* what the client has to be allowed to do with these keys */
    bool needs_newest; /* the look needs a barrier first */
    bool as_text;      /* etcd gives the errors of this call the code UNKNOWN */
};

/* 0: the request is allowed, if its leases are. QE_ACCES, QE_COMPACTED, QE_NOMEM. permit_fini is
 * due. */
int permit_request(struct api_server *server, struct identity *client,
                   const ProtobufCMessage *request, struct permit *out);
bool permit_has_leases(const struct permit *permit);
/* 0, QE_ACCES, or QE_2BIG: it takes more rows. Any thread. */
int permit_leases(const struct permit *permit, struct store_reader *reader, int64_t rows);
/* A long look at the leases has passed. For a while, puts and renewals need no other. */
void permit_remember(struct api_server *server, struct identity *client,
                     const struct permit *permit);
void permit_fini(struct permit *permit);

/* Whether its roles let the client read a range. True for a client without roles. */
bool permit_read(struct api_server *server, struct identity *client,
                 const struct store_range *range);
/* The oldest revision that the client may read; 0: any. A local client was bound by modes before it
 * got its roles, so it has no history from before the last change of users or roles. */
int64_t permit_floor(const struct api_server *server, const struct identity *client);

#endif
