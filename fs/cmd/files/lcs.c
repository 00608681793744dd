/* The linear-space algorithm of E. Myers, "An O(ND) Difference Algorithm and Its Variations"
 * (1986). Two searches begin at the two ends of the lists, and the lists are split where they meet.
 *
 * A point (x, y) stands behind x items of a and y items of b, and lies on the diagonal x - y. */
#include "fs/cmd/files/lcs.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

enum { UNREACHED = -1 };

struct point {
    long x, y;
};

/* A search counts its points from the end at which it begins. */
struct search {
    const uint32_t *a, *b; /* the first items that it meets */
    long step;             /* to the next item: 1 or -1 */
    long n, m;             /* the lengths of a and b */
    long *reach;           /* for each diagonal, the greatest x so far; or UNREACHED */
    struct point best;     /* the one that has the most items behind it */
};

static struct lcs_list slice(struct lcs_list list, long from, long to)
{
    assert(0 <= from && from <= to && to <= list.n);
    return (struct lcs_list){list.items + from, list.is_common + from, to - from};
}

/* Marks the equal items at both ends, and takes them off the lists. */
static void trim(struct lcs_list *a, struct lcs_list *b)
{
    long head = 0;

    for (; head < MIN(a->n, b->n) && a->items[head] == b->items[head]; head++)
        a->is_common[head] = b->is_common[head] = true;
    *a = slice(*a, head, a->n);
    *b = slice(*b, head, b->n);
    while (a->n > 0 && b->n > 0 && a->items[a->n - 1] == b->items[b->n - 1])
        a->is_common[--a->n] = b->is_common[--b->n] = true;
}

/* Extends a search that has made `edits - 1` edits by one more. Returns what that has cost. */
static int64_t extend(struct search *search, long edits)
{
    struct search s = *search; /* a copy stays in registers */
    int64_t cost = 0;

    s.reach[-edits - 1] = s.reach[edits + 1] = UNREACHED;
    for (long k = -edits; k <= edits; k += 2) {
        const long by_removal = s.reach[k - 1] + 1, by_insertion = s.reach[k + 1];
        long x = s.reach[k];

        if (by_removal > 0 && by_removal <= s.n)
            x = MAX(x, by_removal);
        if (by_insertion - k <= s.m)
            x = MAX(x, by_insertion);
        if (x == UNREACHED)
            continue;
        for (; x < s.n && x - k < s.m && s.a[x * s.step] == s.b[(x - k) * s.step]; x++)
            cost++;
        s.reach[k] = x;
        if (2 * x - k > s.best.x + s.best.y)
            s.best = (struct point){x, x - k};
    }
    search->best = s.best;
    return cost + edits;
}

/* Whether the two searches overlap on a diagonal. `at` then gets a point of a shortest path. */
static bool meet(const struct search *ahead, const struct search *back, long edits,
                 struct point *at)
{
    const long shift = ahead->n - ahead->m;

    if (ahead->best.x + ahead->best.y + back->best.x + back->best.y < ahead->n + ahead->m)
        return false;
    for (long k = -edits; k <= edits; k += 2) {
        const long x = ahead->reach[k];

        if (x == UNREACHED || labs(shift - k) > edits || x + back->reach[shift - k] < ahead->n)
            continue;
        *at = (struct point){x, x - k};
        return true;
    }
    return false;
}

/* Returns where the searches meet, or else the furthest point that one of them has reached. The
 * lists are trimmed, and not empty. */
static struct point find_split(struct lcs_list a, struct lcs_list b, int64_t *budget)
{
    enum { MIDDLE = LCS_EDITS_MAX + 1 };
    long diagonals[2][2 * MIDDLE + 1];
    struct search ahead = {a.items, b.items, 1, a.n, b.n, diagonals[0] + MIDDLE};
    struct search back = {a.items + a.n - 1,    b.items + b.n - 1, -1, a.n, b.n,
                          diagonals[1] + MIDDLE};
    struct point at;

    ahead.reach[-1] = ahead.reach[1] = back.reach[-1] = back.reach[1] = UNREACHED;
    ahead.reach[0] = back.reach[0] = 0;
    for (long edits = 1; edits <= LCS_EDITS_MAX; edits++) {
        *budget -= extend(&ahead, edits) + extend(&back, edits);
        if (meet(&ahead, &back, edits, &at))
            return at;
        if (*budget <= 0)
            break;
    }
    if (ahead.best.x + ahead.best.y >= back.best.x + back.best.y)
        return ahead.best;
    return (struct point){a.n - back.best.x, b.n - back.best.y};
}

/* Only the smaller part is a recursive call, so the depth is logarithmic. */
static void mark(struct lcs_list a, struct lcs_list b, int64_t *budget)
{
    for (trim(&a, &b); a.n > 0 && b.n > 0 && *budget > 0; trim(&a, &b)) {
        const struct point at = find_split(a, b, budget);
        const struct lcs_list as[] = {slice(a, 0, at.x), slice(a, at.x, a.n)};
        const struct lcs_list bs[] = {slice(b, 0, at.y), slice(b, at.y, b.n)};
        const bool smaller = 2 * (at.x + at.y) > a.n + b.n;

        assert(as[smaller].n + bs[smaller].n > 0);
        mark(as[smaller], bs[smaller], budget);
        a = as[!smaller];
        b = bs[!smaller];
    }
}

void lcs_mark(struct lcs_list a, struct lcs_list b, int64_t budget)
{
    mark(a, b, &budget);
}
