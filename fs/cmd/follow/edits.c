#include "fs/cmd/follow/edits.h"

#include <fcntl.h>
#include <string.h>
#include <xxhash.h>

#include "fs/cmd/follow/walk.h"

/* The time of the last change of status is of no use, because each new copy links the file. */
uint64_t edits_stamp(const char *path, const struct stat *st)
{
    const uint64_t facts[] = {st->st_mode,
                              st->st_uid,
                              st->st_gid,
                              st->st_ino,
                              (uint64_t)st->st_size,
                              (uint64_t)st->st_mtim.tv_sec,
                              (uint64_t)st->st_mtim.tv_nsec};
    const size_t size = S_ISDIR(st->st_mode) ? 3 * sizeof *facts : sizeof facts;

    return XXH3_64bits_withSeed(facts, size, XXH3_64bits(path, strlen(path))) | 1;
}

static int add_entry(struct walk *w, const char *name, mode_t type)
{
    struct stat st;

    (void)type;
    if (!fstatat(w->at.fd, name, &st, AT_SYMLINK_NOFOLLOW))
        *(uint64_t *)w->data += edits_stamp(buf_cstr(&w->path), &st);
    return 0;
}

uint64_t edits_sum(int dir, const char *name)
{
    uint64_t sum = 0;

    (void)walk(&(struct walk){.enter = add_entry, .data = &sum}, dir, name); /* then it differs */
    return sum;
}

uint64_t edits_sum_of(const struct changes *changes, enum change_kind but, struct side *copy)
{
    uint64_t sum = 0;

    for (const struct change *x = changes->list; x && x < changes->list + changes->n; x++) {
        struct side_entry e;
        struct stat st;

        if (x->kind != but && !side_stat(copy, x->path, &e, &st))
            sum += edits_stamp(side_below(copy, x->path), &st);
    }
    return sum;
}
