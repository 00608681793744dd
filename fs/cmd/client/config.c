/* `quorumfs config` and `quorumfs control`: cat and echo for control files, also without a mount.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "fs/cmd/client/place.h"

static int fail(struct client *c, const char *doing, const char *what, int error)
{
    const char *reason = client_strerror(error);

    if (c->reason)
        reason = c->reason;
    else if (error == ETIMEDOUT && c->words[1])
        reason = "there was no answer in time; it may still take effect";
    return client_fail(c, "cannot %s \"%s\": %s", doing, what, reason);
}

static int show_file(struct client *c, const char *file)
{
    const char *text = place_read(c, c->control, file);

    if (!text)
        return fail(c, "read", c->words[0], errno);
    if (*text)
        puts(text);
    return 0;
}

static int write_file(struct client *c, const char *file)
{
    const int error = place_write(c, c->control, file, c->words[1]);

    if (error)
        place_ask_why(c, file);
    return error ? fail(c, "write", c->words[0], error) : 0;
}

static int show_settings(struct client *c)
{
    const char *const *names = place_list(c, "config");

    if (!names)
        return fail(c, "read", "config", errno);
    for (; *names; names++) {
        const char *value = place_read(c, c->control, client_format(c, "config/%s", *names));

        if (!value)
            return fail(c, "read", *names, errno);
        printf("%s =%s%s\n", *names, *value ? " " : "", value);
    }
    return 0;
}

static bool is_setting(const char *const *names, const char *name)
{
    while (*names && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

int client_config(struct client *c)
{
    const int status = place_find_member(c);
    const char *name = c->words[0], *file;
    const char *const *names;

    if (status || !name)
        return status ? status : show_settings(c);
    names = place_list(c, "config");
    if (!names)
        return fail(c, "read", name, errno);
    if (!is_setting(names, name))
        return client_usage(c, "there is no setting \"%s\": quorumfs config lists them", name);
    for (const char *const *own = fs_options_names(); c->words[1] && *own; own++)
        if (!strcmp(*own, name))
            return client_usage(c, "%s is a setting of the member: change it in quorumfs.conf",
                                name);
    file = client_format(c, "config/%s", name);
    return c->words[1] ? write_file(c, file) : show_file(c, file);
}

int client_control(struct client *c)
{
    const char *file = c->words[0];
    int status;

    if (!*file || file[strspn(file, "abcdefghijklmnopqrstuvwxyz0123456789-./")] ||
        strstr(file, "..") || strstr(file, "snapshot.db"))
        return client_usage(c, "\"%s\" is no control file with text, like health or members/2/role",
                            file);
    status = place_find_member(c);
    if (status)
        return status;
    return c->words[1] ? write_file(c, file) : show_file(c, file);
}
