/* Lists paths at a revision. Each entry is packed at once, since protobuf joins messages that
 * follow each other. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/service/request/request.h"

enum {
    PAGE_NAMES = 256,
    REPLY_BYTES_MAX = 64 << 20,
    ABOVE_MAX = 4096 /* entries besides TOKEN_NAMES_MAX */
};

struct lister {
    struct request *r;
    const Qfr__List *list;
    int64_t rev;
    enum token_right right;
    char path[TOKEN_PATH_MAX + 1];
    size_t n_names;
    int err; /* of a callback */
};

/* ---- One entry ---- */

static int too_large(struct lister *l)
{
    buf_printf(&l->r->why,
               "without a mount, a command can list at most 100,000 names and 64M, "
               "with paths of up to 4095 bytes: name a smaller directory, or use a mount");
    return QE_FBIG;
}

static int pack(struct lister *l, Qfr__Entry *e)
{
    Qfr__Reply reply = QFR__REPLY__INIT;

    if (++l->n_names > TOKEN_NAMES_MAX + ABOVE_MAX || l->r->content.len > REPLY_BYTES_MAX)
        return too_large(l);
    if (l->n_names % PAGE_NAMES == 0 && l->r->cancel.is_cancelled(l->r->cancel.data))
        return QE_SHUTDOWN;
    reply.entries = &e;
    reply.n_entries = 1;
    return request_reply(l->r, &reply);
}

static Qfr__Entry entry_of(struct lister *l, const struct store_attr *a)
{
    Qfr__Entry e = QFR__ENTRY__INIT;

    e.path = l->path;
    e.mode = a->mode;
    e.uid = a->uid;
    e.gid = a->gid;
    e.size = S_ISDIR(a->mode) ? 0 : (uint64_t)a->size;
    if (permit_allows(l->r, TOKEN_HISTORY, l->path)) {
        e.mod_revision = a->mod_rev;
        e.has_lease = a->lease != 0;
    }
    return e;
}

static int add_xattr(Qfr__Entry *e, size_t *cap, const struct store_xattr *from)
{
    Qfr__Xattr *x = calloc(1, sizeof *x + from->name.len + 1);

    if (!x || array_reserve(&e->xattrs, cap, e->n_xattrs + 1, sizeof(Qfr__Xattr *))) {
        free(x);
        return QE_NOMEM;
    }
    qfr__xattr__init(x);
    x->name = memcpy(x + 1, from->name.data, from->name.len);
    x->value = (ProtobufCBinaryData){from->value.len, (uint8_t *)(uintptr_t)from->value.data};
    e->xattrs[e->n_xattrs++] = x;
    return 0;
}

static bool pack_whole(void *data, const struct store_whole *w)
{
    struct lister *l = data;
    Qfr__Entry e = entry_of(l, &w->attr);
    const bool has_history = e.mod_revision != 0;
    struct store_xattr x;
    size_t cap = 0;

    e.hash = S_ISDIR(e.mode) ? 0 : listing_hash(w->content.data, w->content.len);
    if (S_ISLNK(e.mode) || l->list->detail == QFR__LIST__DETAIL__CONTENTS)
        e.content = (ProtobufCBinaryData){w->content.len, (uint8_t *)(uintptr_t)w->content.data};
    for (size_t at = 0; !l->err && has_history && store_xattr_next(w->xattrs, &at, &x);)
        l->err = add_xattr(&e, &cap, &x);
    if (!l->err)
        l->err = pack(l, &e);
    while (e.n_xattrs > 0)
        free(e.xattrs[--e.n_xattrs]);
    free(e.xattrs);
    return false;
}

/* Above its paths, a token sees only directories, with their modes and owners. */
static int add(struct lister *l, const struct store_attr *a)
{
    const bool is_inside = permit_allows(l->r, l->right, l->path);
    Qfr__Entry e = entry_of(l, a);
    int err;

    if (!is_inside || l->list->detail == QFR__LIST__DETAIL__NAMES)
        return is_inside || S_ISDIR(a->mode) ? pack(l, &e) : 0;
    err = store_whole(l->r->sv.reader, l->rev, a->ino, pack_whole, l);
    return err ? err : l->err;
}

/* ---- Directories ---- */

/* Makes l->path and `a` those of a name in the directory `a`. */
static int step(struct lister *l, struct store_attr *a, const char *name, size_t len)
{
    const size_t at = strlen(l->path);

    if (at + (at > 0) + len > TOKEN_PATH_MAX)
        return too_large(l);
    if (at)
        l->path[at] = '/';
    *(char *)mempcpy(l->path + at + (at > 0), name, len) = 0;
    return S_ISDIR(a->mode) ? store_lookup(l->r->sv.reader, l->rev, a->ino, name, len, a)
                            : QE_NOENT;
}

