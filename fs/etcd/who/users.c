#include "fs/etcd/who/users.h"

#include <crypt.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/err.h"

enum { LINE_MAX_LEN = 2047, DIGEST_MIN = 22 /* letters behind the salt; MD5 has the fewest */ };

static char *trimmed(char *text)
{
    size_t len = strlen(text += strspn(text, " \t"));

    while (len && isblank((unsigned char)text[len - 1]))
        text[--len] = 0;
    return text;
}

/* Cuts the last field off. From the right, since the name of a certificate may have colons. */
static char *last_field(char *line)
{
    char *colon = strrchr(line, ':');

    if (!colon)
        return NULL;
    *colon = 0;
    return trimmed(colon + 1);
}

static bool parse_id(const char *text, uint32_t *out)
{
    char *end;
    const unsigned long long n = strtoull(text, &end, 10);

    *out = (uint32_t)n;
    return isdigit((unsigned char)*text) && !*end && n < UINT32_MAX;
}

/* The hash is the key of the user's tokens, so it must not be one that can be guessed. */
static bool is_real_hash(const char *hash)
{
    return *hash == '$' && strlen(hash) <= USERS_HASH_MAX &&
           strchr(hash + 1, '$') != strrchr(hash, '$') && strchr(hash + 1, '$') &&
           strlen(strrchr(hash, '$') + 1) >= DIGEST_MIN &&
           crypt_checksalt(hash) != CRYPT_SALT_INVALID;
}

/* Returns what is wrong with the line, or NULL. */
static const char *parse_line(char *line, struct user *out)
{
    char *hash = last_field(line), *groups = last_field(line), *uid = last_field(line), *group;
    const char *name = trimmed(line);

    *out = (struct user){0};
    if (!hash || !groups || !uid)
        return "it is not NAME:UID:GID,...:HASH";
    if (!*name || strlen(name) > USERS_NAME_MAX)
        return "a name has 1 to 128 bytes";
    if (!parse_id(uid, &out->uid))
        return "its UID is no number";
    while ((group = strsep(&groups, ",")))
        if (out->n_groups == USERS_GROUPS_MAX ||
            !parse_id(trimmed(group), &out->groups[out->n_groups++]))
            return "its groups are not 1 to 64 numbers";
    strcpy(out->name, name);
    if (is_real_hash(hash))
        strcpy(out->hash, hash);
    else if (strlen(hash) > 1 && *hash != '!' && *hash != '*')
        return "its HASH is neither one of crypt(3), as from openssl passwd -6, nor *";
    return NULL;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b); /* a user begins with its name */
}

static void drop_ambiguous(struct users *users, struct buf *faults)
{
    size_t kept = 0;

    for (size_t i = 0, end; i < users->n; i = end) {
        for (end = i + 1; end < users->n && !by_name(&users->all[i], &users->all[end]);)
            end++;
        if (end == i + 1)
            users->all[kept++] = users->all[i];
        else if (!faults->len)
            buf_printf(faults, "\"%s\" has several lines, and none of them counts",
                       users->all[i].name);
    }
    users->n = kept;
}

int users_parse(const uint8_t *text, size_t len, struct users *out, struct buf *faults)
{
    size_t cap = 0, at = len >= 3 && !memcmp(text, "\xEF\xBB\xBF", 3) ? 3 : 0;

    *out = (struct users){0};
    if (len && memchr(text, 0, len)) {
        buf_printf(faults, "it is no text in UTF-8");
        return QE_INVAL;
    }
    for (unsigned number = 1; at < len; number++) {
        char copy[LINE_MAX_LEN + 1] = "", *line;
        const char *fault = "it is too long";
        size_t n = 0;

        while (at + n < len && text[at + n] != '\n' && text[at + n] != '\r')
            n++;
        memcpy(copy, text + at, n < LINE_MAX_LEN ? n : LINE_MAX_LEN);
        at += n + 1 + (at + n + 1 < len && text[at + n] == '\r' && text[at + n + 1] == '\n');
        line = trimmed(copy);
        if (!*line || *line == '#')
            continue;
        if (ARRAY_RESERVE(out->all, cap, out->n + 1))
            return QE_NOMEM;
        if (n <= LINE_MAX_LEN)
            fault = parse_line(line, &out->all[out->n]);
        if (!fault)
            out->n++;
        else if (!faults->len)
            buf_printf(faults, "line %u does not count: %s", number, fault);
    }
    if (out->n)
        qsort(out->all, out->n, sizeof *out->all, by_name);
    drop_ambiguous(out, faults);
    return 0;
}

struct user *users_find(const struct users *users, const char *name)
{
    return users->n ? bsearch(name, users->all, users->n, sizeof *users->all, by_name) : NULL;
}

bool users_are_equal(const struct user *a, const struct user *b)
{
    return !strcmp(a->name, b->name) && !strcmp(a->hash, b->hash) && a->uid == b->uid &&
           a->n_groups == b->n_groups &&
           !memcmp(a->groups, b->groups, a->n_groups * sizeof *a->groups);
}
