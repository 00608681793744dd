/* As in git, a character is a byte, and no locale counts. fnmatch(3) knows no "**", and reads odd
 * brackets in other ways. */
#include "fs/cmd/endpoint/pattern.h"

#include <assert.h>
#include <string.h>
#include <wctype.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

struct pattern {
    const char *begin, *end; /* its names, without a slash before or behind them */
    bool is_negated;
    bool is_anchored; /* it is one for the whole path, and not for the last name */
    bool needs_dir;
};

/* git drops a carriage return at the end of a line, and then the spaces that have no backslash. */
static const char *trimmed_end(const char *text)
{
    const size_t len = strlen(text);
    const char *limit = text + len - (len > 0 && text[len - 1] == '\r'), *end = text;

    for (const char *p = text; p < limit; p++) {
        if (*p == ' ')
            continue;
        p += *p == '\\' && p + 1 < limit;
        end = p + 1;
    }
    return end;
}

static struct pattern parse(const char *typed)
{
    struct pattern p = {.begin = typed};

    if (!strncmp(typed, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)))
        p.begin += strlen(BYTE_ORDER_MARK);
    p.is_negated = *p.begin == '!';
    p.begin += p.is_negated;
    p.end = trimmed_end(p.begin);
    p.needs_dir = p.end > p.begin && p.end[-1] == '/';
    p.end -= p.needs_dir;
    p.is_anchored = memchr(p.begin, '/', (size_t)(p.end - p.begin));
    p.begin += p.is_anchored && *p.begin == '/';
    return p;
}

/* ---- One character ---- */

/* Reads a character that may have a backslash before it. -1: the pattern ends too early. */
static int take_byte(const char **at, const char *end)
{
    *at += *at < end && **at == '\\';
    return *at < end ? (unsigned char)*(*at)++ : -1;
}

/* Reads a class like "[:digit:]". 0: it has no such name. */
static wctype_t take_class(const char **at, const char *end)
{
    const char *name = *at + strlen("[:"), *close = memchr(name, ']', (size_t)(end - name));
    char copy[sizeof "xdigit:"] = "";

    if (!close || close == name || close[-1] != ':' || (size_t)(close - name) >= sizeof copy)
        return 0;
    memcpy(copy, name, (size_t)(close - name) - 1);
    *at = close + 1;
    return wctype(copy);
}

static bool is_in_class(int byte, wctype_t class)
{
    if (class == wctype("space") && (byte == '\v' || byte == '\f'))
        return false; /* git has a table of its own */
    return byte < 0x80 && iswctype((wint_t)byte, class);
}

/* `at` is behind a "[". Returns what is behind the "]", or NULL if the set is malformed. */
static const char *match_set(const char *at, const char *end, int byte, bool *matches)
{
    const bool is_inverted = at < end && (*at == '!' || *at == '^');
    bool has = false;

    at += is_inverted;
    do {
        int low, high;

        if (end - at >= 2 && at[0] == '[' && at[1] == ':') {
            const wctype_t class = take_class(&at, end);

            if (!class)
                return NULL;
            has = has || is_in_class(byte, class);
            continue;
        }
        low = high = take_byte(&at, end);
        if (end - at >= 2 && at[0] == '-' && at[1] != ']') {
            at++;
            high = take_byte(&at, end);
        }
        if (high < 0)
            return NULL;
        has = has || byte == low || (byte > low && byte <= high);
    } while (at == end || *at != ']');
    *matches = has != is_inverted;
    return at + 1;
}

/* Reads what stands for one character. Returns what is behind it, or NULL if it is malformed. */
static const char *match_byte(const char *at, const char *end, char byte, bool *matches)
{
    const bool is_any = *at == '?';
    int wanted;

    if (*at == '[')
        return match_set(at + 1, end, (unsigned char)byte, matches);
    wanted = take_byte(&at, end);
    *matches = is_any || wanted == (unsigned char)byte;
    return wanted < 0 ? NULL : at;
}

/* ---- Names and paths. After a mismatch only the last star takes more, which is enough. ---- */

static const char *end_of_name(const char *at, const char *end)
{
    const char *slash = memchr(at, '/', (size_t)(end - at));

    return slash ? slash : end;
}

static bool is_only_stars(const char *at, const char *end)
{
    return strspn(at, "*") >= (size_t)(end - at);
}

static bool spans_directories(const char *at, const char *end)
{
    return end - at >= 2 && is_only_stars(at, end);
}

/* The name ends at a slash too. */
static bool match_name(const char *at, const char *end, const char *name)
{
    const char *behind_star = NULL, *taken = NULL;

    while (*name && *name != '/') {
        bool matches = false;

        if (at < end && *at == '*') {
            behind_star = ++at;
            taken = name;
            continue;
        }
        if (at < end)
            at = match_byte(at, end, *name++, &matches);
        assert(at);
        if (matches)
            continue;
        if (!behind_star)
            return false;
        at = behind_star;
        name = ++taken;
    }
    return is_only_stars(at, end);
}

/* NULL: it is the last one. */
static const char *next_name(const char *path)
{
    const char *slash = strchr(path, '/');

    return slash ? slash + 1 : NULL;
}

static bool match_path(const char *at, const char *end, const char *path)
{
    const char *behind_stars = NULL, *taken = NULL;

    while (path) {
        const char *name_end = at ? end_of_name(at, end) : NULL;

        if (at && spans_directories(at, name_end)) {
            if (name_end == end) /* all that is inside, but not the directory itself */
                return true;
            at = behind_stars = name_end + 1;
            taken = path;
        } else if (at && match_name(at, name_end, path)) {
            at = name_end < end ? name_end + 1 : NULL;
            path = next_name(path);
        } else if (behind_stars) {
            at = behind_stars;
            path = taken = next_name(taken);
        } else {
            return false;
        }
    }
    return !at;
}

bool pattern_matches(const char *typed, const char *path, bool is_dir)
{
    const struct pattern p = parse(typed);
    const char *slash = strrchr(path, '/');

    if (p.needs_dir && !is_dir)
        return false;
    if (p.is_anchored)
        return match_path(p.begin, p.end, path);
    return match_name(p.begin, p.end, slash ? slash + 1 : path);
}

bool pattern_is_negated(const char *typed)
{
    return parse(typed).is_negated;
}

/* ---- Faults ---- */

static const char *fault_of_name(const char *at, const char *end, bool is_anchored)
{
    const size_t len = (size_t)(end - at);
    bool matches;

    if (len <= 2 && strspn(at, ".") >= len)
        return "a name in it is empty, \".\" or \"..\", so it matches nothing";
    if (is_anchored && len > 2 && !strncmp(end - 2, "**", 2) && !is_only_stars(at, end))
        return "\"**\" spans directories only as a whole name: write \"*\" or \"*/**\"";
    while (at && at < end)
        at = match_byte(at, end, 0, &matches);
    return at ? NULL
              : "it has an unfinished \"[\" or \"\\\", or an unknown class: to match such a "
                "character, write \"\\\" before it";
}

const char *pattern_fault(const char *typed)
{
    const struct pattern p = parse(typed);
    const char *fault = NULL;

    if (strchr(typed, '\n'))
        return "it has several lines: give --exclude for each";
    if (p.begin == p.end)
        return "it is empty";
    for (const char *at = p.begin; !fault && at <= p.end; at = end_of_name(at, p.end) + 1)
        fault = fault_of_name(at, end_of_name(at, p.end), p.is_anchored);
    return fault;
}
