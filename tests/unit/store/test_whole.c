/* store_list_whole tells what store_list, store_getattr, store_content and store_getxattr tell one by one, of any revision. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "store/base/err.h"
#include "tests/unit/store/kit.h"

#define ROOT STORE_ROOT_INO

enum { ROUNDS = 400, NAMES = 12, LARGE = 9000 /* bytes: above what a row of ver holds */ };

struct seen {
    struct kit *k;
    int64_t at;
    size_t n, stop_after;
    char last[8];
};

static void same_attr(const struct store_attr *a, const struct store_attr *b)
{
    assert_int_equal(a->ino, b->ino);
    assert_int_equal(a->parent, b->parent);
    assert_int_equal(a->mode, b->mode);
    assert_int_equal(a->nlink, b->nlink);
    assert_int_equal(a->mtime_ns, b->mtime_ns);
    assert_int_equal(a->size, b->size);
    assert_int_equal(a->mod_rev, b->mod_rev);
    assert_int_equal(a->version, b->version);
}

static void same_xattrs(const struct seen *s, const struct store_whole *e)
{
    struct buf names = {0}, value = {0};
    struct store_xattr x;
    size_t len = 0;

    assert_int_equal(store_listxattr(s->k->r, s->at, e->attr.ino, &names), 0);
    for (size_t pos = 0; store_xattr_next(e->xattrs, &pos, &x); len += x.name.len + 1) {
        buf_clear(&value);
        assert_int_equal(store_getxattr(s->k->r, s->at, e->attr.ino, x.name.data, x.name.len, &value), 0);
        assert_int_equal(value.len, x.value.len);
        assert_memory_equal(value.data, x.value.data, value.len);
    }
    assert_int_equal(names.len, len);
    buf_fini(&names);
    buf_fini(&value);
}

static bool on_entry(void *data, const struct store_whole *e)
{
    struct seen *s = data;
    struct buf content = {0};
    struct store_attr a;

    assert_int_equal(store_lookup(s->k->r, s->at, ROOT, e->name.data, e->name.len, &a), 0);
    same_attr(&e->attr, &a);
    if (store_ino_kind(a.ino) != STORE_DIR)
        assert_int_equal(store_content(s->k->r, s->at, a.ino, &content, NULL), 0);
    assert_int_equal(e->content.len, content.len);
    if (content.len)
        assert_memory_equal(e->content.data, content.data, content.len);
    buf_fini(&content);
    same_xattrs(s, e);
    assert_true(e->name.len < sizeof s->last);
    memcpy(s->last, e->name.data, e->name.len);
    s->last[e->name.len] = 0;
    return ++s->n != s->stop_after;
}

static bool count(void *data, const void *name, size_t len, uint64_t ino)
{
    (void)name, (void)len, (void)ino;
    ++*(size_t *)data;
    return true;
}

static void compare(struct kit *k, int64_t at)
{
    struct seen s = {.k = k, .at = at, .stop_after = 3};
    size_t names = 0, before;

    assert_int_equal(store_list(k->r, at, ROOT, NULL, 0, count, &names), 0);
    do { /* in pages */
        before = s.n;
        s.stop_after = before + 3;
        assert_int_equal(store_list_whole(k->r, at, ROOT, s.last, strlen(s.last), on_entry, &s), 0);
    } while (s.n == before + 3);
    assert_int_equal(s.n, names);
}

static void change(struct kit *k, const char *name, const char *other)
{
    static char large[LARGE + 1];
    uint64_t ino = kit_lookup(k, STORE_HEAD, ROOT, name);

    switch (rand() % 9) {
    case 0: case 1: (void)kit_put(k, ROOT, name, other); break;
    case 2:
        memset(large, 'a' + rand() % 26, LARGE);
        (void)kit_put(k, ROOT, name, large);
        break;
    case 3: (void)kit_mkdir(k, ROOT, name); break;
    case 4: (void)kit_symlink(k, ROOT, name, other); break;
    case 5: (void)(ino && store_ino_kind(ino) == STORE_DIR ? kit_rmdir(k, ROOT, name) : kit_unlink(k, ROOT, name)); break;
    case 6: (void)kit_rename(k, ROOT, name, ROOT, other, 0); break;
    case 7: (void)(ino && kit_chmod(k, ino, 0600 + (uint32_t)rand() % 64)); break;
    default: (void)(ino && store_ino_kind(ino) != STORE_SYMLINK && kit_setxattr(k, ino, rand() % 2 ? "user.a" : "user.b", other, 0)); break;
    }
}

static void it_is_what_each_call_tells(void **state)
{
    struct kit *k = *state;
    int64_t rev;

    srand(7);
    for (int i = 0; i < ROUNDS; i++) {
        char name[8], other[8];

        snprintf(name, sizeof name, "n%d", rand() % NAMES);
        snprintf(other, sizeof other, "n%d", rand() % NAMES);
        change(k, name, other);
        if (i % 20 == 0)
            compare(k, STORE_HEAD);
    }
    rev = kit_glance(k).rev;
    assert_true(rev > ROUNDS / 4);
    for (int64_t at = 1; at <= rev; at += 7)
        compare(k, at);
    compare(k, rev);
}

static void errors(void **state)
{
    struct kit *k = *state;
    struct seen s = {.k = k, .stop_after = 1};

    assert_int_equal(kit_put(k, ROOT, "f", "x"), 0);
    assert_int_equal(store_list_whole(k->r, STORE_HEAD, k->res.ino, NULL, 0, on_entry, &s), QE_NOTDIR);
    assert_int_equal(store_list_whole(k->r, STORE_HEAD, 4000 + STORE_DIR, NULL, 0, on_entry, &s), QE_NOENT);
    assert_int_equal(store_list_whole(k->r, k->res.rev + 1, ROOT, NULL, 0, on_entry, &s), QE_RANGE);
    assert_int_equal(store_whole(k->r, STORE_HEAD, 4000, on_entry, &s), QE_NOENT);
    assert_int_equal(s.n, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {KIT_TEST(it_is_what_each_call_tells), KIT_TEST(errors)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