static int visit(struct lister *l, const struct store_attr *a, uint32_t depth);

static int visit_name(struct lister *l, struct store_attr dir, struct store_bytes name,
                      uint32_t depth)
{
    const size_t len = strlen(l->path);
    int err = step(l, &dir, name.data, name.len);

    err = !err ? visit(l, &dir, depth) : err == QE_NOENT ? 0 : err;
    l->path[len] = 0;
    return err;
}

/* The name in l->path by which rule `i` is reached; it is empty if there is none. */
static struct store_bytes next_name(const struct lister *l, size_t i)
{
    const struct token_rule *rule = &l->r->rules.list[i];
    const char *name = "";

    if (token_rule_gives(rule, l->right) && token_path_is_within(rule->path, l->path))
        name = rule->path + strlen(l->path) + (*l->path != 0);
    return (struct store_bytes){name, strcspn(name, "/")};
}

/* The directory is not listed, so its other names cannot even cost time. */
static int visit_toward_rules(struct lister *l, const struct store_attr *dir, uint32_t depth)
{
    int err = 0;

    for (size_t i = 0; !err && i < l->r->rules.n; i++) {
        const struct store_bytes name = next_name(l, i);
        bool is_new = name.len > 0;

        for (size_t j = 0; is_new && j < i; j++)
            is_new = next_name(l, j).len != name.len ||
                     memcmp(next_name(l, j).data, name.data, name.len) != 0;
        err = is_new ? visit_name(l, *dir, name, depth) : 0;
    }
    return err;
}

struct page {
    struct buf names; /* each with a NUL */
    size_t n;
    int err;
};

static bool note_name(void *data, const void *name, size_t len, uint64_t ino)
{
    struct page *p = data;

    (void)ino;
    p->err = buf_printf(&p->names, "%.*s%c", (int)len, (const char *)name, 0);
    return !p->err && ++p->n < PAGE_NAMES;
}

static int visit_all(struct lister *l, const struct store_attr *dir, uint32_t depth)
{
    struct page page = {.n = PAGE_NAMES};
    struct store_bytes name = {0};
    int err = 0;

    while (!err && page.n == PAGE_NAMES) {
        struct buf before = page.names;

        page = (struct page){0};
        err = store_list(l->r->sv.reader, l->rev, dir->ino, name.data, name.len, note_name, &page);
        err = err ? err : page.err;
        buf_fini(&before);
        for (size_t at = 0; !err && at < page.names.len; at += name.len + 1) {
            name = (struct store_bytes){page.names.data + at, strlen((char *)page.names.data + at)};
            err = visit_name(l, *dir, name, depth);
        }
    }
    buf_fini(&page.names);
    return err;
}

static int visit(struct lister *l, const struct store_attr *a, uint32_t depth)
{
    const int err = add(l, a);

    if (err || !depth || !S_ISDIR(a->mode))
        return err;
    return (permit_allows(l->r, l->right, l->path) ? visit_all : visit_toward_rules)(l, a,
                                                                                     depth - 1);
}

/* The directories above the scope `before` were sent already. */
static int visit_scope(struct lister *l, const Qfr__Scope *scope, const Qfr__Scope *before)
{
    struct store_attr a;
    int err = store_getattr(l->r->sv.reader, l->rev, STORE_ROOT_INO, &a);

    *l->path = 0;
    for (const char *name = scope->path; !err && *name; name += *name == '/') {
        const size_t len = strcspn(name, "/");

        err = before && token_path_is_within(before->path, l->path) ? 0 : add(l, &a);
        if (!err)
            err = step(l, &a, name, len);
        name += len;
    }
    return !err ? visit(l, &a, scope->depth) : err == QE_NOENT ? 0 : err;
}

int request_list(struct request *r, const Qfr__List *list)
{
    struct lister l = {.r = r,
                       .list = list,
                       .rev = list->revision ? list->revision : r->head,
                       .right = list->revision && list->purpose != QFR__LIST__PURPOSE__HURRIED
                                    ? TOKEN_HISTORY
                                    : TOKEN_READ};
    Qfr__Reply reply = QFR__REPLY__INIT;
    struct store_glance g;
    int err =
        list->n_scopes > TOKEN_NAMES_MAX ? too_large(&l) : store_rev_exists(r->sv.reader, l.rev);

    for (size_t i = 0; !err && i < list->n_scopes; i++)
        err = visit_scope(&l, list->scopes[i], i ? list->scopes[i - 1] : NULL);
    replica_glance(r->sv.replica, &g);
    reply.max_value = list->purpose == QFR__LIST__PURPOSE__SHOW ? 0 : g.max_value;
    reply.revision = l.rev;
    return err ? err : request_reply(r, &reply);
}
