/* Certificates of an authority: which files are taken, and which certificates of others. */
#include "replica/net/pki.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/base/err.h"
#include "tests/unit/replica/member_fixture.h"

enum { HOUR = 3600 };

/* ---- An authority, and what it signs --------------------------------------------------------------------------------------- */

struct signer {
    EVP_PKEY *key;
    X509 *cert;
};

static void add(X509 *cert, int nid, const char *value)
{
    X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

    assert_non_null(e);
    assert_true(X509_add_ext(cert, e, -1));
    X509_EXTENSION_free(e);
}

/* `by` NULL: an authority that signs itself. `san` NULL: of an authority. Its time begins and ends so many seconds from now. */
static struct signer sign(const struct signer *by, const char *title, const char *san, const char *use, long from, long until)
{
    struct signer s = {EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256"), X509_new()};
    X509_NAME *name = X509_get_subject_name(s.cert);

    assert_true(X509_set_version(s.cert, X509_VERSION_3) && ASN1_INTEGER_set(X509_get_serialNumber(s.cert), rand()));
    assert_true(X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)title, -1, -1, 0));
    assert_true(X509_set_issuer_name(s.cert, by ? X509_get_subject_name(by->cert) : name));
    assert_true(X509_gmtime_adj(X509_getm_notBefore(s.cert), from) && X509_gmtime_adj(X509_getm_notAfter(s.cert), until) && X509_set_pubkey(s.cert, s.key));
    add(s.cert, NID_basic_constraints, san ? "critical,CA:FALSE" : "critical,CA:TRUE");
    if (san)
        add(s.cert, NID_subject_alt_name, san);
    if (use)
        add(s.cert, NID_ext_key_usage, use);
    assert_true(X509_sign(s.cert, by ? by->key : s.key, EVP_sha256()));
    return s;
}

static void signer_free(struct signer *s)
{
    EVP_PKEY_free(s->key);
    X509_free(s->cert);
}

/* ---- Files ------------------------------------------------------------------------------------------------------------------ */

static char dir[] = "/tmp/qfs-pki.XXXXXX";

static const char *path_of(const char *name)
{
    static char paths[16][64];
    static unsigned next;
    char *path = paths[next++ % 16];

    snprintf(path, sizeof paths[0], "%s/%s", dir, name);
    return path;
}

enum { PLAIN, CRLF, MARKED /* with a byte order mark, and a line of words before */, DER };

/* The certificates that are given, and then the key unless it is NULL. */
static const char *save(const char *name, int how, X509 *const *certs, size_t n, EVP_PKEY *key, const char *password)
{
    const char *path = path_of(name);
    BIO *text = BIO_new(BIO_s_mem());
    FILE *f = fopen(path, "w");
    char *data;
    long len;

    assert_non_null(f);
    for (size_t i = 0; i < n; i++)
        assert_true(how == DER ? i2d_X509_bio(text, certs[i]) : PEM_write_bio_X509(text, certs[i]));
    if (key)
        assert_true(how == DER ? i2d_PrivateKey_bio(text, key) :
                    PEM_write_bio_PKCS8PrivateKey(text, key, password ? EVP_aes_128_cbc() : NULL, NULL, 0, NULL, (void *)(uintptr_t)password));
    len = BIO_get_mem_data(text, &data);
    if (how == MARKED)
        fputs("\xef\xbb\xbfthe certificate of this machine\n", f);
    for (long i = 0; i < len; i++) {
        if (how == CRLF && data[i] == '\n')
            fputc('\r', f);
        fputc(data[i], f);
    }
    assert_int_equal(fclose(f), 0);
    BIO_free(text);
    return path;
}

static struct pki *must_read(const struct replica_tls *files)
{
    struct buf why = {0};
    struct pki *p;

    if (pki_read(files, &p, &why))
        fail_msg("%s", buf_cstr(&why));
    assert_int_equal(why.len, 0);
    return p;
}

static void must_refuse(const struct replica_tls *files, const char *text)
{
    struct buf why = {0};
    struct pki *p;

    assert_int_equal(pki_read(files, &p, &why), QE_INVAL);
    assert_null(p);
    if (!strstr(buf_cstr(&why), text))
        fail_msg("\"%s\" is not in: %s", text, buf_cstr(&why));
    buf_fini(&why);
}

