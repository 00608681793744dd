/* Takes one step in the data directory of a stopped member, for flushes.bats.
 *
 *   dirscript aside DIR     sets the database aside
 *   dirscript repair DIR    repairs the log in DIR after a crash
 *   dirscript replace DIR   puts DIR/next in the place of the member, and keeps the old files */
#include <stdio.h>
#include <string.h>

#include "replica/dir/segment.h"
#include "replica/dir/successor.h"
#include "store/aside.h"
#include "store/base/err.h"

static int replace(const char *path, struct buf *why)
{
    struct dir d = {.lock_fd = -1};
    int err = dir_init(&d, path);

    if (!err)
        err = successor_seal_keeping(&d, why);
    if (!err)
        err = successor_take(&d, why);
    dir_fini(&d);
    return err;
}

int main(int argc, char **argv)
{
    struct buf why = {0};
    unsigned number;
    int err;

    invariant(argc == 3);
    if (strcmp(argv[1], "aside") == 0)
        err = store_set_aside(argv[2], argv[2], &number, &why);
    else if (strcmp(argv[1], "repair") == 0)
        err = segment_repair(argv[2], NULL, &why);
    else
        err = replace(argv[2], &why);
    if (err)
        fprintf(stderr, "%s: %s\n", qfs_strerror(err), buf_cstr(&why));
    buf_fini(&why);
    return err != 0;
}
