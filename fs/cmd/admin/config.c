/* `quorumfs config` and `quorumfs control`: cat and echo for control files, also without a mount.
 */
#include <assert.h>
#include <errno.h>
#include <json-c/json.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/base/show.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/common/settings/value.h"

/* `text` is what was to be written, or NULL. */
static int fail(struct client *c, const char *what, const char *text, int error)
{
    const char *reason = client_strerror(error);

    if (c->reason)
        reason = c->reason;
    else if (error == ETIMEDOUT && text)
        reason = "there was no answer in time; the change may still take effect";
    return client_fail(c, "cannot %s \"%s\": %s", text ? "write" : "read", what, reason);
}

static int write_file(struct client *c, const char *file, const char *what, const char *text)
{
    const int error = endpoint_write(c, file, text);

    if (error)
        endpoint_ask_why(c, file);
    return error ? fail(c, what, text, error) : 0;
}

/* ---- quorumfs config ---- */

/* `only` is the one to show, or NULL. */
static int show_settings(struct client *c, const char *const *names, const char *only)
{
    struct json_object *all = c->option[CLIENT_JSON] ? show_json_object() : NULL;

    for (; *names; names++) {
        const char *value;

        if (only && strcmp(*names, only) != 0)
            continue;
        value = endpoint_read(c, client_format(c, "config/%s", *names));
        if (!value) {
            const int error = errno;

            json_object_put(all);
            return fail(c, *names, NULL, error);
        }
        if (all)
            show_json_text(all, *names, value);
        else if (!only)
            printf("%s =%s%s\n", *names, *value ? " " : "", value);
        else if (*value)
            puts(value);
    }
    if (all)
        show_json(all);
    return 0;
}

static bool is_among(const char *const *names, const char *name)
{
    while (*names && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

/* A number without a unit, or with an unusual one, may not mean what the user thinks. */
static void say_understood(const char *name, const char *value)
{
    struct buf canonical = {0};

    if (opts_is_cluster(name) && !value_setting(name, value, &canonical, NULL))
        client_warn("%s is now %s", name, buf_cstr(&canonical));
    buf_fini(&canonical);
}

static int change_setting(struct client *c, const char *name, const char *value)
{
    int status;

    if (is_among(fs_options_names(), name) && strcmp(name, OPTS_LOG_LEVEL) != 0)
        return client_usage(c,
                            "%s is a setting of the member: change it in quorumfs.conf in the data "
                            "directory, and restart the member",
                            name);
    if (value_setting_has_time(name) && value_may_mean_months(value, c->why))
        return OPTS_EXIT_USAGE;
    status = write_file(c, client_format(c, "config/%s", name), name, value);
    if (!status && opts_quota_is_large(name, value))
        client_warn(OPTS_QUOTA_WARNING, value);
    else if (!status)
        say_understood(name, value);
    return status;
}

/* Without a verb, the number of words says what is meant. */
static int take_words(struct client *c, const char **name, const char **value)
{
    static const char *const verbs[] = {"list", "get", "set"}; /* by how many words follow */
    int first = 0, wanted = c->n_words < 2 ? c->n_words : 2;

    for (int i = 0; c->n_words && i < (int)(sizeof verbs / sizeof *verbs); i++)
        if (!strcmp(c->words[0], verbs[i])) {
            first = 1;
            wanted = i;
        }
    if (c->n_words < first + wanted)
        return client_usage(c, "%s is missing; usage: quorumfs config %s NAME%s",
                            c->n_words == 1 ? "NAME" : "VALUE", verbs[wanted],
                            wanted == 2 ? " VALUE" : "");
    if (c->n_words > first + wanted)
        return client_usage(c, "one argument too many: \"%s\"; see quorumfs help config",
                            c->words[first + wanted]);
    *name = c->words[first];
    *value = c->words[first + 1];
    return *value && c->option[CLIENT_JSON]
               ? client_usage(c, "config set prints nothing, so it takes no --json")
               : 0;
}

int client_config(struct client *c)
{
    const char *name = NULL, *value = NULL;
    const char *const *names;
    int status = take_words(c, &name, &value);

    if (!status)
        status = endpoint_open_member(c);
    if (status)
        return status;
    names = endpoint_list(c, "config");
    if (!names)
        return fail(c, name ? name : "config", NULL, errno);
    if (name && !is_among(names, name))
        return client_usage(c, "there is no setting \"%s\": quorumfs config lists them", name);
    assert(name || !value);
    return value ? change_setting(c, name, value) : show_settings(c, names, name);
}

/* ---- quorumfs control ---- */

/* Control files quote names that users have chosen. A script gets them as cat would. */
static void print_text(const char *text)
{
    if (isatty(STDOUT_FILENO))
        show_line(text, strlen(text));
    else
        fputs(text, stdout);
    putchar('\n');
}

static int show_file(struct client *c, const char *file)
{
    const char *text = endpoint_read(c, file);
    const char *const *names = !text && errno == EISDIR ? endpoint_list(c, file) : NULL;

    if (!text && !names)
        return fail(c, file, NULL, errno);
    if (text && *text)
        print_text(text);
    for (; names && *names; names++)
        puts(client_keep(c, show_escaped(*names)));
    return 0;
}

int client_control(struct client *c)
{
    const char *file = c->words[0];
    int status;

    if (!*file ||
        file[strspn(file, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./")] ||
        strstr(file, "..") || strstr(file, "snapshot.db"))
        return client_usage(
            c, "\"%s\" is not a control file that holds text, such as health or members/2/role",
            file);
    status = endpoint_open_member(c);
    if (status)
        return status;
    return c->words[1] ? write_file(c, file, file, c->words[1]) : show_file(c, file);
}