static void files_are_read_as_people_save_them(void **state)
{
    struct signer root = sign(NULL, "root", NULL, NULL, -HOUR, HOUR), one = sign(&root, "one", "DNS:host1", NULL, -HOUR, HOUR);
    struct pki *first = NULL;

    (void)state;
    for (int how = PLAIN; how <= DER; how++) {
        struct replica_tls files = {save("ca", how, &root.cert, 1, NULL, NULL), save("cert", how, &one.cert, 1, NULL, NULL), save("key", how, NULL, 0, one.key, NULL)};
        struct pki *p = must_read(&files), *again = must_read(&files);

        assert_true(pki_asks(p) && pki_same(p, again) && !pki_same(p, first) && !pki_same(p, NULL));
        pki_free(again);
        pki_free(first);
        first = p;
    }
    pki_free(first);
    first = must_read(&(struct replica_tls){NULL, save("both", PLAIN, &one.cert, 1, one.key, NULL), ""});
    assert_false(pki_asks(first));
    pki_free(first);
    assert_null(must_read(&(struct replica_tls){"", "", ""}));
    signer_free(&one);
    signer_free(&root);
}

static void what_does_not_fit_is_refused_by_name(void **state)
{
    struct signer one = sign(NULL, "one", "DNS:host1", NULL, -HOUR, HOUR), two = sign(NULL, "two", "DNS:host2", NULL, -HOUR, HOUR);
    const char *cert = save("cert", PLAIN, &one.cert, 1, NULL, NULL);

    (void)state;
    must_refuse(&(struct replica_tls){.ca = path_of("missing")}, "missing\": No such file or directory");
    must_refuse(&(struct replica_tls){.ca = save("words", MARKED, NULL, 0, NULL, NULL)}, "words\" has no CA certificate");
    must_refuse(&(struct replica_tls){.cert = save("words", MARKED, NULL, 0, NULL, NULL)}, "words\" has no certificate");
    must_refuse(&(struct replica_tls){.cert = cert}, "cert\" has no private key");
    must_refuse(&(struct replica_tls){.key = cert}, "needs tls-cert");
    must_refuse(&(struct replica_tls){.cert = cert, .key = save("key", PLAIN, NULL, 0, two.key, NULL)}, "does not belong to the first certificate");
    must_refuse(&(struct replica_tls){.cert = cert, .key = save("key", PLAIN, NULL, 0, one.key, "secret")}, "has a password");
    signer_free(&one);
    signer_free(&two);
}

/* ---- Judging ---------------------------------------------------------------------------------------------------------------- */

static struct keys member_key(void)
{
    const struct keys_name name = {.cluster = {7}, .member = 2};
    struct keys k;

    assert_int_equal(keys_make(&k), 0);
    assert_int_equal(keys_certify(&k, &name, NULL), 0);
    return k;
}

/* What a member with the key `k` shows that has the certificate of `s` (NULL: none) and `above` behind it. */
static size_t show(const struct keys *k, const struct signer *s, const struct signer *above, X509 *out[PKI_SHOWN_MAX])
{
    X509 *chain[2] = {s ? s->cert : NULL, above ? above->cert : NULL};
    struct pki *p = s ? must_read(&(struct replica_tls){.cert = save("shown", PLAIN, chain, above ? 2 : 1, s->key, NULL)}) : NULL;
    size_t n;

    out[0] = k->chain[0];
    X509_up_ref(out[0]);
    assert_int_equal(pki_shown(p, k, out + 1, &n), 0);
    pki_free(p);
    return n + 1;
}

static void expect(const struct pki *p, const struct keys *k, const struct signer *s, const struct signer *above, const char *host, const char *text)
{
    X509 *shown[PKI_SHOWN_MAX];
    size_t n = show(k, s, above, shown);
    char said[160] = "";
    bool good = pki_judge(p, shown, n, host, said, sizeof said);

    if (good != !text || (text && !strstr(said, text)))
        fail_msg("\"%s\" instead of \"%s\"", said, text ? text : "");
    while (n)
        X509_free(shown[--n]);
}

