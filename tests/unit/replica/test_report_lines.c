/* The format of a follower's report. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "replica/replica.h"
#include "replica/tokens/report.h"
#include "tests/lib/tier.h"

/* ---- Helpers ---- */

enum { TEXT_SIZE = 24, ROUNDS = 5000 };

static struct buf text;
static struct report_list all;
static unsigned seed;

static const struct report_line *parse(const char *lines)
{
    buf_clear(&text);
    all.n = 0;
    assert_int_equal(buf_printf(&text, "%s", lines), 0);
    assert_int_equal(report_parse_all((char *)text.data, &all), 0);
    return all.list;
}

static int free_all(void **state)
{
    (void)state;
    buf_fini(&text);
    free(all.list);
    return 0;
}

static int64_t random_below(int n)
{
    return rand_r(&seed) % n;
}

/* Half of its bytes mean something in the format. */
static const char *random_text(char out[TEXT_SIZE])
{
    static const char special[] = "\t\n%0A25/";
    const int64_t len = random_below(TEXT_SIZE);

    for (int64_t i = 0; i < len; i++)
        out[i] = (char)(random_below(2) ? special[random_below(sizeof special - 1)]
                                        : 1 + random_below(UINT8_MAX));
    out[len] = 0;
    return out;
}

static void assert_same(const struct report_line *a, const struct report_line *b)
{
    assert_int_equal(report_compare(a, b), 0);
    assert_string_equal(a->host, b->host);
    assert_int_equal(a->age_s, b->age_s);
    assert_int_equal(a->is_partial, b->is_partial);
    assert_string_equal(a->word, b->word);
    assert_string_equal(a->path, b->path);
    assert_string_equal(a->links, b->links);
    assert_int_equal(a->runs, b->runs);
    assert_int_equal(a->newest, b->newest);
    assert_int_equal(a->seen, b->seen);
    assert_int_equal(a->delay_s, b->delay_s);
    assert_int_equal(a->due_in_s, b->due_in_s);
    assert_string_equal(a->why, b->why);
}

/* ---- Tests ---- */

static void a_random_report_is_parsed_as_it_was_printed(void **state)
{
    (void)state;
    seed = tier_seed();
    for (int i = 0; i < ROUNDS; i++) {
        char name[TEXT_SIZE], path[TEXT_SIZE], links[TEXT_SIZE], why[TEXT_SIZE];
        struct report_line r = {.host = "web1", .word = "due"};
        int64_t *const numbers[] = {&r.uid,  &r.age_s,   &r.runs,    &r.newest,
                                    &r.seen, &r.delay_s, &r.due_in_s};
        struct buf line = {0};

        for (size_t j = 0; j < sizeof numbers / sizeof *numbers; j++)
            *numbers[j] = random_below(RAND_MAX) << random_below(20);
        r.machine = random_below(3);
        r.process = r.machine ? 0 : random_below(RAND_MAX);
        r.is_partial = random_below(2);
        r.name = random_text(name);
        r.path = random_text(path);
        r.links = random_below(2) ? random_text(links) : "";
        r.why = random_text(why);
        assert_int_equal(report_print(&r, &line), 0);
        assert_same(parse(buf_cstr(&line)), &r);
        assert_int_equal(all.n, 1);
        buf_fini(&line);
    }
}

static void each_field_has_its_released_place(void **state)
{
    const struct report_line expected = {.host = "web",
                                         .uid = 1,
                                         .age_s = 2,
                                         .name = "h:/50%",
                                         .word = "due",
                                         .path = "a\tb",
                                         .runs = 3,
                                         .newest = 4,
                                         .seen = 5,
                                         .delay_s = 6,
                                         .due_in_s = 7,
                                         .why = "x\ny",
                                         .links = "l\n",
                                         .process = 8,
                                         .is_partial = true};

    (void)state;
    assert_same(parse("0\tweb\t1\t2\th:/50%25\tdue\ta%09b\t3\t4\t5\t6\t7\tx%0Ay\tl%0A\t8\tpartial"),
                &expected);
}

