#include "fs/common/report/majority.h"

#include <string.h>

static bool is_there(const struct replica_member *m, uint32_t self)
{
    return m->id == self || strcmp(m->state, "unreachable") != 0;
}

/* Returns how many voters answer. */
static size_t count_voters(const struct replica_member *all, size_t n, uint32_t self, size_t *voters)
{
    size_t there = 0;

    *voters = 0;
    for (size_t i = 0; i < n; i++) {
        *voters += !strcmp(all[i].role, "voter");
        there += !strcmp(all[i].role, "voter") && is_there(&all[i], self);
    }
    return there;
}

int majority_spare_of(size_t voters, size_t there)
{
    return there > voters / 2 ? (int)(there - voters / 2 - 1) : -1;
}

int majority_spare(const struct replica_member *all, size_t n, uint32_t self)
{
    size_t voters, there = count_voters(all, n, self, &voters), able = 0;

    for (size_t i = 0; i < n; i++)
        able += !strcmp(all[i].role, "voter") && all[i].carries;
    return able > voters / 2 ? majority_spare_of(voters, able) : there > voters / 2 ? 0 : -1;
}

static bool has_one_way_voter(const struct replica_member *all, size_t n, uint32_t self)
{
    for (size_t i = 0; i < n; i++)
        if (!strcmp(all[i].role, "voter") && !is_there(&all[i], self) && all[i].is_one_way)
            return true;
    return false;
}

bool majority_lacks(const struct replica_member *all, size_t n, uint32_t self, struct buf *out)
{
    size_t voters, there = count_voters(all, n, self, &voters), named = 0;

    if (there > voters / 2 || voters == 0)
        return false;
    buf_printf(out, "waits for a majority: ");
    for (size_t i = 0; i < n; i++) {
        if (strcmp(all[i].role, "voter") != 0 || is_there(&all[i], self))
            continue;
        named++;
        buf_printf(out, "%s%s", named == 1 ? "" : named == voters - there ? " and " : ", ", all[i].address);
    }
    buf_printf(out, named == 1 ? " does not answer" : " do not answer");
    for (size_t i = 0; i < n; i++)
        if (all[i].refused && !is_there(&all[i], self))
            buf_printf(out, "; %s: %s", all[i].address, all[i].why);
    if (has_one_way_voter(all, n, self))
        buf_printf(out, "; " MAJORITY_ONE_WAY);
    return true;
}
