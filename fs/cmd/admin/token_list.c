#include "fs/cmd/admin/token_list.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "fs/cmd/admin/listed_tokens.h"
#include "fs/cmd/admin/readers.h"
#include "fs/cmd/base/show.h"
#include "fs/cmd/base/table.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "store/store.h"

struct join_token {
    const char *name, *id, *kind;
    int64_t uses, until_s;
};

static char *read_join_tokens(struct client *c)
{
    const char *text = endpoint_read(c, "invitations");

    return text ? client_format(c, "%s", text) : NULL;
}

static bool next_join_token(struct client *c, char **rest, struct join_token *t)
{
    char *line = strsep(rest, "\n");

    t->id = strsep(&line, " ");
    if (!line)
        return false;
    t->name = client_format(c, "join-%.*s", 2 * STORE_INVITATION_SHOWN, t->id);
    t->uses = strtoll(line, &line, 10);
    t->until_s = time(NULL) + strtoll(line, &line, 10);
    t->kind = strchr(line, ' ') ? strchr(line, ' ') + 1 : "member";
    return true;
}

const char *token_list_join_id(struct client *c, const char *name)
{
    struct join_token t;

    for (char *rest = read_join_tokens(c); next_join_token(c, &rest, &t);)
        if (!strcmp(t.name, name))
            return t.id;
    return NULL;
}

/* The day, or the time of day if that is today. */
static const char *short_time(struct client *c, int64_t time_s)
{
    enum { DAY = sizeof "2026-12-31" - 1 };
    const char *text = token_time_text(c, time_s);

    if (!time_s)
        return "never";
    return strncmp(text, token_time_text(c, time(NULL)), DAY)
               ? client_format(c, "%.*s", DAY, text)
               : client_format(c, "%.8s", text + DAY + 1);
}

static void add_token(struct table *table, const struct listed_token *p)
{
    struct client *c = table->c;
    const char *state = !strcmp(p->state, "void")    ? "invalid"
                        : !strcmp(p->state, "ended") ? "expired"
                                                     : p->state;
    struct buf rights = {0};

    for (char *rest = client_format(c, "%s", p->rules); rest;) {
        char *path = strsep(&rest, "\t");
        const char *right = listed_token_right_name(strsep(&path, " "));

        buf_printf(&rights, "%s%s%s%s", right, path ? " " : "", path ? path : "", rest ? ", " : "");
    }
    if (p->old_used_s)
        buf_printf(&rights, " (old secret: last used %s, expires %s)",
                   p->old_connections ? "now" : short_time(c, p->old_used_s),
                   short_time(c, p->old_until_s));
    table_add(table, (struct table_row){.cells = {p->name, state, short_time(c, p->until_s),
                                                  p->connections ? "now" : short_time(c, p->used_s),
                                                  buf_cstr(&rights)}});
    buf_fini(&rights);
}

static void print_text(struct client *c, const struct listed_tokens *tokens, char *joins)
{
    struct table table = {
        .c = c,
        .columns = {{"NAME", 18}, {"STATE", 8}, {"EXPIRES", 11}, {"LAST USED", 11}, {"RIGHTS", 0}}};

    for (size_t i = 0; i < tokens->n; i++)
        add_token(&table, &tokens->list[i]);
    for (struct join_token t; next_join_token(c, &joins, &t);)
        table_add(&table,
                  (struct table_row){
                      .cells = {t.name, "ok", short_time(c, t.until_s), "-",
                                client_format(c, "join as %s, %" PRId64 " left", t.kind, t.uses)}});
    table_print(&table);
}

static void print_json(struct client *c, const struct listed_tokens *tokens, char *joins)
{
    struct json_object *all = show_json_object(), *list = show_json_array();

    for (struct join_token t; next_join_token(c, &joins, &t);) {
        struct json_object *one = show_json_object();

        show_json_text(one, "name", t.name);
        show_json_text(one, "kind", t.kind);
        show_json_number(one, "uses", t.uses);
        show_json_number(one, "until", t.until_s);
        show_json_append(list, one);
    }
    show_json_set(all, "access_tokens", listed_tokens_json(c, tokens));
    show_json_set(all, "join_tokens", list);
    show_json(all);
}

/* Join tokens stay in the list, since they lead to the whole tree. */
static void keep_those_at(struct client *c, const char *path, struct listed_tokens *tokens)
{
    size_t kept = 0;

    for (size_t i = 0; i < tokens->n; i++)
        if (listed_token_has_right_at(c, &tokens->list[i], path))
            tokens->list[kept++] = tokens->list[i];
    tokens->n = kept;
}

int token_list(struct client *c, const char *path)
{
    struct listed_tokens tokens;
    char *joins = read_join_tokens(c);
    const int error = joins ? listed_tokens_read(c, &tokens) : errno;

    if (error || !joins)
        return client_fail(c, "cannot list the tokens: %s", readers_strerror(error));
    if (*path)
        keep_those_at(c, path, &tokens);
    if (c->option[CLIENT_JSON])
        print_json(c, &tokens, joins);
    else
        print_text(c, &tokens, joins);
    return 0;
}
