/* `quorumfs lease list` and `lease revoke`. */
#include <errno.h>
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/base/show.h"
#include "fs/cmd/base/table.h"
#include "fs/cmd/endpoint/open.h"
#include "store/store.h"

struct listed_lease {
    const char *name, *ttl_s, *remaining_s;
};

/* Takes the next lease off the lines. False: there is none. */
static bool take_lease(char **lines, struct listed_lease *out)
{
    out->name = strsep(lines, "\n");
    out->ttl_s = strsep(lines, "\n");
    out->remaining_s = strsep(lines, "\n");
    return out->remaining_s != NULL;
}

static void print_text(struct client *c, char *lines)
{
    struct table table = {.c = c, .columns = {{"LEASE", 0}, {"TTL", 0}, {"EXPIRES IN", 0}}};

    for (struct listed_lease l; take_lease(&lines, &l);)
        table_add(&table, (struct table_row){.cells = {l.name, client_format(c, "%ss", l.ttl_s),
                                                       client_format(c, "%ss", l.remaining_s)}});
    table_print(&table);
}

static void print_json(char *lines)
{
    struct json_object *all = show_json_object(), *list = show_json_array();

    for (struct listed_lease l; take_lease(&lines, &l);) {
        struct json_object *one = show_json_object();

        show_json_text(one, "name", l.name);
        show_json_set(one, "ttl", json_object_new_double_s(strtod(l.ttl_s, NULL), l.ttl_s));
        show_json_number(one, "remaining", strtoll(l.remaining_s, NULL, 10));
        show_json_append(list, one);
    }
    show_json_set(all, "leases", list);
    show_json(all);
}

int client_lease_list(struct client *c)
{
    const int status = endpoint_open_member(c);
    char *lines = status ? NULL : endpoint_read_leases(c);

    if (status)
        return status;
    if (!lines)
        return client_fail(c, "cannot list the leases: %s",
                           c->reason ? c->reason : client_strerror(errno));
    if (c->option[CLIENT_JSON])
        print_json(lines);
    else
        print_text(c, lines);
    return 0;
}

int client_lease_revoke(struct client *c)
{
    const char *name = c->words[0];
    const int status = endpoint_open_member(c);
    int error;

    if (status)
        return status;
    error = store_lease_name_ok(name, strlen(name))
                ? endpoint_remove(c, client_format(c, "leases/%s", name))
                : ENOENT;
    if (error == ENOENT || error == ESTALE)
        return client_fail(c, "there is no lease \"%s\": quorumfs lease list shows all", name);
    if (error == ETIMEDOUT)
        return client_fail(c,
                           "the lease \"%s\" may still be revoked: there was no answer in time; "
                           "check with quorumfs lease list",
                           name);
    if (error)
        return client_fail(
            c, "cannot revoke the lease \"%s\": %s", name,
            error == EPERM ? "only its owner or root may do this"
            : error == EBUSY
                ? "a job with a token has its lock by it; end that job, or revoke the token"
                : client_strerror(error));
    printf("revoked the lease %s\n", name);
    return 0;
}
