/* Who is let in, with which paths, and for how long. */
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "replica/member.h"
#include "replica/parts/server.h"
#include "store/base/clock.h"
#include "store/base/units.h"

static const int64_t PKI_NS = INT64_C(10000000000); /* between two reads of tls-ca */

/* ---- Lines in use ---- */

bool grant_has_expired(const struct parts *p, int64_t until_s)
{
    return until_s && steady_checked_ns(&p->r->steady) / SECOND >= until_s;
}

static void make_void(struct parts *p, struct grant *g)
{
    if (!g->is_void) {
        invariant(p->grants);
        HASH_DEL(p->grants, g);
    }
    g->is_void = true;
}

static void drop_if_unused(struct parts *p, struct grant *g)
{
    if (!g || g->n_visitors > 0)
        return;
    make_void(p, g);
    part_rules_fini(&g->rules);
    free(g);
}

/* QE_NOENT: there is no such line, or it grants nothing. */
static int find_grant(struct parts *p, const char *name, struct grant **out)
{
    struct store_attr file;
    struct buf why = {0};
    struct grant *g;
    int err;

    HASH_FIND_STR(p->grants, name, *out);
    if (*out || !part_name_ok(name))
        return *out ? 0 : QE_NOENT;
    g = calloc(1, sizeof *g);
    err = g ? part_rules_load(p->views.reader, p->rev, name, &g->rules, &file, &why) : QE_NOMEM;
    if (err == QE_INVAL)
        parts_complain(p, STORE_PARTS "/%s grants nothing: %s", name, buf_cstr(&why));
    buf_fini(&why);
    if (!err) {
        memcpy(g->name, name, strlen(name) + 1);
        g->ino = file.ino;
        g->mod_rev = file.mod_rev;
        HASH_ADD_STR(p->grants, name, g);
        err = g->hh.tbl ? 0 : QE_NOMEM;
    }
    if (err && g)
        part_rules_fini(&g->rules);
    if (err)
        free(g);
    *out = err ? NULL : g;
    return err == QE_INVAL ? QE_NOENT : err;
}

static bool is_parts(uint64_t parent, struct store_bytes name)
{
    return parent == STORE_ROOT_INO && name.len == strlen(STORE_PARTS) &&
           !memcmp(name.data, STORE_PARTS, name.len);
}

static void doubt_one(struct parts *p, uint64_t parent, struct store_bytes name)
{
    struct grant *g = NULL;

    if (parent && parent == p->directory)
        HASH_FIND(hh, p->grants, name.data, name.len, g);
    if (g)
        g->is_doubted = true;
}

void grants_doubt(struct parts *p, const struct store_event *e)
{
    if (e && e->ino != STORE_ROOT_INO && !is_parts(e->parent, e->name) &&
        !is_parts(e->old_parent, e->old_name)) {
        doubt_one(p, e->parent, e->name);
        doubt_one(p, e->old_parent, e->old_name);
        return;
    }
    for (struct grant *g = p->grants; g; g = g->hh.next)
        g->is_doubted = true;
}

static int check_one(struct parts *p, struct grant *g, int64_t rev)
{
    struct part_rules rules;
    struct store_attr file;
    struct buf why = {0};
    const int err = part_rules_load(p->views.reader, rev, g->name, &rules, &file, &why);

    part_rules_fini(&rules);
    buf_fini(&why);
    if (err == QE_STALE)
        return err;
    g->is_doubted = false;
    if (err || file.ino != g->ino || file.mod_rev != g->mod_rev)
        make_void(p, g);
    return 0;
}

int grants_check(struct parts *p, int64_t rev)
{
    struct store_attr dir;
    int err = view_find(p->views.reader, rev, STORE_PARTS, NULL, &dir);

    if (err && err != QE_NOENT)
        return err;
    p->directory = err ? 0 : dir.ino;
    err = 0;
    for (struct grant *g = p->grants, *next; !err && g; g = next) {
        next = g->hh.next;
        if (grant_has_expired(p, g->rules.until_s))
            make_void(p, g);
        else if (g->is_doubted)
            err = check_one(p, g, rev);
    }
    return err;
}

