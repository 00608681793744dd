#include "fs/service/request/filter.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/text.h"

/* Appends what the token may see of a line, which it may overwrite. 0 or QE_NOMEM. */
typedef int (*filter_line_cb)(const struct request *r, char *line, struct buf *out);

static int filter_lines(struct request *r, filter_line_cb filter)
{
    struct buf kept = {0};
    int err = buf_append(&r->content, "", 1);

    for (char *rest = (char *)r->content.data; !err && rest && *rest;)
        err = filter(r, strsep(&rest, "\n"), &kept);
    buf_move(&r->content, &kept);
    return err;
}

/* To a token, what is older than its `since` is as if it were compacted. */
static int filter_status_line(const struct request *r, char *line, struct buf *out)
{
    const char *name = strsep(&line, ":");
    const bool is_oldest = !strcmp(name, "compacted");

    if (line && is_oldest && strtoll(line, NULL, 10) < r->rules.since)
        return buf_printf(out, "%s: %" PRId64 "\n", name, r->rules.since);
    if (line && (is_oldest || !strcmp(name, "version") || !strcmp(name, "revision") ||
                 !strcmp(name, "level")))
        return buf_printf(out, "%s:%s\n", name, line);
    return 0;
}

int filter_status(struct request *r)
{
    return filter_lines(r, filter_status_line);
}

static bool concerns_escaped(const struct request *r, const char *text, size_t len)
{
    char path[3 * TOKEN_PATH_MAX + 1];

    snprintf(path, sizeof path, "%.*s", (int)len, text);
    return permit_concerns(r, TOKEN_HISTORY, text_unescape(path));
}

/* Each link ends with an escaped newline. Returns whether all are kept. */
static bool keep_links(const struct request *r, char *links)
{
    static const char newline[] = "%0A";
    const size_t all = strlen(links);
    char *to = links;

    for (const char *at = links, *end; (end = strstr(at, newline)); at = end + strlen(newline)) {
        const size_t len = (size_t)(end - at);

        if (concerns_escaped(r, at, len))
            to = (char *)memmove(to, at, len + strlen(newline)) + len + strlen(newline);
    }
    *to = 0;
    return to == links + all;
}

/* The fields of .quorum/followers. */
enum { ID, HOST, NAME = 4, STATE, PATH, DELAY = 10, WHY = 12, LINKS, PROCESS, REPORT_FIELDS = 16 };

/* A field that the line lacks is empty. */
static struct store_bytes field_of(const char *line, int index)
{
    for (; index > 0; index--) {
        line += strcspn(line, "\t\n");
        line += *line == '\t';
    }
    return (struct store_bytes){line, strcspn(line, "\t\n")};
}

static bool is_same_follower(const char *line, const char *other)
{
    static const int keys[] = {ID, HOST, NAME, PROCESS};

    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const struct store_bytes a = field_of(line, keys[i]), b = field_of(other, keys[i]);

        if (a.len != b.len || memcmp(a.data, b.data, a.len) != 0)
            return false;
    }
    return true;
}

static bool may_read_path_of(const struct request *r, const char *line)
{
    const struct store_bytes field = field_of(line, PATH);
    char path[3 * TOKEN_PATH_MAX + 1];

    snprintf(path, sizeof path, "%.*s", (int)field.len, (const char *)field.data);
    return permit_allows(r, TOKEN_READ, text_unescape(path));
}

static int filter_report(const struct request *r, char *line, bool shows_why, struct buf *out)
{
    enum { AWAY_FIELDS = 2 };
    char hidden[] =
        "the reason is hidden, since the follower also copies files that this token may not read";
    char *field[REPORT_FIELDS], link[REPLICA_REPORT_MAX];
    bool is_partial = !shows_why;
    int n = 0, err = 0;

    while (line && n < REPORT_FIELDS)
        field[n++] = strsep(&line, "\t");
    if (n == AWAY_FIELDS)
        return buf_printf(out, "%s\t?\n", field[ID]);
    if (n <= PATH)
        return 0;
    if (n > LINKS && !keep_links(r, field[LINKS]))
        is_partial = true;
    if (!concerns_escaped(r, field[PATH], strlen(field[PATH]))) {
        const char *end = n > LINKS ? strstr(field[LINKS], "%0A") : NULL;

        if (!end)
            return 0;
        /* The token may know its own link, but not where further links lead. */
        snprintf(link, sizeof link, "%.*s", (int)(end - field[LINKS]), field[LINKS]);
        field[PATH] = link;
    }
    if (n > WHY && !shows_why && !strcmp(field[STATE], "refused"))
        field[WHY] = hidden;
    else if (n > WHY && !shows_why)
        *field[WHY] = 0;
    for (int i = 0; !err && i < n; i++)
        err = buf_printf(out, "%s%s", i ? "\t" : "", field[i]);
    /* The mark is the field behind PROCESS, so the fields that the line lacks come first. */
    if (!err && is_partial && n > WHY && strtoll(field[DELAY], NULL, 10) > 0)
        err = buf_printf(out, "%.*s\tpartial", n > PROCESS ? 0 : PROCESS + 1 - n, "\t\t");
    return err ? err : buf_append(out, "\n", 1);
}

/* A check may quote any file of its follower. So a token gets the reason only if it may read all
 * paths of that follower, whose reports stand in a row. */
int filter_followers(struct request *r)
{
    struct buf kept = {0};
    int err = buf_append(&r->content, "", 1);

    for (char *rest = (char *)r->content.data; !err && rest && *rest;) {
        bool shows_why = true;
        size_t n = 0;

        for (const char *line = rest; *line && is_same_follower(rest, line); n++) {
            shows_why = shows_why && may_read_path_of(r, line);
            line = strchrnul(line, '\n');
            line += *line != 0;
        }
        while (!err && n-- > 0)
            err = filter_report(r, strsep(&rest, "\n"), shows_why, &kept);
    }
    buf_move(&r->content, &kept);
    return err;
}

static int filter_token(const struct request *r, char *line, struct buf *out)
{
    enum { FIELDS = 5 }; /* before the rules */
    const size_t before = out->len;
    bool concerns = false;
    int err = 0;

    for (int i = 0; !err && line; i++) {
        const char *field = strsep(&line, "\t");
        bool is_kept = false;

        for (enum token_right right = TOKEN_READ; i >= FIELDS && right < TOKEN_RIGHTS; right++) {
            const size_t len = strlen(token_right_word(right));

            if (!strncmp(field, token_right_word(right), len) && field[len] == ' ')
                is_kept = token_rule_gives(&(struct token_rule){.right = right}, TOKEN_READ) &&
                          permit_concerns(r, TOKEN_HISTORY, field + len + 1);
        }
        concerns = concerns || is_kept;
        err = is_kept || i < FIELDS ? buf_printf(out, "%s%s", i ? "\t" : "", field) : 0;
    }
    if (!concerns)
        out->len = before;
    return err || !concerns ? err : buf_append(out, "\n", 1);
}

int filter_tokens(struct request *r)
{
    return filter_lines(r, filter_token);
}