static void released_lines_are_printed_as_they_were_read(void **state)
{
    static const char *const lines[] = {
        /* 0.8.0 and 0.9.0: on a mount, with links, with a token, lost, away, and overflow. */
        "1\tweb1\t0\t3\tweb1:/etc/live\truns\tconf\t7\t7\t9\t0\t0\t\n",
        "2\tweb2\t33\t0\tweb2:/l\trefused\tv2\t7\t8\t9\t0\t0\tbad%0Aline\tnow%0Aa/b%0A\n",
        "0\tedge\t0\t1\tedge1:/etc/live\tdue\tconf\t7\t8\t9\t600\t12\t\t\t4294967295\n",
        "0\tedge\t0\t90\tedge1:/etc/live\tlost\tconf\t7\t7\t7\t0\t0\t\t\t17\n", "3\t?\n",
        "1\tweb1\t33\t0\t(others)\toverflow\t\t0\t0\t0\t0\t0\t\n",
        /* 0.9.0: the file delays, and what a token gets. */
        "2\t\t0\t3\t\tdue\tnow\t5\t0\t7\t60\t0\tlink\n",
        "2\t\t0\t3\t\tdue\tnow\t5\t0\t7\t60\t0\tlink\t\t\tpartial\n",
        "1\tweb1\t0\t3\tweb1:/l\truns\tconf\t7\t7\t9\t0\t0\t\t\n",
        "0\tedge\t0\t1\tedge1:/l\tdue\tconf\t7\t8\t9\t600\t12\t\t\t17\tpartial\n"};

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        struct buf again = {0};

        assert_int_equal(report_print(parse(lines[i]), &again), 0);
        assert_string_equal(buf_cstr(&again), lines[i]);
        buf_fini(&again);
    }
}

static void any_line_can_be_parsed(void **state)
{
    const struct report_line *r = parse("\n1\th\t0\t0\tn\tok\n"
                                        "1\th\t0\t0\tn\tok\tp\t-1\tx\t9223372036854775807\t\t\t");

    (void)state;
    assert_int_equal(all.n, 3);
    assert_true(r[0].is_short && r[1].is_short && !r[2].is_short);
    assert_string_equal(r[1].why, "");
    assert_int_equal(r[2].runs | r[2].newest | r[2].seen | r[2].delay_s, 0);
}

static void an_own_report_loses_its_reason_before_it_is_too_long(void **state)
{
    char long_text[REPLICA_REPORT_MAX + 1] = {0};
    struct report_line r = {.name = long_text, .word = "runs", .links = "l\n", .why = long_text};
    struct report_own own;

    (void)state;
    memset(long_text, 'x', REPLICA_REPORT_MAX);
    assert_int_equal(report_own_print(&r, &own), 0);
    assert_int_equal(own.line.len, REPLICA_REPORT_MAX);
    assert_int_equal(own.name.len, 200);
    assert_string_equal(strrchr(buf_cstr(&own.line), '\t'), "\tl%0A");
    report_own_fini(&own);
    r.path = long_text;
    assert_int_equal(report_own_print(&r, &own), QE_2BIG);
    report_own_fini(&own);
}

static void only_a_newer_copy_or_a_later_forget_supersedes(void **state)
{
    const struct report_line *r = parse("0\tt\t0\t9\ta\tlost\tp\t5\t5\t5\t60\t0\t\t\t1\n"
                                        "0\tt\t0\t9\ta\tlost\tp\t6\t6\t6\t60\t0\t\t\t2\n"
                                        "0\tt\t0\t9\ta\tdue\tp\t4\t6\t6\t60\t0\t\t\t3\n"
                                        "0\tu\t0\t9\ta\tlost\tp\t5\t5\t5\t60\t0\t\t\t4\n"
                                        "0\tt\t0\t9\tb\tdeparted\tp\t5\t5\t5\t60\t0\t\t\t5\n"
                                        "0\tt\t0\t7\tb\tdeparted\tp\t5\t5\t5\t60\t0\t\t\t6\n"
                                        "0\tt\t0\t8\tb\tdeparted\t\t0\t0\t0\t0\t0\t\t\t0\n");
    const bool expected[] = {true, false, false, false, true, false};

    (void)state;
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_int_equal(report_is_superseded(&r[i], &all), expected[i]);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_random_report_is_parsed_as_it_was_printed),
        cmocka_unit_test(each_field_has_its_released_place),
        cmocka_unit_test(released_lines_are_printed_as_they_were_read),
        cmocka_unit_test(any_line_can_be_parsed),
        cmocka_unit_test(an_own_report_loses_its_reason_before_it_is_too_long),
        cmocka_unit_test(only_a_newer_copy_or_a_later_forget_supersedes),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, free_all);
}
