/* The map between keys and paths, and between the numbers and the names of leases.
 *
 * A part of a key that is too long for a name is split into nested names. A % at the end of a name
 * says that the part continues in the next one. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/state/keys/kv.h"
#include "store/state/lease.h"

#define MARK "%%" /* begins a name that stands for a part which is no plain name */
enum { MARK_LEN = 2, PIECE_MAX = STORE_NAME_MAX - MARK_LEN - 1, NUMBER_DIGITS = 16 };

/* A lease whose name is no number has this number plus its id. Such an id is a revision. */
#define NAMED_LEASES INT64_C(0x7ffff80000000000)

int store_bytes_compare(struct store_bytes a, struct store_bytes b)
{
    const size_t common = a.len < b.len ? a.len : b.len;
    const int order = common ? memcmp(a.data, b.data, common) : 0;

    return order ? order : (a.len > b.len) - (a.len < b.len);
}

bool store_range_has(const struct store_range *range, struct store_bytes key)
{
    const int order = store_bytes_compare(key, range->key);

    if (range->end.len == 0 || order < 0)
        return order == 0;
    return !store_bytes_compare(range->end, KV_TEXT("\0")) ||
           store_bytes_compare(key, range->end) < 0;
}

struct store_bytes kv_next_name(struct store_bytes *path)
{
    const char *text = path->data, *slash = memchr(text, '/', path->len);
    const struct store_bytes name = {text, slash ? (size_t)(slash - text) : path->len};

    *path = slash ? (struct store_bytes){slash + 1, path->len - name.len - 1} : KV_TEXT("");
    return name;
}

/* ---- From a key to its path ---- */

static bool is_marked(struct store_bytes name)
{
    return name.len >= MARK_LEN && !memcmp(name.data, MARK, MARK_LEN);
}

static bool is_plain(struct store_bytes part, bool in_root)
{
    const char *text = part.data;

    if (part.len == 0 || part.len > STORE_NAME_MAX || memchr(text, 0, part.len))
        return false;
    if (text[0] == '.' || is_marked(part) || text[part.len - 1] == '~')
        return false;
    return !in_root || store_bytes_compare(part, KV_TEXT(KV_BARE)) != 0;
}

/* A long part has several names. All but the last are directories, and end in a lone %. */
static int append_marked(struct store_bytes part, struct buf *path)
{
    static const char digits[] = "0123456789ABCDEF";
    const char *text = part.data;
    char piece[PIECE_MAX];
    size_t len = 0;
    int err = buf_append(path, MARK, MARK_LEN);

    for (size_t i = 0; !err && i < part.len; i++) {
        const bool escaped = text[i] == 0 || text[i] == '%' || text[i] == '~';

        if (len + (escaped ? 3 : 1) > PIECE_MAX) {
            err = buf_append(path, piece, len);
            if (!err)
                err = buf_append(path, "%/" MARK, 2 + MARK_LEN);
            len = 0;
        }
        if (escaped) {
            piece[len++] = '%';
            piece[len++] = digits[text[i] / 16];
            piece[len++] = digits[text[i] % 16];
        } else {
            piece[len++] = text[i];
        }
    }
    return err || len == 0 ? err : buf_append(path, piece, len);
}

static int append_part(struct store_bytes part, struct buf *path)
{
    const bool in_root = path->len == 0;
    int err = in_root ? 0 : buf_append(path, "/", 1);

    if (err)
        return err;
    if (is_plain(part, in_root))
        return buf_append(path, part.data, part.len);
    return append_marked(part, path);
}

int kv_path_of(struct store_bytes key, struct buf *path)
{
    const char *at = key.data, *const end = at + key.len;
    int err = 0;

    assert(key.len > 0);
    buf_clear(path);
    if (*at == '/')
        at++;
    else
        err = buf_append(path, KV_BARE, 1);
    while (!err) {
        const char *slash = memchr(at, '/', (size_t)(end - at));

        err = append_part((struct store_bytes){at, (size_t)((slash ? slash : end) - at)}, path);
        if (!slash)
            break;
        at = slash + 1;
    }
    return err;
}

/* ---- From a path to its key ---- */

