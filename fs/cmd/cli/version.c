/* `quorumfs version`. */
#include <stdio.h>
#include <string.h>

#include "fs/cmd/base/table.h"
#include "fs/cmd/cli/help.h"

static const struct library {
    const char *name, *version, *linking;
    const char *source; /* Debian's source package and its version, or "-" */
} libraries[] = {
#include "fs/cmd/cli/libraries.inc" /* made by fs/package/libraries.cmake */
};

static void print_libraries(struct client *c)
{
    struct table table = {.c = c,
                          .columns = {{"LIBRARY"}, {"VERSION"}, {"LINKING"}, {"DEBIAN SOURCE"}}};

    for (size_t i = 0; i < sizeof libraries / sizeof *libraries; i++) {
        const struct library *l = &libraries[i];

        table_add(&table, (struct table_row){{l->name, l->version, l->linking, l->source}});
    }
    table_print(&table);
}

/* The command ignores all other words, so they are not parsed as options. "--ver" may be short for
 * --version. */
static bool is_verbose(const struct client *c)
{
    for (char *const *arg = c->argv; *arg; arg++)
        if (strlen(*arg) >= strlen("--verb") && !strncmp(*arg, "--verbose", strlen(*arg)))
            return true;
    return false;
}

int help_version(struct client *c)
{
    printf("quorumfs %s\n", QFS_VERSION);
    if (is_verbose(c))
        print_libraries(c);
    return 0;
}
