/* authority: the certificates of tls-ca, tls-cert and tls-key, as this member uses them. The files are read again every ten seconds, by a worker:
 * they may lie where reading takes long. What does not fit leaves the old ones in use. All belongs to the raft loop. */
#ifndef QFS_REPLICA_AUTHORITY_H
#define QFS_REPLICA_AUTHORITY_H

#include <stdatomic.h>
#include <uv.h>

#include "replica/net/pki.h"
#include "replica/net/tls.h"

struct replica;

struct authority {
    struct replica_tls files;   /* owned paths */
    struct pki *pki;          /* owned; in use. NULL: there are no such settings */
    uv_work_t work;           /* reads anew, while `reading`, into these: */
    bool reading;
    struct pki *read;         /* owned */
    struct buf why;
    int64_t read_ns;          /* when that last began */
    int64_t judged_ns;        /* when the connections were last looked at */
    unsigned doubts;          /* looks in a row at which the files did not fit, */
    char doubt[160];          /* and why */
    char said[256];           /* what health says; under replica.lock */
    _Atomic int64_t end_s;    /* the first end in the own chain; 0: there is none. Any thread */
};

int authority_open(struct replica *r, struct buf *why); /* at the start. QE_INVAL with a sentence */
void authority_tick(struct replica *r, int64_t now_ns);
void authority_fini(struct replica *r);
/* Whether the other side has the certificates that we ask for. `address` (HOST:PORT or "") is where it is reached. */
bool authority_accepts(const struct pki *p, const struct tls *t, const char *address, char *text, size_t size);

#endif
