#include "replica/parts/rules.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "replica/replica.h"
#include "store/base/hex.h"

#define BLANKS " \t\r"

/* ---- Names and paths ---- */

bool part_name_ok(const char *name)
{
    return *name != '.' && store_lease_name_ok(name, strlen(name));
}

static bool is_dots(const char *name, size_t len)
{
    return len <= 2 && strspn(name, ".") >= len;
}

bool part_path_is_plain(const char *path)
{
    for (const char *p = path;; p++) {
        const size_t len = strcspn(p, "/");

        if (is_dots(p, len) || len > STORE_NAME_MAX)
            return false;
        p += len;
        if (!*p)
            return p - path <= PART_PATH_MAX;
    }
}

bool part_is_within(const char *path, const char *top)
{
    const size_t len = strlen(top);

    return len == 0 || (!strncmp(path, top, len) && (!path[len] || path[len] == '/'));
}

static int append_name(const char *text, size_t len, const char *name, struct buf *out)
{
    int err = 0;

    for (size_t i = 0; !err && i < len; i++) {
        const bool is_name = name && !strncmp(text + i, "%h", 2);

        err = is_name ? buf_printf(out, "%s", name) : buf_append(out, text + i, 1);
        i += is_name;
    }
    return err;
}

const char *part_path_take(const char *text, const char *name, struct buf *out)
{
    const size_t begin = out->len;

    for (const char *p = text; *p; p += strspn(p, "/")) {
        const size_t len = strcspn(p, "/");

        if (len == 2 && is_dots(p, len))
            return "it has \"..\" in it";
        if (!is_dots(p, len) &&
            ((out->len > begin && buf_append(out, "/", 1)) || append_name(p, len, name, out)))
            return "there is no memory for it";
        p += len;
    }
    return out->len > begin && !part_path_is_plain(buf_cstr(out) + begin) ? "it is too long" : NULL;
}

const char *part_grant_take(const char *text, const char *name, struct buf *out)
{
    const size_t begin = out->len;
    const char *fault = part_path_take(text, name, out), *path = buf_cstr(out) + begin;

    if (fault || !*path)
        return fault ? fault : "it is the root: a machine that may have everything is a reader";
    if (strchr(path, '\n') || strchr(BLANKS, *path) || strchr(BLANKS, path[strlen(path) - 1]))
        return "it has a line break, or a blank at one end";
    return *path == '.' ? "it begins with a dot" : NULL;
}

int part_key_of(const char *name, const uint8_t print[STORE_KEY_SIZE], uint8_t out[STORE_KEY_SIZE])
{
    struct buf both = {0};
    int err = buf_append(&both, name, strlen(name) + 1);

    if (!err)
        err = buf_append(&both, print, STORE_KEY_SIZE);
    if (!err && !EVP_Digest(both.data, both.len, out, NULL, EVP_sha256(), NULL))
        err = replica_openssl_error();
    buf_fini(&both);
    return err;
}

void part_until_text(int64_t time_s, char out[PART_UNTIL_SIZE])
{
    const time_t t = (time_t)time_s;
    struct tm tm;

    if (!gmtime_r(&t, &tm) || !strftime(out, PART_UNTIL_SIZE, "%Y-%m-%dT%H:%M:%SZ", &tm))
        *out = 0;
}

/* ---- The file ---- */

static const char *take_until(const char *text, struct part_rules *out)
{
    struct tm tm = {0};
    const char *end = strptime(text, "%Y-%m-%d", &tm);
    int64_t time_s;

    if (end && *end)
        end = strptime(end, "T%H:%M:%SZ", &tm);
    time_s = end && !*end ? timegm(&tm) : 0;
    if (time_s <= 0)
        return "a time is written as 2027-01-31 or 2027-01-31T12:00:00Z";
    out->until_s = out->until_s && out->until_s < time_s ? out->until_s : time_s;
    return NULL;
}

static const char *take_rule(const char *name, bool writes, const char *text,
                             struct part_rules *out)
{
    struct buf path = {0};
    const char *fault = out->n == PART_PATHS_MAX ? "a line has at most 64 paths"
                                                 : part_grant_take(text, name, &path);
    struct part_rule *list = fault ? NULL : realloc(out->list, (out->n + 1) * sizeof *list);
    char *copy = list ? strdup(buf_cstr(&path)) : NULL;

