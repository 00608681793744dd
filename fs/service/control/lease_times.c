/* The contents of the files `ttl` and `remaining` of a lease. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "fs/service/control/files.h"
#include "store/base/units.h"

int control__print_ttl(struct buf *out, int64_t ns)
{
    char decimals[16];
    size_t n;

    if (ns % SECOND == 0)
        return buf_printf(out, "%" PRId64 "\n", ns / SECOND);
    snprintf(decimals, sizeof decimals, "%09" PRId64, ns % SECOND);
    for (n = strlen(decimals); decimals[n - 1] == '0'; n--)
        ;
    return buf_printf(out, "%" PRId64 ".%.*s\n", ns / SECOND, (int)n, decimals);
}

int control__print_remaining(struct buf *out, int64_t ns)
{
    return buf_printf(out, "%" PRId64 "\n", ns > 0 ? (ns + SECOND - 1) / SECOND : 0);
}