/* The byte that the text begins with; `len` gets the length of its spelling. */
static char unescaped(const char *text, size_t left, size_t *len)
{
    static const struct {
        char spelling[4], byte;
    } escapes[] = {{"%00", 0}, {"%25", '%'}, {"%7E", '~'}};

    *len = 3;
    for (size_t i = 0; left >= 3 && i < sizeof escapes / sizeof *escapes; i++)
        if (!memcmp(text, escapes[i].spelling, 3))
            return escapes[i].byte;
    *len = 1;
    return *text;
}

/* `goes_on`: the next name has more of the same part. */
static int append_name(struct store_bytes name, struct buf *key, bool *goes_on)
{
    const char *text = name.data;
    int err = 0;

    *goes_on = is_marked(name) && name.len > MARK_LEN && text[name.len - 1] == '%';
    if (!is_marked(name))
        return buf_append(key, text, name.len);
    for (size_t i = MARK_LEN, end = name.len - *goes_on, len; !err && i < end; i += len) {
        const char byte = unescaped(text + i, end - i, &len);

        err = buf_append(key, &byte, 1);
    }
    return err;
}

/* The only key that can lead to the path. */
static int guess_key(struct store_bytes path, struct buf *key)
{
    struct store_bytes rest = path;
    bool no_slash = !store_bytes_compare(kv_next_name(&rest), KV_TEXT(KV_BARE));
    int err = 0;

    buf_clear(key);
    if (!no_slash)
        rest = path;
    while (!err && rest.len) {
        if (!no_slash)
            err = buf_append(key, "/", 1);
        if (!err)
            err = append_name(kv_next_name(&rest), key, &no_slash);
    }
    return err;
}

int kv_key_of_path(struct store_bytes path, struct buf *key)
{
    const struct store_bytes value = KV_TEXT("/" STORE_KV_VALUE);
    struct buf back = {0};
    int err;

    if (path.len > value.len &&
        !memcmp((const char *)path.data + path.len - value.len, value.data, value.len))
        path.len -= value.len;
    err = guess_key(path, key);
    if (!err && (key->len == 0 || key->len > STORE_KV_KEY_MAX))
        err = QE_NOENT;
    if (!err)
        err = kv_path_of(kv_bytes(key), &back);
    if (!err && store_bytes_compare(kv_bytes(&back), path))
        err = QE_NOENT;
    buf_fini(&back);
    return err;
}

/* ---- Leases ---- */

bool store_lease_name_of(int64_t number, char name[STORE_LEASE_NAME_MAX + 1])
{
    snprintf(name, STORE_LEASE_NAME_MAX + 1, "%016" PRIx64, (uint64_t)number);
    return number != 0 && number < NAMED_LEASES;
}

int64_t lease_number_in(struct store_bytes name)
{
    char text[NUMBER_DIGITS + 1] = "";
    int64_t number;

    if (name.len != NUMBER_DIGITS)
        return 0;
    memcpy(text, name.data, NUMBER_DIGITS);
    if (strspn(text, "0123456789abcdef") != NUMBER_DIGITS)
        return 0;
    number = (int64_t)strtoull(text, NULL, 16);
    return number < NAMED_LEASES ? number : 0;
}

int64_t store_lease_number(const struct store_lease *lease)
{
    const int64_t number = lease_number_in((struct store_bytes){lease->name, strlen(lease->name)});

    return number ? number : (int64_t)((uint64_t)NAMED_LEASES + lease->id);
}

int kv_lease_number(struct conn *c, uint64_t id, int64_t *number)
{
    struct store_lease lease;
    int err = id ? lease_by_id(c, id, &lease) : 0;

    *number = id && !err ? store_lease_number(&lease) : 0;
    return err == QE_NOENT ? QE_CORRUPT : err;
}

int kv_lease_by_number(struct conn *c, int64_t number, struct store_lease *out)
{
    char name[STORE_LEASE_NAME_MAX + 1];
    int err;

    if (store_lease_name_of(number, name))
        return lease_by_name(c, (struct store_bytes){name, NUMBER_DIGITS}, out);
    if (number == 0)
        return QE_NOENT;
    err = lease_by_id(c, (uint64_t)(number - NAMED_LEASES), out);
    return !err && store_lease_number(out) != number ? QE_NOENT : err;
}
