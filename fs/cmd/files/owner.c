#include "fs/cmd/files/owner.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool take_number(const char *text, uint32_t *out)
{
    const unsigned long long number = *text ? strtoull(text, NULL, 10) : OWNER_ANY;

    *out = (uint32_t)number;
    return !text[strspn(text, "0123456789")] && number <= OWNER_ANY;
}

int owner_parse(struct client *c, const char *text, struct owner *out)
{
    char *group = client_format(c, "%s", strcmp(text, "keep") ? text : "");
    const char *user = strsep(&group, ":");
    const struct passwd *account;
    const struct group *team;

    if (!*text)
        return client_usage(c, "--owner is empty: allowed are USER:GROUP and keep");
    if (!take_number(user, &out->uid)) {
        account = getpwnam(user);
        if (!account)
            return client_usage(c, "bad value \"%s\" for --owner: this machine has no user \"%s\"",
                                text, user);
        out->uid = account->pw_uid;
    }
    if (take_number(group ? group : "", &out->gid) || !group)
        return 0;
    team = getgrnam(group);
    if (!team)
        return client_usage(c, "bad value \"%s\" for --owner: this machine has no group \"%s\"",
                            text, group);
    out->gid = team->gr_gid;
    return 0;
}

void owner_warn_of_changes(struct comparison *k, struct side *before, const char *top)
{
    const char *first = NULL;
    struct stat of_top, was, is;
    struct side_entry e;
    size_t n = 0;

    if (side_stat(before, top, &e, &of_top))
        of_top = (struct stat){0};
    for (size_t i = 0; i < k->changes.n; i++) {
        const struct change *x = &k->changes.list[i];

        was = of_top;
        if (x->kind == CHANGE_REMOVED || !path_is_within(x->path, top) ||
            side_stat(k->new, x->path, &e, &is) ||
            (x->kind == CHANGE_CHANGED && side_stat(before, x->path, &e, &was)))
            continue;
        if ((was.st_uid != is.st_uid || (x->kind == CHANGE_CHANGED && was.st_gid != is.st_gid)) &&
            n++ == 0)
            first =
                client_format(k->c, "\"%s\" gets the owner %u:%u of its source instead of %u:%u",
                              x->path, is.st_uid, is.st_gid, was.st_uid, was.st_gid);
    }
    if (first)
        client_warn("%s%s; --owner keep prevents that", first,
                    n > 1 ? client_format(k->c, ", and %zu more change theirs", n - 1) : "");
}

static bool has_other_group(const struct stat *was, const struct stat *is)
{
    return is->st_gid != OWNER_ANY && is->st_gid != was->st_gid;
}

bool owner_has_more_readers(const struct stat *was, const struct stat *is)
{
    /* Who may search a directory can read the files in it, even without listing them. */
    const mode_t group = S_ISDIR(is->st_mode) ? S_IXGRP : S_IRGRP;
    const mode_t others = S_ISDIR(is->st_mode) ? S_IXOTH : S_IROTH;

    if (S_ISLNK(is->st_mode) || (was->st_mode & S_IFMT) != (is->st_mode & S_IFMT))
        return false;
    if (is->st_mode & ~was->st_mode & (group | others))
        return true;
    return is->st_mode & group && !(was->st_mode & others) && has_other_group(was, is);
}

bool owner_is_better_example(const struct stat *st, const struct stat *chosen)
{
    return S_ISREG(st->st_mode) && S_ISDIR(chosen->st_mode);
}

void owner_warn_of_file(struct client *c, const char *path, const struct stat *was,
                        const struct stat *is, size_t n, const char *advice)
{
    const char *group = has_other_group(was, is) ? client_format(c, ", and its group from %u to %u",
                                                                 was->st_gid, is->st_gid)
                                                 : "";

    client_warn("more users can read %s\"%s\"%s: its mode goes from %03o to %03o%s; %s",
                S_ISDIR(is->st_mode) ? "the files in " : "", *path ? path : ".",
                n > 1 ? client_format(c, " (and %zu more)", n - 1) : "", was->st_mode & 0777,
                is->st_mode & 0777, group, advice);
}

void owner_warn_of_readers(struct comparison *k, struct side *before, const char *advice)
{
    struct stat first_was = {0}, first_is = {0};
    const char *first = NULL;
    size_t n = 0;

    for (size_t i = 0; i < k->changes.n; i++) {
        const struct change *x = &k->changes.list[i];
        struct side_entry e;
        struct stat was, is;

        if (x->kind != CHANGE_CHANGED || x->same || side_stat(before, x->path, &e, &was) ||
            side_stat(k->new, x->path, &e, &is) || (!k->owners && was.st_uid != geteuid()))
            continue;
        is.st_gid = k->owners ? is.st_gid : OWNER_ANY;
        if (!owner_has_more_readers(&was, &is))
            continue;
        n++;
        if (first && !owner_is_better_example(&is, &first_is))
            continue;
        first = x->path;
        first_was = was;
        first_is = is;
    }
    if (first)
        owner_warn_of_file(k->c, first, &first_was, &first_is, n, advice);
}
