#include "fs/cmd/client/exposure.h"

#include <string.h>
#include <unistd.h>

/* The owner of a file can always read it, whatever its mode is. */
static bool is_wider(const struct stat *is, const struct stat *wanted)
{
    const mode_t shows = S_ISDIR(is->st_mode) ? S_IXGRP | S_IXOTH : S_IRGRP | S_IROTH;

    return is->st_uid != geteuid() && ((is->st_mode & ~wanted->st_mode & shows) ||
                                       (S_ISREG(is->st_mode) && !(wanted->st_mode & shows)));
}

static bool has_same_content(struct comparison *k, struct side *before, const char *path)
{
    struct side_entry e;
    struct stat st;

    return !side_stat(before, path, &e, &st) && !side_content(&e, st.st_mode, &k->old_bytes) &&
           !side_stat(k->new, path, &e, &st) && !side_content(&e, st.st_mode, &k->new_bytes) &&
           k->old_bytes.len == k->new_bytes.len &&
           (!k->old_bytes.len || !memcmp(k->old_bytes.data, k->new_bytes.data, k->old_bytes.len));
}

/* The tree is asked only about names that the source keeps from somebody. */
static int check_one(struct comparison *k, struct side *staged, struct side *before,
                     const struct change *x)
{
    const mode_t open = x->type == S_IFDIR ? S_IXGRP | S_IXOTH : S_IRGRP | S_IROTH;
    struct stat wanted, is;
    struct side_entry e;
    int error = side_stat(k->new, x->path, &e, &wanted);

    if (error || (wanted.st_mode & open) == open)
        return error ? compare_unreadable(k, k->new, x->path, error) : 0;
    error = side_stat(staged, x->path, &e, &is);
    if (error || !is_wider(&is, &wanted))
        return error ? compare_unreadable(k, staged, x->path, error) : 0;
    if (x->type == S_IFREG && !has_same_content(k, before, x->path))
        return client_fail(
            k->c,
            "nothing was changed: \"%s\" belongs to another user and has the mode %04o, so "
            "it would show a content of the mode %04o to more users; remove it first, or widen the "
            "source's mode",
            x->path, is.st_mode & 07777, wanted.st_mode & 07777);
    client_warn("\"%s\" belongs to another user, so it keeps the mode %04o and does not get %04o",
                x->path, is.st_mode & 07777, wanted.st_mode & 07777);
    return 0;
}

int exposure_check(struct comparison *k, struct side *staged, struct side *before)
{
    int status = 0;

    for (size_t i = 0; !status && i < k->changes.n; i++) {
        const struct change *x = &k->changes.list[i];

        if (x->kind == CHANGE_CHANGED && x->type != S_IFLNK)
            status = check_one(k, staged, before, x);
    }
    return status;
}
