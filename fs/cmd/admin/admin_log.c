/* `quorumfs log --admin`: shows .quorum/admin-log, newest first. */
#include <errno.h>
#include <json-c/json.h>
#include <stdio.h>
#include <string.h>

#include "fs/cmd/admin/readers.h"
#include "fs/cmd/base/pager.h"
#include "fs/cmd/base/show.h"
#include "fs/cmd/endpoint/open.h"
#include "store/base/units.h"
#include "store/store.h"

/* "" if the entry lacks the field. */
static const char *text_of(struct json_object *entry, const char *field)
{
    const char *text = json_object_get_string(json_object_object_get(entry, field));

    return text ? text : "";
}

/* Prints nothing for a name that is not known. Returns whether it is. */
static bool print_name(struct json_object *entry, const char *before, const char *field,
                       const char *after)
{
    if (!*text_of(entry, field))
        return false;
    fputs(before, stdout);
    show_name("", text_of(entry, field), "");
    fputs(after, stdout);
    return true;
}

static void print_entry(struct json_object *entry)
{
    const char *kind = text_of(entry, "kind"), *text = text_of(entry, "text");
    bool has_user = false;

    printf("%s  ", text_of(entry, "time"));
    show_line(kind, strlen(kind));
    printf(": ");
    show_line(text, strlen(text));
    printf("  (");
    has_user |= print_name(entry, "token ", "token", "");
    has_user |= print_name(entry, "etcd user ", "etcd_user", *text_of(entry, "user") ? " as " : "");
    (void)print_name(entry, "", "login", " as ");
    has_user |= print_name(entry, "", "user", "");
    if (!has_user)
        fputs(*text_of(entry, "address") ? "a client" : "the daemon", stdout);
    (void)print_name(entry, " from ", "address", "");
    (void)print_name(entry, " on ", "host", "");
    printf(")\n");
}

static int show_entry(struct client *c, const char *line)
{
    struct json_object *entry = json_tokener_parse(line), *time_s;
    char time[SHOW_TIME_SIZE];

    if (!json_object_object_get_ex(entry, "time", &time_s)) {
        json_object_put(entry);
        return client_fail(c, "cannot understand %s/admin-log", endpoint_control_name(c));
    }
    show_json_text(entry, "time", show_time(json_object_get_int64(time_s) * SECOND, time));
    if (c->option[CLIENT_JSON]) {
        show_json(entry);
        return 0;
    }
    print_entry(entry);
    json_object_put(entry);
    return 0;
}

static int check_options(struct client *c)
{
    for (int i = 0; i < CLIENT_OPTIONS; i++)
        if (c->option[i] && i != CLIENT_ADMIN && i != CLIENT_MOUNT && i != CLIENT_JSON &&
            i != CLIENT_LAST && i != CLIENT_NO_PAGER)
            return client_usage(c, "--admin and --%s exclude each other", c->option_name[i]);
    if (c->words[0] && (c->option[CLIENT_MOUNT] || !endpoint_is_named_by(c, c->words[0])))
        return client_usage(c,
                            "--admin is about the whole cluster: give a mount point, or no PATH");
    if (c->words[0])
        c->option[CLIENT_MOUNT] = c->words[0];
    return 0;
}

static int read_record(struct client *c, char **out)
{
    int64_t level = 0;
    const char *text;

    if (endpoint_status(c, "level", &level))
        return OPTS_EXIT_FAILED;
    if (level < STORE_ADMIN_LOG_LEVEL)
        return client_fail(c,
                           "the record of administration begins at level %d: upgrade all machines, "
                           "and then run quorumfs config set level %d",
                           STORE_ADMIN_LOG_LEVEL, STORE_ADMIN_LOG_LEVEL);
    text = endpoint_read(c, "admin-log");
    if (!text)
        return client_fail(c, "cannot read the record of administration: %s",
                           readers_strerror(errno));
    *out = client_format(c, "%s", text);
    return 0;
}

int client_admin_log(struct client *c)
{
    int64_t left = INT64_MAX;
    char *text = NULL;
    int status = check_options(c);

    if (!status)
        status = client_number(c, CLIENT_LAST, INT32_MAX, &left);
    if (!status)
        status = endpoint_open_member(c);
    if (!status)
        status = read_record(c, &text);
    if (!status)
        status = pager_begin(c);
    for (char *end = status ? NULL : strchr(text, 0); !status && end > text && left > 0; left--) {
        char *newline = memrchr(text, '\n', (size_t)(end - text));

        status = show_entry(c, newline ? newline + 1 : text);
        end = newline ? newline : text;
        *end = 0;
    }
    return status;
}
