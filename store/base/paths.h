/* Paths as text. */
#ifndef QFS_BASE_PATHS_H
#define QFS_BASE_PATHS_H

#include <stdio.h>
#include <string.h>

/* Whether a path is `top` or below it. Every path is within "". */
static inline bool path_is_within(const char *path, const char *top)
{
    const size_t len = strlen(top);

    return len == 0 || (!strncmp(path, top, len) && (!path[len] || path[len] == '/'));
}

/* The caller frees it. NULL: out of memory. */
static inline char *path_join(const char *dir, const char *name)
{
    char *path;

    return asprintf(&path, "%s/%s", dir, name) < 0 ? NULL : path;
}

#endif
