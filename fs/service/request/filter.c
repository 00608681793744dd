#include "fs/service/request/filter.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/text.h"

int filter_lines(struct request *r, filter_line_cb filter)
{
    struct buf kept = {0};
    int err = buf_append(&r->content, "", 1);

    for (char *rest = (char *)r->content.data; !err && rest && *rest;)
        err = filter(r, strsep(&rest, "\n"), &kept);
    buf_move(&r->content, &kept);
    return err;
}

/* To a token, what is older than its `since` is as if it were compacted. */
int filter_status(const struct request *r, char *line, struct buf *out)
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

static bool concerns_escaped(const struct request *r, const char *text, size_t len)
{
    char path[3 * PART_PATH_MAX + 1];

    snprintf(path, sizeof path, "%.*s", (int)len, text);
    return permit_concerns(r, PART_HISTORY, text_unescape(path));
}

/* Each link ends with an escaped newline. */
static void keep_links(const struct request *r, char *links)
{
    static const char newline[] = "%0A";
    char *to = links;

    for (const char *at = links, *end; (end = strstr(at, newline)); at = end + strlen(newline)) {
        const size_t len = (size_t)(end - at);

        if (concerns_escaped(r, at, len))
            to = (char *)memmove(to, at, len + strlen(newline)) + len + strlen(newline);
    }
    *to = 0;
}

int filter_follower(const struct request *r, char *line, struct buf *out)
{
    enum { AWAY_FIELDS = 2, PATH = 6, LINKS = 13, FIELDS = 16 };
    char *field[FIELDS];
    int n = 0, err = 0;

    while (line && n < FIELDS)
        field[n++] = strsep(&line, "\t");
    if (n == AWAY_FIELDS)
        return buf_printf(out, "%s\t?\n", field[0]);
    if (n > LINKS)
        keep_links(r, field[LINKS]);
    if (n <= PATH ||
        (!concerns_escaped(r, field[PATH], strlen(field[PATH])) && (n <= LINKS || !*field[LINKS])))
        return 0;
    for (int i = 0; !err && i < n; i++)
        err = buf_printf(out, "%s%c", field[i], i + 1 < n ? '\t' : '\n');
    return err;
}

int filter_token(const struct request *r, char *line, struct buf *out)
{
    enum { FIELDS = 5 }; /* before the rules */
    const size_t before = out->len;
    bool concerns = false;
    int err = 0;

    for (int i = 0; !err && line; i++) {
        const char *field = strsep(&line, "\t");
        bool is_kept = false;

        for (enum part_right right = PART_READ; i >= FIELDS && right < PART_RIGHTS; right++) {
            const size_t len = strlen(part_right_word(right));

            if (!strncmp(field, part_right_word(right), len) && field[len] == ' ')
                is_kept = part_rule_gives(&(struct part_rule){.right = right}, PART_READ) &&
                          permit_concerns(r, PART_HISTORY, field + len + 1);
        }
        concerns = concerns || is_kept;
        err = is_kept || i < FIELDS ? buf_printf(out, "%s%s", i ? "\t" : "", field) : 0;
    }
    if (!concerns)
        out->len = before;
    return err || !concerns ? err : buf_append(out, "\n", 1);
}