static void others_show_a_certificate_for_their_key_and_name(void **state)
{
    struct signer root = sign(NULL, "root", NULL, NULL, -HOUR, HOUR), middle = sign(&root, "middle", NULL, NULL, -HOUR, HOUR),
                  other = sign(NULL, "root", NULL, NULL, -HOUR, HOUR), one = sign(&root, "one", "DNS:host1,IP:10.0.0.1,IP:fd00::1", "serverAuth,clientAuth", -HOUR, HOUR),
                  below = sign(&middle, "below", "DNS:*.example.org", NULL, -HOUR, HOUR), old = sign(&root, "old", "DNS:host1", NULL, -2 * HOUR, -HOUR),
                  early = sign(&root, "early", "DNS:host1", NULL, HOUR, 2 * HOUR), code = sign(&root, "code", "DNS:host1", "codeSigning", -HOUR, HOUR),
                  stranger = sign(&other, "stranger", "DNS:host1", NULL, -HOUR, HOUR);
    struct keys k = member_key(), thief = member_key();
    struct pki *p = must_read(&(struct replica_tls){.ca = save("ca", PLAIN, &root.cert, 1, NULL, NULL)}),
               *low = must_read(&(struct replica_tls){.ca = save("ca", PLAIN, &middle.cert, 1, NULL, NULL)});
    X509 *shown[PKI_SHOWN_MAX];
    char text[160] = "";
    size_t n;

    (void)state;
    expect(p, &k, &one, NULL, "host1", NULL);
    expect(p, &k, &one, NULL, "10.0.0.1", NULL);
    expect(p, &k, &one, NULL, "fd00::1", NULL);
    expect(p, &k, &one, NULL, NULL, NULL);
    expect(p, &k, &below, &middle, "db.example.org", NULL);
    expect(low, &k, &below, NULL, "db.example.org", NULL); /* an authority that another one has signed will do */
    expect(NULL, &k, NULL, NULL, "host1", NULL);
    expect(p, &k, NULL, NULL, "host1", "shows no certificate from a CA");
    expect(p, &k, &one, NULL, "host2", "not for \"host2\"");
    expect(p, &k, &one, NULL, "10.0.0.2", "not for \"10.0.0.2\"");
    expect(p, &k, &below, NULL, "db.example.org", "not from a CA in tls-ca");
    expect(p, &k, &stranger, NULL, "host1", "not from a CA in tls-ca");
    expect(low, &k, &one, NULL, "host1", "not from a CA in tls-ca");
    expect(p, &k, &code, NULL, "host1", "not from a CA in tls-ca: unsuitable certificate purpose");
    expect(p, &k, &old, NULL, "host1", "and the clock here says");
    expect(p, &k, &early, NULL, "host1", "and the clock here says");

    n = show(&k, &one, NULL, shown); /* somebody who has heard it all, and has another key */
    X509_free(shown[0]);
    shown[0] = thief.chain[0];
    assert_false(pki_judge(p, shown, n, "host1", text, sizeof text));
    assert_non_null(strstr(text, "belongs to another member"));
    while (n > 1)
        X509_free(shown[--n]);

    pki_free(p);
    pki_free(low);
    keys_fini(&k);
    keys_fini(&thief);
    for (struct signer *s[] = {&root, &middle, &other, &one, &below, &old, &early, &code, &stranger}, **at = s; at < s + sizeof s / sizeof *s; at++)
        signer_free(*at);
}

static void a_certificate_is_of_no_use_without_its_key(void **state)
{
    struct signer root = sign(NULL, "root", NULL, NULL, -HOUR, HOUR);
    struct signer one = sign(&root, "one", "DNS:host1", NULL, -HOUR, HOUR);
    struct pki *p = must_read(&(struct replica_tls){.ca = save("ca", PLAIN, &root.cert, 1, NULL, NULL)});
    struct keys k = member_key();
    char text[160];

    (void)state;
    for (int has_key = 0; has_key <= 1; has_key++) {
        X509 *shown[] = {k.chain[0], keys_link(&k, has_key ? one.key : k.key), one.cert};

        assert_int_equal(pki_judge(p, shown, 3, "host1", text, sizeof text), has_key);
        X509_free(shown[1]);
    }
    assert_false(pki_judge(p, &one.cert, 1, "host1", text, sizeof text));
    pki_free(p);
    keys_fini(&k);
    signer_free(&one);
    signer_free(&root);
}

static int make_dir(void **state)
{
    (void)state;
    return mkdtemp(dir) ? 0 : -1;
}

static int remove_dir(void **state)
{
    static const char *const names[] = {"ca", "cert", "key", "both", "words", "shown"};

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        (void)unlink(path_of(names[i]));
    return rmdir(dir);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_are_read_as_people_save_them),
        cmocka_unit_test(what_does_not_fit_is_refused_by_name),
        cmocka_unit_test(others_show_a_certificate_for_their_key_and_name),
        cmocka_unit_test(a_certificate_is_of_no_use_without_its_key),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