    buf_fini(&path);
    out->list = list ? list : out->list;
    if (copy)
        out->list[out->n++] = (struct part_rule){writes, copy};
    return fault || copy ? fault : "there is no memory for it";
}

/* NULL, or what is wrong with the line. */
static const char *take_line(const char *name, char *line, struct part_rules *out, bool *has_key)
{
    char *word = line + strspn(line, BLANKS), *value = word + strcspn(word, BLANKS);
    char *end = value + strlen(value);

    while (end > value && strchr(BLANKS, end[-1]))
        *--end = 0;
    if (*value)
        *value++ = 0;
    value += strspn(value, BLANKS);
    if (!*word || *word == '#')
        return NULL;
    if (!strcmp(word, "read") || !strcmp(word, "write"))
        return take_rule(name, *word == 'w', value, out);
    if (!strcmp(word, "until"))
        return take_until(value, out);
    if (strcmp(word, "key") != 0)
        return "allowed are key, read, write and until";
    if (*has_key || strlen(value) != HEX_SIZE(STORE_KEY_SIZE) - 1 ||
        !hex_take(value, out->key, STORE_KEY_SIZE))
        return "there is one key, of 64 digits";
    *has_key = true;
    return NULL;
}

int part_rules_parse(const char *name, struct store_bytes text, struct part_rules *out,
                     struct buf *why)
{
    char *copy = strndup(text.len ? text.data : "", text.len), *rest = copy;
    const char *fault = NULL;
    bool has_key = false;
    int number = 0;

    *out = (struct part_rules){0};
    if (!copy)
        return QE_NOMEM;
    if (!strncmp(rest, "\xEF\xBB\xBF", 3))
        rest += 3;
    if (strlen(copy) != text.len)
        fault = "it is not written in UTF-8";
    for (char *line; !fault && (line = strsep(&rest, "\n")); number++)
        fault = take_line(name, line, out, &has_key);
    free(copy);
    if (fault)
        buf_printf(why, "its line %d is wrong: %s", number ? number : 1, fault);
    else if (!has_key)
        buf_printf(why, "it has no key");
    return fault || !has_key ? QE_INVAL : 0;
}

void part_rules_fini(struct part_rules *rules)
{
    for (size_t i = 0; i < rules->n; i++)
        free(rules->list[i].path);
    free(rules->list);
    *rules = (struct part_rules){0};
}

/* ---- In the tree ---- */

static bool is_trusted(const struct store_attr *a)
{
    return a->uid == 0 || a->uid == geteuid();
}

static const char *why_unfit(const struct store_attr *root, const struct store_attr *dir,
                             const struct store_attr *file)
{
    if (!S_ISREG(file->mode) || file->size > PART_FILE_MAX)
        return "it is no regular file of at most 64K";
    if (!is_trusted(file) || !is_trusted(dir))
        return "it or its directory belongs neither to root nor to this member's user";
    if ((file->mode | dir->mode) & 022)
        return "others may write to it or to its directory; chmod go-w mends that";
    if (!is_trusted(root) || (root->mode & 022 && !(root->mode & S_ISVTX)))
        return "others may replace its directory, since they may write to the root directory";
    return NULL;
}

int part_rules_load(struct store_reader *reader, int64_t at, const char *name,
                    struct part_rules *out, struct store_attr *file, struct buf *why)
{
    struct store_attr root, dir;
    struct buf text = {0};
    int err = store_getattr(reader, at, STORE_ROOT_INO, &root);

    *out = (struct part_rules){0};
    if (!err)
        err = store_lookup(reader, at, STORE_ROOT_INO, STORE_PARTS, strlen(STORE_PARTS), &dir);
    if (!err)
        err = S_ISDIR(dir.mode) ? store_lookup(reader, at, dir.ino, name, strlen(name), file)
                                : QE_NOENT;
    if (!err && why_unfit(&root, &dir, file)) {
        buf_printf(why, "%s", why_unfit(&root, &dir, file));
        return QE_INVAL;
    }
    if (!err)
        err = store_content(reader, at, file->ino, &text, NULL);
    if (!err)
        err = part_rules_parse(name, (struct store_bytes){text.data, text.len}, out, why);
    buf_fini(&text);
    return err;
}
