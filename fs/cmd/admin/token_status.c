#include "fs/cmd/admin/token_status.h"

#include <errno.h>
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/admin/listed_tokens.h"
#include "fs/cmd/base/show.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/common/served_socket.h"
#include "store/base/text.h"

struct token_status { /* its strings are the client's */
    const char *cluster, *name, *token;
    bool is_healthy;
    int64_t until_s;
    struct json_object *rules; /* owned */
};

/* The name of the first option that needs a mount. NULL: none is given. */
static const char *option_for_mounts(const struct client *c)
{
    static const enum client_option options[] = {CLIENT_LOCKS,  CLIENT_PARTS,    CLIENT_READERS,
                                                 CLIENT_READER, CLIENT_MAJORITY, CLIENT_WAIT,
                                                 CLIENT_TIMEOUT};

    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (c->option[options[i]])
            return c->option_name[options[i]];
    return NULL;
}

bool token_status_is_meant(struct client *c)
{
    return c->option[CLIENT_TOKEN_FILE] || c->option[CLIENT_VIA] ||
           (!option_for_mounts(c) && endpoint_takes_token(c, NULL));
}

static void add_rule(struct token_status *s, char *text)
{
    struct json_object *rule = show_json_object();

    show_json_text(rule, "may", strsep(&text, " "));
    show_json_text(rule, "path", text ? text_unescape(text) : "");
    show_json_append(s->rules, rule);
}

static struct token_status parse(struct client *c, const char *text)
{
    struct token_status s = {.cluster = "", .name = "", .token = "", .rules = show_json_array()};

    for (char *rest = client_format(c, "%s", text); rest;) {
        char *value = strsep(&rest, "\n");
        const char *field = strsep(&value, " ");

        if (!value)
            continue;
        if (!strcmp(field, "cluster:"))
            s.cluster = value;
        else if (!strcmp(field, "name:"))
            s.name = value;
        else if (!strcmp(field, "token:"))
            s.token = value;
        else if (!strcmp(field, "healthy:"))
            s.is_healthy = !strcmp(value, "yes");
        else if (!strcmp(field, "until:"))
            s.until_s = strtoll(value, NULL, 10);
        else if (!strcmp(field, "right:"))
            add_rule(&s, value);
    }
    return s;
}

static void print_text(struct client *c, const struct token_status *s)
{
    const bool has_name = strcmp(s->name, "none") != 0;

    printf("cluster ");
    show_name("", has_name ? s->name : s->cluster, "");
    printf(": %s\n", s->is_healthy ? "healthy" : "NOT HEALTHY");
    if (!s->is_healthy)
        printf("  ! quorumfs status on a member says why\n");
    printf("  token ");
    show_name("", s->token, "");
    if (s->until_s)
        printf(", which expires at %s\n", token_time_text(c, s->until_s));
    else
        printf(", which does not expire\n");
    for (size_t i = 0; i < json_object_array_length(s->rules); i++) {
        struct json_object *rule = json_object_array_get_idx(s->rules, i);
        const char *may = json_object_get_string(json_object_object_get(rule, "may"));

        printf("    %s ", (char *)client_keep(c, show_escaped(listed_token_right_name(may))));
        show_name("", json_object_get_string(json_object_object_get(rule, "path")), "");
        putchar('\n');
    }
}

static void print_json(const struct token_status *s)
{
    struct json_object *all = show_json_object();

    show_json_text(all, "cluster", s->cluster);
    show_json_text(all, "name", s->name);
    show_json_set(all, "healthy", client_memory(json_object_new_boolean(s->is_healthy)));
    show_json_text(all, "token", s->token);
    show_json_number(all, "until", s->until_s);
    show_json_set(all, "rules", json_object_get(s->rules));
    show_json(all);
}

int token_status(struct client *c)
{
    struct token_status s;
    const char *text;
    int status;

    if (option_for_mounts(c))
        return client_usage(c, "--%s needs a mount, and takes no token", option_for_mounts(c));
    status = endpoint_open(c, NULL, false, &text);
    if (status)
        return status;
    text = endpoint_read(c, SERVED_TOKEN_STATUS);
    if (!text && errno == EACCES) {
        buf_clear(c->why);
        return client_fail(
            c, "the member runs a release before 0.12.0, which tells a token no status");
    }
    if (!text)
        return client_fail(c, "cannot ask for the status: %s", client_strerror(errno));
    s = parse(c, text);
    if (c->option[CLIENT_JSON])
        print_json(&s);
    else
        print_text(c, &s);
    json_object_put(s.rules);
    return s.is_healthy ? 0 : OPTS_EXIT_FAILED;
}
