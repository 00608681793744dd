/* A connection does not keep the buffer of its largest message: OpenSSL would clear all of it for
 * each later one. */
#include "replica/net/tls.h"

#include <malloc.h>
#include <stdlib.h>

#include "tests/unit/replica/member_fixture.h"

enum { LARGE = 4 << 20 };

static size_t held; /* bytes that OpenSSL has allocated */

static void *counted_realloc(void *old, size_t size, const char *file, int line)
{
    size_t before = malloc_usable_size(old);
    void *now = realloc(old, size ? size : 1);

    (void)file;
    (void)line;
    if (now)
        held += malloc_usable_size(now) - before;
    return now;
}

static void *counted_malloc(size_t size, const char *file, int line)
{
    return counted_realloc(NULL, size, file, line);
}

static void counted_free(void *old, const char *file, int line)
{
    (void)file;
    (void)line;
    held -= malloc_usable_size(old);
    free(old);
}

static struct tls *tls_of(uint32_t id, bool server)
{
    struct tls_side *side;
    struct keys k;
    struct tls *t;

    assert_int_equal(keys_make(&k), 0);
    assert_int_equal(keys_certify(&k, &(struct keys_name){.member = id}, NULL), 0);
    assert_int_equal(tls_side_new(&k, NULL, &side), 0);
    assert_int_equal(tls_new(side, server, &t), 0);
    tls_side_free(side);
    keys_fini(&k);
    return t;
}

static void pass(struct tls *from, struct tls *to)
{
    struct buf bytes = {0};
    const char *why = "";

    assert_int_equal(tls_take(from, &bytes), 0);
    if (bytes.len)
        assert_int_equal(tls_feed(to, bytes.data, bytes.len, &why), 0);
    buf_fini(&bytes);
}

static void a_large_message_leaves_no_large_buffer(void **state)
{
    static char data[LARGE];
    struct tls *client = tls_of(1, false), *server = tls_of(2, true);
    struct buf sealed = {0};
    const char *why = "";
    size_t before, got = 0;

    (void)state;
    for (int i = 0; i < 2; i++) {
        pass(client, server);
        pass(server, client);
    }
    before = held;
    assert_int_equal(tls_write(client, data, sizeof data), 0);
    assert_int_equal(tls_take(client, &sealed), 0);
    assert_in_range(held, 0, before + LARGE / 16);

    assert_int_equal(tls_write(client, "next", 4), 0);
    assert_int_equal(tls_take(client, &sealed), 0);
    assert_int_equal(tls_feed(server, sealed.data, sealed.len, &why), 0);
    for (long n; (n = tls_read(server, data, sizeof data)) > 0;)
        got += (size_t)n;
    assert_int_equal(got, LARGE + 4);
    assert_memory_equal(data, "next", 4);
    buf_fini(&sealed);
    tls_free(client);
    tls_free(server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_message_leaves_no_large_buffer),
    };

    if (!CRYPTO_set_mem_functions(counted_malloc, counted_realloc, counted_free))
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
