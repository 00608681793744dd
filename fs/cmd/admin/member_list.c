#include "fs/cmd/admin/member_list.h"

#include <inttypes.h>
#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/base/show.h"
#include "fs/cmd/base/table.h"
#include "fs/cmd/endpoint/open.h"

static const char *or_else(const char *text, const char *otherwise)
{
    return *text ? text : otherwise;
}

/* A leader lacks nothing: its lag is only what it is applying just now. */
void member_list_print(struct client *c, const struct member_list_view *view, int indent)
{
    struct table table = {.c = c,
                          .indent = indent,
                          .columns = {{"MEMBER", 16},
                                      {"ADDRESS", 0},
                                      {"ROLE", 8},
                                      {"STATE", 12},
                                      {"BEHIND BY", 10},
                                      {"HOST", 0},
                                      {"RELEASE", 0}}};

    for (size_t i = 0; i < view->members->n; i++) {
        const struct listed_member *m = &view->members->list[i];
        const bool leads = m->id == view->leader;
        const char *lag = leads || !strcmp(m->lag, "0") ? "nothing" : m->lag;
        const char *id =
            client_format(c, "%" PRId64 "%s", m->id, m->id == view->self ? " (this one)" : "");

        table_add(&table,
                  (struct table_row){.cells = {id, or_else(m->address, "no network"),
                                               leads ? "leader" : m->role, m->state,
                                               members_is_reached(m) ? lag : "?",
                                               or_else(m->host, "?"), or_else(m->release, "?")}});
    }
    table_print(&table);
}

struct json_object *member_list_json(const struct member_list_view *view)
{
    struct json_object *list = show_json_array();

    for (size_t i = 0; i < view->members->n; i++) {
        const struct listed_member *m = &view->members->list[i];
        struct json_object *one = show_json_object();

        show_json_number(one, "id", m->id);
        show_json_text(one, "host", m->host);
        show_json_text(one, "address", m->address);
        show_json_text(one, "role", m->role);
        show_json_set(one, "leader", json_object_new_boolean(m->id == view->leader));
        show_json_text(one, "state", m->state);
        show_json_number(one, "lag", strtoll(m->lag, NULL, 10));
        show_json_text(one, "release", m->release);
        show_json_append(list, one);
    }
    return list;
}

int client_member_list(struct client *c)
{
    struct listed_members members;
    struct member_list_view view = {.members = &members};
    struct json_object *all;
    int status = endpoint_open_member(c);

    if (!status)
        status = members_read(c, &members);
    if (!status)
        status = endpoint_status(c, "leader", &view.leader);
    if (!status)
        status = endpoint_status(c, "member", &view.self);
    if (status)
        return status;
    if (!c->option[CLIENT_JSON]) {
        member_list_print(c, &view, 0);
        return 0;
    }
    all = show_json_object();
    show_json_set(all, "members", member_list_json(&view));
    show_json(all);
    return 0;
}
