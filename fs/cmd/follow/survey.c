#include "fs/cmd/follow/survey.h"

#include <string.h>
#include <xxhash.h>

/* False: it is removed, or cannot be read. k->new_bytes gets the content. */
static bool read_new(struct comparison *k, const struct change *x, struct stat *st)
{
    struct side_entry e;

    buf_clear(&k->new_bytes);
    return x->kind != CHANGE_REMOVED && !side_stat(k->new, x->path, &e, st) &&
           (S_ISDIR(st->st_mode) || !side_content(&e, st->st_mode, &k->new_bytes));
}

struct facts {
    uint64_t mode, uid, gid, hash;
};

/* All are 0 if it is removed, or cannot be read. */
static struct facts facts_of_new(struct comparison *k, const struct change *x)
{
    const struct path_entry *listed =
        k->new->listing ? path_listing_find(k->new->listing, x->path) : NULL;
    struct stat st;

    if (listed && !side_check_readable(listed))
        return (struct facts){listed->mode, listed->uid, listed->gid, listed->hash};
    if (!read_new(k, x, &st))
        return (struct facts){0};
    return (struct facts){st.st_mode, st.st_uid, st.st_gid,
                          listing_hash(k->new_bytes.data, k->new_bytes.len)};
}

uint64_t survey_hash(struct comparison *k, const struct change *x, const char *name)
{
    const struct facts facts = facts_of_new(k, x);

    return XXH3_64bits_withSeed(&facts, sizeof facts, XXH3_64bits(name, strlen(name)));
}

uint64_t survey_sum(struct comparison *k)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < k->changes.n; i++)
        sum += survey_hash(k, &k->changes.list[i], k->changes.list[i].path);
    return sum | 1;
}

bool survey_has_same_content(struct comparison *k, const struct change *x)
{
    struct side_entry e;
    struct stat st;

    if (x->type == S_IFDIR)
        return true;
    return !side_stat(k->old, x->path, &e, &st) && !side_content(&e, st.st_mode, &k->old_bytes) &&
           listing_hash(k->old_bytes.data, k->old_bytes.len) == facts_of_new(k, x).hash;
}

/* It goes by the text alone. `below` is the path of the link from the top. */
static bool leaves(const char *below, const char *target)
{
    int depth = 0;

    for (const char *p = below; *p; p++)
        depth += *p == '/';
    for (const char *p = target; *target != '/' && *p && depth >= 0; p += strspn(p, "/")) {
        const size_t len = strcspn(p, "/");

        depth += len == 2 && !strncmp(p, "..", 2) ? -1 : len == 1 && *p == '.' ? 0 : 1;
        p += len;
    }
    return *target == '/' || depth < 0;
}

void survey_warn_of_links(struct comparison *k)
{
    size_t n = 0;

    for (size_t i = 0; i < k->changes.n; i++) {
        const struct change *x = &k->changes.list[i];
        struct stat st;

        if (x->type != S_IFLNK || !read_new(k, x, &st) ||
            !leaves(side_below(k->old, x->path), buf_cstr(&k->new_bytes)))
            continue;
        if (n++ == 0)
            client_warn(
                "the link \"%s\" leads out of the copy, to \"%s\": its target is not copied",
                x->path, buf_cstr(&k->new_bytes));
    }
    if (n > 1)
        client_warn(
            "%zu more symbolic links lead out of the copy, and their targets are not copied",
            n - 1);
}
