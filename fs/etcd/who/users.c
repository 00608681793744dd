#include "fs/etcd/who/users.h"

#include <crypt.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

enum { DIGEST_MIN = 22 }; /* letters behind the salt; MD5 has the fewest */

/* Cuts the last field off. From the right, since the name of a certificate may have colons. */
static char *last_field(char *line)
{
    char *colon = strrchr(line, ':');

    if (!colon)
        return NULL;
    *colon = 0;
    return colon + 1;
}

static bool parse_id(const char *text, uint32_t *out)
{
    char *end;
    const unsigned long long n = strtoull(text, &end, 10);

    *out = (uint32_t)n;
    return isdigit((unsigned char)*text) && !*end && n < UINT32_MAX;
}

bool users_is_hash(const char *hash)
{
    return *hash == '$' && strlen(hash) <= USERS_HASH_MAX && !strpbrk(hash, ": \t\r\n") &&
           strchr(hash + 1, '$') != strrchr(hash, '$') && strchr(hash + 1, '$') &&
           strlen(strrchr(hash, '$') + 1) >= DIGEST_MIN &&
           crypt_checksalt(hash) != CRYPT_SALT_INVALID;
}

/* These three return what is wrong with the line, or NULL. */
static const char *parse_ids(const char *uid, char *groups, struct user *out)
{
    if (!*out->name || strlen(out->name) > USERS_NAME_MAX)
        return "a name must have 1 to 128 bytes";
    if (!parse_id(uid, &out->uid))
        return "its UID is not a number";
    for (char *group; (group = strsep(&groups, ","));)
        if (out->n_groups == USERS_GROUPS_MAX ||
            !parse_id(lines_trim(group), &out->groups[out->n_groups++]))
            return "its groups are not 1 to 64 numbers";
    return NULL;
}

/* The roles move one byte to the front, onto the end of the empty UID. That makes room for the
 * empty string behind them. */
static const char *parse_roles(char *name, char *roles, struct user *out)
{
    static const char fault[] =
        "a name must have 1 to 128 bytes, and each % must be followed by two hex digits";
    char *to = roles - 1;

    out->by_roles = true;
    out->n_groups = 1;
    out->roles = to;
    if (!lines_unescape_name(name))
        return fault;
    for (char *rest = *lines_trim(roles) ? roles : NULL; rest;) {
        char *role = lines_trim(strsep(&rest, ","));
        size_t size;

        if (!lines_unescape_name(role))
            return fault;
        size = strlen(role) + 1;
        to = (char *)memmove(to, role, size) + size;
    }
    *to = 0;
    return NULL;
}

static const char *parse_line(char *line, struct user *out)
{
    char *hash = last_field(line), *list = last_field(line), *uid = last_field(line);
    char *name = lines_trim(line);

    if (!hash || !list || !uid)
        return "it is neither NAME:UID:GID,...:HASH nor NAME::ROLE,...:HASH";
    hash = lines_trim(hash);
    uid = lines_trim(uid);
    *out = (struct user){.name = name, .hash = users_is_hash(hash) ? hash : "", .roles = ""};
    if (!*out->hash && strlen(hash) > 1 && *hash != '!' && *hash != '*')
        return "its HASH is neither * nor a crypt(3) hash: create one with openssl passwd -6";
    return *uid ? parse_ids(uid, list, out) : parse_roles(name, list, out);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct user *)a)->name, ((const struct user *)b)->name);
}

static int by_standing(const void *one, const void *other)
{
    const struct user *a = one, *b = other;

    return a->is_ambiguous != b->is_ambiguous ? a->is_ambiguous - b->is_ambiguous : by_name(a, b);
}

/* Sorts the users, and sets those aside whose name has several lines. */
static void sort(struct users *users, struct buf *faults)
{
    struct user *all = users->all;

    qsort(all, users->n, sizeof *all, by_name);
    for (size_t i = 1; i < users->n; i++)
        if (!by_name(&all[i - 1], &all[i]))
            all[i - 1].is_ambiguous = all[i].is_ambiguous = true;
    qsort(all, users->n, sizeof *all, by_standing);
    for (; users->n && all[users->n - 1].is_ambiguous; users->n--)
        users->n_ambiguous++;
    if (users->n_ambiguous && !faults->len)
        buf_printf(faults, "\"%s\" has several lines, so all of them are ignored: keep only one",
                   all[users->n].name);
}

int users_parse(const uint8_t *text, size_t len, struct users *out, struct buf *faults)
{
    struct lines lines;
    size_t cap = 0, n_others = 0;
    int err = lines_open(&lines, text, len, faults);

    *out = (struct users){.strings = lines.copy};
    for (char *line; !err && (line = lines_next(&lines));) {
        struct user user;
        const char *fault = parse_line(line, &user);

        user.place = lines.place;
        n_others += fault || !user.by_roles;
        if (fault)
            lines_refuse(&lines, fault, faults);
        else if (!(err = ARRAY_RESERVE(out->all, cap, out->n + 1)))
            out->all[out->n++] = user;
    }
    out->only_roles = out->n && !n_others;
    if (out->n)
        sort(out, faults);
    return err;
}

void users_free(struct users *users)
{
    free(users->all);
    free(users->strings);
    *users = (struct users){0};
}

struct user *users_find(const struct users *users, const char *name)
{
    const struct user key = {.name = name};

    return users->n ? bsearch(&key, users->all, users->n, sizeof key, by_name) : NULL;
}

bool users_are_many(const struct users *users, const char *name)
{
    const struct user key = {.name = name};

    return users->n_ambiguous &&
           bsearch(&key, users->all + users->n, users->n_ambiguous, sizeof key, by_name);
}

bool users_are_equal(const struct user *a, const struct user *b)
{
    return !strcmp(a->name, b->name) && !strcmp(a->hash, b->hash) && a->by_roles == b->by_roles &&
           a->uid == b->uid && a->n_groups == b->n_groups &&
           !memcmp(a->groups, b->groups, a->n_groups * sizeof *a->groups);
}

bool user_has_role(const struct user *user, const char *name)
{
    USER_EACH_ROLE(user, role)
        if (!strcmp(role, name))
            return true;
    return false;
}

static int print_role(const char *role, bool *first, struct buf *out)
{
    const int err = *first ? 0 : buf_printf(out, ",");

    *first = false;
    return err ? err : lines_escape_name(role, out);
}

int user_print(const struct user *user, const char *with, const char *without, struct buf *out)
{
    bool first = true;
    int err = user->by_roles ? lines_escape_name(user->name, out) || buf_printf(out, "::")
                             : buf_printf(out, "%s:%u:", user->name, user->uid);

    for (size_t i = 0; !err && !user->by_roles && i < user->n_groups; i++)
        err = buf_printf(out, "%s%u", i ? "," : "", user->groups[i]);
    USER_EACH_ROLE(user, role)
        if (!err && (!without || strcmp(role, without) != 0))
            err = print_role(role, &first, out);
    if (!err && with)
        err = print_role(with, &first, out);
    return err || buf_printf(out, ":%s\n", *user->hash ? user->hash : "*") ? QE_NOMEM : 0;
}