void grant_release(struct parts *p, struct grant *g)
{
    g->n_visitors--;
    drop_if_unused(p, g);
}

void grant_leave(struct parts *p, struct visitor *v)
{
    struct grant *g = v->grant;
    struct view **views = v->views;
    const size_t n = v->n_views;

    pthread_mutex_lock(&p->lock);
    if (g)
        tell_used(p, v);
    v->grant = NULL;
    v->views = NULL;
    v->n_views = 0;
    pthread_mutex_unlock(&p->lock);
    for (size_t i = 0; i < n; i++)
        views_leave(&p->views, views[i]);
    free(views);
    if (g) {
        g->unsent -= v->unsent;
        grant_release(p, g);
    }
}

/* ---- The welcome ---- */

static const struct part_secret *find_secret(const struct parts *p, const struct visitor *v,
                                             const struct grant *g)
{
    EVP_PKEY *key = tls_peer_key(v->talk.tls);
    uint8_t print[STORE_KEY_SIZE], shown[STORE_KEY_SIZE];

    if (!key || keys_print(key, print) || part_key_of(g->name, print, shown))
        return NULL;
    for (const struct part_secret *s = g->rules.secrets; s < g->rules.secrets + g->rules.n_secrets;
         s++)
        if (!CRYPTO_memcmp(shown, s->key, sizeof shown) && !grant_has_expired(p, s->until_s))
            return s;
    return NULL;
}

/* The raft loop has the authority for itself, so this thread reads the files too. */
static bool has_certificate(struct parts *p, const struct visitor *v, char *text, size_t size)
{
    const struct replica_tls *files = &p->r->authority.files;
    const int64_t now_ns = clock_boottime_ns();
    struct pki *read = NULL;
    struct buf why = {0};

    if (!files->ca || !*files->ca)
        return true;
    if ((!p->pki || now_ns - p->pki_ns > PKI_NS) && !pki_read(files, &read, &why)) {
        pki_free(p->pki);
        p->pki = read;
    }
    p->pki_ns = now_ns - p->pki_ns > PKI_NS ? now_ns : p->pki_ns;
    buf_fini(&why);
    snprintf(text, size, "this member cannot read its tls-ca");
    return p->pki && authority_accepts(p->pki, v->talk.tls, "", text, size);
}

/* Of two paths that lie within each other only the outer one is listed. */
static size_t followed_paths(const struct grant *g, char *wanted, char *out[PART_PATHS_MAX])
{
    const struct part_rule *list = g->rules.list;
    size_t n = 0;

    if (part_allows(&g->rules, PART_READ, wanted)) {
        out[0] = wanted;
        return 1;
    }
    for (size_t i = 0; i < g->rules.n; i++) {
        bool is_covered = !part_rule_gives(&list[i], PART_READ);

        for (size_t j = 0; !is_covered && j < g->rules.n; j++)
            is_covered = part_rule_gives(&list[j], PART_READ) &&
                         part_is_within(list[i].path, list[j].path) &&
                         (j < i || strcmp(list[i].path, list[j].path) != 0);
        if (!is_covered && part_is_within(list[i].path, wanted))
            out[n++] = list[i].path;
    }
    return n;
}

static int use_views(struct parts *p, struct visitor *v, char *const *paths, size_t n)
{
    struct view **views = calloc(n + 1, sizeof(struct view *));
    size_t used = 0;
    int err = views ? 0 : QE_NOMEM;

    while (!err && used < n && !(err = views_use(&p->views, paths[used], p->rev, &views[used])))
        used++;
    if (err) {
        while (used > 0)
            views_leave(&p->views, views[--used]);
        free(views);
        return err;
    }
    pthread_mutex_lock(&p->lock);
    v->views = views;
    v->n_views = n;
    pthread_mutex_unlock(&p->lock);
    return 0;
}

