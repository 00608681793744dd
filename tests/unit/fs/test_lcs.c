/* The common subsequence of two lists is always a true one, and within the limits a longest one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "fs/cmd/files/lcs.h"
#include "tests/lib/tier.h"

/* ---- Fixture ---- */

enum { ITEMS_MAX = 8 * LCS_EDITS_MAX };

struct list {
    uint32_t items[ITEMS_MAX];
    bool is_common[ITEMS_MAX];
    long n;
};

static struct list a, b;

/* ---- Helpers ---- */

static void fill(struct list *list, long n, long kinds)
{
    list->n = n;
    for (long i = 0; i < n; i++)
        list->items[i] = (uint32_t)(random() % kinds);
}

static void fill_both(long n_max)
{
    const long kinds = 1 + random() % (random() % 2 ? 4 : 200);

    fill(&a, random() % (n_max + 1), kinds);
    fill(&b, random() % (n_max + 1), kinds);
}

/* Returns the length of what lcs_mark finds, after checking that both lists have it. */
static long found_length(int64_t budget)
{
    long i = 0, j = 0, length = 0;

    memset(a.is_common, 0, sizeof a.is_common);
    memset(b.is_common, 0, sizeof b.is_common);
    lcs_mark((struct lcs_list){a.items, a.is_common, a.n},
             (struct lcs_list){b.items, b.is_common, b.n}, budget);
    for (;; length++) {
        while (i < a.n && !a.is_common[i])
            i++;
        while (j < b.n && !b.is_common[j])
            j++;
        assert_int_equal(i == a.n, j == b.n);
        if (i == a.n)
            return length;
        assert_int_equal(a.items[i++], b.items[j++]);
    }
}

/* By the textbook's table. */
static long longest_length(void)
{
    long row[ITEMS_MAX + 1] = {0};

    for (long i = 0; i < a.n; i++) {
        for (long j = 1, diagonal = 0; j <= b.n; j++) {
            const long above = row[j];

            row[j] = a.items[i] == b.items[j - 1] ? diagonal + 1 : MAX(above, row[j - 1]);
            diagonal = above;
        }
    }
    return row[b.n];
}

/* ---- Success ---- */

static void it_is_a_longest_one_within_the_limits(void **)
{
    for (int round = 0; round < 5000; round++) {
        fill_both(round % 100 ? 12 : LCS_EDITS_MAX);
        assert_int_equal(found_length(INT64_MAX), longest_length());
    }
}

static void piece_by_piece_it_is_nearly_as_long(void **)
{
    for (int round = 0; round < 3; round++) {
        fill(&a, ITEMS_MAX, 4);
        fill(&b, ITEMS_MAX, 4);
        assert_in_range(found_length(INT64_MAX), longest_length() * 95 / 100, ITEMS_MAX);
    }
}

static void lists_of_any_lengths_have_a_true_one(void **)
{
    for (int round = 0; round < 40; round++) {
        fill_both(ITEMS_MAX);
        a.n >>= random() % 8;
        assert_in_range(found_length(INT64_MAX), 0, MIN(a.n, b.n));
    }
}

/* ---- Failure ---- */

static void past_the_budget_it_is_shorter_and_still_true(void **)
{
    int n_shorter = 0;

    for (int round = 0; round < 2000; round++) {
        fill_both(40);
        n_shorter += found_length(random() % 200) < longest_length();
    }
    assert_true(n_shorter > 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_a_longest_one_within_the_limits),
        cmocka_unit_test(piece_by_piece_it_is_nearly_as_long),
        cmocka_unit_test(lists_of_any_lengths_have_a_true_one),
        cmocka_unit_test(past_the_budget_it_is_shorter_and_still_true),
    };

    srandom(tier_seed());
    return cmocka_run_group_tests(tests, NULL, NULL);
}
