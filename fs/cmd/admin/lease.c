/* `quorumfs lease list` and `lease revoke`, by .quorum/leases. */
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

static bool is_gone(int error)
{
    return error == ENOENT || error == ESTALE;
}

/* 0 or an errno. */
static int read_lease(struct client *c, const char *name, struct listed_lease *out)
{
    out->name = name;
    out->ttl_s = endpoint_read(c, client_format(c, "leases/%s/ttl", name));
    out->remaining_s =
        out->ttl_s ? endpoint_read(c, client_format(c, "leases/%s/remaining", name)) : NULL;
    return out->remaining_s ? 0 : errno;
}

static void print_text(struct client *c, const struct listed_lease *leases)
{
    struct table table = {.c = c, .columns = {{"LEASE", 0}, {"TTL", 0}, {"EXPIRES IN", 0}}};

    for (const struct listed_lease *l = leases; l->name; l++)
        table_add(&table, (struct table_row){.cells = {l->name, client_format(c, "%ss", l->ttl_s),
                                                       client_format(c, "%ss", l->remaining_s)}});
    table_print(&table);
}

static void print_json(const struct listed_lease *leases)
{
    struct json_object *all = show_json_object(), *list = show_json_array();

    for (const struct listed_lease *l = leases; l->name; l++) {
        struct json_object *one = show_json_object();

        show_json_text(one, "name", l->name);
        show_json_set(one, "ttl", json_object_new_double_s(strtod(l->ttl_s, NULL), l->ttl_s));
        show_json_number(one, "remaining", strtoll(l->remaining_s, NULL, 10));
        show_json_append(list, one);
    }
    show_json_set(all, "leases", list);
    show_json(all);
}

int client_lease_list(struct client *c)
{
    const int status = endpoint_open_member(c);
    const char *const *names = status ? NULL : endpoint_list(c, "leases");
    struct listed_lease *leases;
    size_t n = 0;

    if (!names)
        return status ? status
                      : client_fail(c, "cannot list the leases: %s", client_strerror(errno));
    while (names[n])
        n++;
    leases = client_keep(c, calloc(n + 1, sizeof *leases));
    for (n = 0; *names; names++) {
        const int error = read_lease(c, *names, &leases[n]);

        if (error && !is_gone(error))
            return client_fail(c, "cannot read the lease \"%s\": %s", *names,
                               client_strerror(error));
        n += !error;
    }
    leases[n].name = NULL;
    if (c->option[CLIENT_JSON])
        print_json(leases);
    else
        print_text(c, leases);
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
    if (is_gone(error))
        return client_fail(c, "there is no lease \"%s\": quorumfs lease list shows all", name);
    if (error == ETIMEDOUT)
        return client_fail(c,
                           "the lease \"%s\" may still be revoked: there was no answer in time; "
                           "check with quorumfs lease list",
                           name);
    if (error)
        return client_fail(c, "cannot revoke the lease \"%s\": %s", name,
                           error == EPERM ? "only its owner or root may do this"
                                          : client_strerror(error));
    printf("revoked the lease %s\n", name);
    return 0;
}
