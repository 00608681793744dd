/* What a test in C has to know of the run that it is in. tests/README.md explains the two tiers. */
#ifndef QFS_TESTS_TIER_H
#define QFS_TESTS_TIER_H

#include <stdlib.h>

/* Whether this is the hunt. Only the hunt may limit a time or a rate. */
static inline bool tier_is_long(void)
{
    const char *value = getenv("QFS_LONG");

    return value && *value;
}

/* The seed of all that is random: QFS_SEED, or 1. */
static inline unsigned tier_seed(void)
{
    const char *value = getenv("QFS_SEED");

    return value && *value ? (unsigned)strtoul(value, NULL, 10) : 1;
}

/* Where temporary directories go. */
static inline const char *tier_tmpdir(void)
{
    const char *value = getenv("TMPDIR");

    return value && *value ? value : "/tmp";
}

#endif