static int admit(struct parts *p, struct visitor *v, struct grant *g)
{
    const Qfp__Hello *hello = v->hello->hello;
    Qfp__Welcome welcome = QFP__WELCOME__INIT;
    char *paths[PART_PATHS_MAX];
    struct buf members = {0};
    uint8_t proof[STORE_KEY_SIZE];
    int err;

    if (hello->follows && (!*hello->path || part_path_is_plain(hello->path)))
        welcome.n_paths = followed_paths(g, hello->path, paths);
    if (hello->follows && welcome.n_paths == 0)
        return QE_ACCES;
    err = replica_members_line(p->r, &members);
    if (!err && v->secret->has_proof) {
        err = talk_prove(&v->talk, v->secret->proof, proof);
        welcome.proof = (ProtobufCBinaryData){sizeof proof, proof};
    }
    if (!err)
        err = use_views(p, v, paths, welcome.n_paths);
    if (!err) {
        pthread_mutex_lock(&p->lock);
        v->grant = g;
        tell_used(p, v);
        pthread_mutex_unlock(&p->lock);
        v->stage = VISITOR_SERVED;
        p->n_strangers--;
        g->n_visitors++;
        g->unsent += v->unsent;
        v->members_sum = part_hash(members.data, members.len);
        welcome.paths = paths;
        welcome.shows_hurried = part_shows_hurried(&g->rules);
        welcome.until_s = part_earlier(g->rules.until_s, v->secret->until_s);
        welcome.features = PART_FEATURES;
        welcome.members = (char *)(uintptr_t)buf_cstr(&members);
        visitor_send(p, v, ANSWER(WELCOME, welcome, &welcome));
    }
    buf_fini(&members);
    return err;
}

static void refuse(struct parts *p, struct visitor *v, int err, const char *text)
{
    const char *name = v->grant ? v->grant->name : v->hello->hello->name;

    if (err == QE_2BIG)
        text =
            "a path of the token has more than 100,000 names, or 32M of them, or one of more than "
            "4095 bytes";
    else if (err == QE_NOSPC)
        text = "its followers have more than 2,000,000 different names, or 256M of them";
    else if (err != QE_PERM)
        text = qfs_strerror(err);
    if (err == QE_NOENT || err == QE_ACCES)
        text = "";
    parts_complain(p, "the token \"%.64s\" is refused: %s", name,
                   err == QE_NOENT   ? "it is not known, has expired, or has another key"
                   : err == QE_ACCES ? "it asks for a path outside its scope"
                                     : text);
    visitor_refuse(p, v,
                   err == QE_NOENT   ? QFP__REFUSAL__CAUSE__UNKNOWN_LINE
                   : err == QE_ACCES ? QFP__REFUSAL__CAUSE__OUTSIDE
                                     : QFP__REFUSAL__CAUSE__OTHER,
                   text);
}

void grant_refuse(struct parts *p, struct visitor *v, int err)
{
    refuse(p, v, err == QE_2BIG || err == QE_NOSPC ? err : QE_IO, "");
}

/* An unknown name and a wrong key get the same answer. */
void grant_welcome(struct parts *p, struct visitor *v)
{
    struct grant *g = NULL;
    struct store_glance glance;
    char text[200] = "the cluster runs without TLS, and access tokens need TLS";
    int err;

    store_glance(p->r->store, &glance);
    err = glance.closed && has_certificate(p, v, text, sizeof text)
              ? find_grant(p, v->hello->hello->name, &g)
              : QE_PERM;
    if (g)
        g->n_visitors++; /* so that it stays if the visitor goes */
    if (!err)
        err = g && (v->secret = find_secret(p, v, g)) && !grant_has_expired(p, g->rules.until_s)
                  ? admit(p, v, g)
                  : QE_NOENT;
    if (g)
        grant_release(p, g);
    if (err == QE_STALE)
        return;
    if (err)
        refuse(p, v, err, text);
    qfp__call__free_unpacked(v->hello, NULL);
    v->hello = NULL;
}
