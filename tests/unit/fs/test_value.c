/* Sizes, times, yes and no as people write them: fs/common/settings/value.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "fs/common/settings/value.h"
#include "store/base/err.h"
#include "store/store.h"

/* ---- Helpers ------------------------------------------------------------------------------------------------------------------- */

static void size_is(const char *text, int64_t expected)
{
    int64_t seen = -1;

    if (value_size(text, &seen) != (expected >= 0) || seen != expected)
        fail_msg("\"%s\" is %lld, not %lld", text, (long long)seen, (long long)expected);
}

static void time_is(const char *text, int64_t expected_us)
{
    int64_t seen = -1000;

    if (value_time(text, &seen) != (expected_us >= 0) || seen / 1000 != expected_us)
        fail_msg("\"%s\" is %lld us, not %lld", text, (long long)seen / 1000, (long long)expected_us);
}

/* NULL: it is refused, and the sentence has the value as it was written, without what stands around it. */
static void setting_is(const char *name, const char *text, const char *expected)
{
    struct buf canonical = {0}, why = {0}, typed = {0};
    int err = value_setting(name, text, &canonical, &why);

    if (!err != !!expected || (expected && strcmp(buf_cstr(&canonical), expected) != 0))
        fail_msg("%s = \"%s\" is \"%s\", not \"%s\" (%s)", name, text, buf_cstr(&canonical), expected ? expected : "refused", buf_cstr(&why));
    assert_int_equal(value_trim(text, &typed), 0);
    if (!expected)
        assert_non_null(strstr(buf_cstr(&why), buf_cstr(&typed)));
    else
        assert_int_equal(store_setting_check(name, buf_cstr(&canonical), NULL, NULL), 0);
    buf_fini(&canonical);
    buf_fini(&why);
    buf_fini(&typed);
}

/* ---- Success ------------------------------------------------------------------------------------------------------------------- */

static void test_sizes(void **state)
{
    static const char *const two_gib[] = {"2G", "2GB", "2GiB", "2 GiB", "2g", "2gb", "2G\r", " 2G ", ("\xEF\xBB\xBF" "2G\r\n"), "2.0G", "2048M", "2147483648", "2147483648 B"};

    (void)state;
    for (size_t i = 0; i < sizeof two_gib / sizeof *two_gib; i++)
        size_is(two_gib[i], INT64_C(2) << 30);
    size_is("3.5G", INT64_C(7) << 29);
    size_is("2.25G", INT64_C(9) << 28);
    size_is("1T", INT64_C(1) << 40);
    size_is("0", 0);
}

static void test_times(void **state)
{
    (void)state;
    time_is("30", 30000000);
    time_is("30s", 30000000);
    time_is("30 s", 30000000);
    time_is("0.5", 500000);
    time_is("500ms", 500000);
    time_is("500 MS\r\n", 500000);
    time_is("1.5m", 90000000);
    time_is("24h", INT64_C(86400000000));
    time_is("30d", INT64_C(2592000000000));
}

static void test_yes_and_no(void **state)
{
    static const char *const words[] = {"yes", "no", "true", "false", "on", "off", "YES", "No", " True\r", "OFF ", "1", "0"};
    bool yes;

    (void)state;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        yes = i % 2;
        assert_true(value_yes(words[i], &yes));
        assert_int_equal(yes, i % 2 == 0);
    }
    assert_false(value_yes("maybe", &yes));
    assert_false(value_yes("", &yes));
}

/* They come out in the spelling of the store, which has fewer. */
static void test_settings_of_the_cluster(void **state)
{
    (void)state;
    setting_is("quota", "2GB", "2G");
    setting_is("quota", "3.5 GiB\r", "3584M");
    setting_is("quota", "1T", "1024G");
    setting_is("max-value", "512kb", "512K");
    setting_is("session-ttl", "30", "30s");
    setting_is("heartbeat", "0.2s", "200ms");
    setting_is("retain", "time:30d", "time:720h");
    setting_is("retain", "revisions:1000, time:24h", "revisions:1000,time:24h");
    setting_is("retain", " revisions: 1000 , bytes: 2GB\n", "revisions:1000,bytes:2G");
}

/* ---- Failure ------------------------------------------------------------------------------------------------------------------- */

static void test_no_values(void **state)
{
    static const char *const bad[] = {"", " ", "G", "-1", "1 2", "1x", "2G3", "1.", ".5G", "1e3", "0x10", "99999999999999999999", "9999999999T", "1.0000000001G"};

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        size_is(bad[i], -1);
        setting_is("quota", bad[i], NULL);
        if (!strpbrk(bad[i], "GT"))
            time_is(bad[i], -1);
    }
    size_is("1.5", -1); /* there is no half a byte */
    setting_is("quota", "1K", NULL);
    setting_is("heartbeat", "0.0105s", NULL);
    setting_is("retain", "revisions:1000,", NULL);
    setting_is("retain", "revisions:1000,revisions:5", NULL);
    setting_is("retain", "weeks:2", NULL);
    setting_is("nosuch", "5", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sizes), cmocka_unit_test(test_times), cmocka_unit_test(test_yes_and_no),
        cmocka_unit_test(test_settings_of_the_cluster), cmocka_unit_test(test_no_values),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
