#include "replica/join/authority.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/member.h"
#include "replica/net/address.h"
#include "replica/net/peer.h"
#include "store/base/err.h"
#include "store/base/log.h"

/* Ends the connections whose other side would not be let in now. */
static void judge_again(struct replica *r)
{
    if (r->network.peers && closing_is_closed(r))
        peer_judge_again(r->network.peers);
}

static const int64_t READ_EVERY_NS = INT64_C(10) * 1000000000;
static const int64_t JUDGE_EVERY_NS = INT64_C(60) * 1000000000; /* a connection ends that much after its certificate */

static const char *copy_path(const char *path)
{
    return path && *path ? strdup(path) : NULL;
}

static void say(struct replica *r);

int authority_open(struct replica *r, struct buf *why)
{
    struct authority *a = &r->authority;
    int err;

    a->files = (struct replica_tls){copy_path(r->opt.tls.ca), copy_path(r->opt.tls.cert), copy_path(r->opt.tls.key)};
    err = pki_read(&a->files, &a->pki, why);
    r->opt.tls = (struct replica_tls){.ca = NULL}; /* the caller's */
    if (a->pki)
        say(r);
    return err;
}

void authority_fini(struct replica *r)
{
    struct authority *a = &r->authority;

    pki_free(a->pki);
    pki_free(a->read);
    buf_fini(&a->why);
    free((char *)(uintptr_t)a->files.ca);
    free((char *)(uintptr_t)a->files.cert);
    free((char *)(uintptr_t)a->files.key);
}

int replica_tls_ok(const struct replica_tls *files, struct buf *why)
{
    struct pki *p;
    int err = pki_read(files, &p, why);

    pki_free(p);
    return err;
}

bool authority_accepts(const struct pki *p, const struct tls *t, const char *address, char *text, size_t size)
{
    X509 *shown[PKI_SHOWN_MAX];
    struct address a;

    return !pki_asks(p) || pki_judge(p, shown, t ? tls_shown(t, shown) : 0, *address && !address_parse(address, &a) ? a.host : NULL, text, size);
}

/* ---- Reading them again ---------------------------------------------------------------------------------------------------- */

/* The others would refuse a certificate that has not begun, so it has to wait in its file. */
static void read_again(uv_work_t *work)
{
    struct authority *a = work->data;
    struct pki_dates dates;

    if (pki_read(&a->files, &a->read, &a->why))
        return;
    pki_dates(a->read, &dates);
    for (size_t i = 0; i < dates.n && !a->why.len; i++)
        if (dates.chain[i].from > time(NULL))
            buf_printf(&a->why, "the certificate \"%s\" is not valid yet by the clock of this machine", dates.chain[i].subject);
}

/* The files are written one after the other, so they may not fit for a moment: that is said when it is still so at the next look. */
static void doubt(struct authority *a, const char *why)
{
    a->doubts = *why ? a->doubts + 1 : 0;
    snprintf(a->doubt, sizeof a->doubt, "%.*s", (int)sizeof a->doubt - 1, why);
    if (a->doubts == 2)
        log_warn("replica", "the certificates that were read before stay in use: %s; check the files in tls-cert, tls-key and tls-ca", why);
}

static void have_read(uv_work_t *work, int status)
{
    struct authority *a = work->data;
    struct replica *r = (struct replica *)((char *)a - offsetof(struct replica, authority));

    (void)status;
    a->reading = false;
    if (!a->why.len && !pki_same(a->read, a->pki)) {
        struct pki *old = a->pki;
        int err;

        a->pki = a->read;
        a->read = old;
        err = own_key_show(r);
        if (err) { /* the old one goes on, and the next look tries again */
            buf_printf(&a->why, "cannot use tls-cert and tls-key: %s", qfs_strerror(err));
            a->read = a->pki;
            a->pki = old;
        } else {
            log_info("replica", "the certificates of tls-ca and tls-cert are new");
            a->judged_ns = 0;
        }
    }
    doubt(a, a->why.len ? buf_cstr(&a->why) : "");
    pki_free(a->read);
    a->read = NULL;
    buf_clear(&a->why);
}

/* ---- What is said about them ------------------------------------------------------------------------------------------------ */

/* For health and metrics. */
static void say(struct replica *r)
{
    struct authority *a = &r->authority;
    char text[sizeof a->said] = "";
    struct pki_dates dates;
    struct store_glance g;

    store_glance(r->store, &g);
    pki_dates(a->pki, &dates);
    atomic_store(&a->end_s, pki_first_end(&dates));
    if (!g.closed && !r->closing.wanted)
        snprintf(text, sizeof text, "tls-ca and tls-cert have no effect, since the cluster runs without TLS: run quorumfs config set closed yes");
    else if (a->doubts > 1)
        snprintf(text, sizeof text, "%s", a->doubt);
    else if (dates.fault)
        snprintf(text, sizeof text, "the certificate in \"%.100s\" is not from a CA in tls-ca: %s", a->files.cert, dates.fault);
    else
        pki_say_dates(&dates, a->files.cert, text, sizeof text);
    pthread_mutex_lock(&r->lock);
    memcpy(a->said, text, sizeof a->said);
    pthread_mutex_unlock(&r->lock);
}

void authority_tick(struct replica *r, int64_t now_ns)
{
    struct authority *a = &r->authority;

    if (!a->pki || a->reading)
        return;
    if (now_ns - a->read_ns >= READ_EVERY_NS) {
        a->read_ns = now_ns;
        a->work.data = a;
        a->reading = uv_queue_work(&r->loop.uv, &a->work, read_again, have_read) == 0;
        say(r);
    }
    if (pki_asks(a->pki) && now_ns - a->judged_ns >= JUDGE_EVERY_NS) {
        a->judged_ns = now_ns;
        judge_again(r);
    }
}
