#include "fs/cmd/cli/commands.h"

#include <string.h>

#include "fs/cmd/cli/rows.h"

/* Goes through all rows, also the hidden ones. */
static const struct command *next_row(const struct command *row)
{
    static const struct command *const tables[] = {rows_machine, rows_cluster, rows_files, NULL};
    bool is_next = !row;

    for (const struct command *const *table = tables; *table; table++)
        for (const struct command *one = *table; one->name; one++) {
            if (is_next)
                return one;
            is_next = one == row;
        }
    return NULL;
}

const char *commands_subcommand(const struct command *command, const char *group)
{
    const size_t len = strlen(group);

    return !strncmp(command->name, group, len) && command->name[len] == ' '
               ? command->name + len + 1
               : NULL;
}

const struct command *commands_find(const char *word, const char *next_word)
{
    for (const struct command *one = NULL; (one = next_row(one));) {
        const char *subcommand = commands_subcommand(one, word);

        if (subcommand ? next_word && !strcmp(subcommand, next_word)
                       : !strcmp(one->name, word) && !strchr(word, ' '))
            return one;
    }
    return NULL;
}

bool commands_is_group(const char *word)
{
    for (const struct command *one = NULL; (one = next_row(one));)
        if (commands_subcommand(one, word))
            return true;
    return false;
}

const struct command *commands_next(const struct command *command)
{
    do
        command = next_row(command);
    while (command && command->flags & COMMAND_HIDDEN);
    return command;
}

const struct command_option *commands_option(const struct command *command, size_t i)
{
    static const struct command_option mount = {
        CLIENT_MOUNT, 0, "mount", "MOUNTPOINT",
        "default: the mount of the working directory, or the only one"};
    static const struct command_option mount_word = {CLIENT_MOUNT, 0, "mount", "MOUNTPOINT",
                                                     "is another way to give MOUNTPOINT"};
    static const struct command_option of_token[] = {
        {CLIENT_TOKEN_FILE, 0, "token-file", "FILE",
         "has an access token, so no mount is needed; default: $QUORUMFS_TOKEN_FILE, or the token "
         "itself in $QUORUMFS_ACCESS_TOKEN"},
        {CLIENT_VIA, 0, "via", "HOST:PORT",
         "uses the token at this address alone; default: $QUORUMFS_VIA"}};
    const size_t n_of_token = command->flags & COMMAND_TAKES_TOKEN ? 2 : 0;
    size_t n = 0;

    while (n < COMMAND_OPTIONS_MAX && command->options[n].help)
        n++;
    if (i < n)
        return &command->options[i];
    if (i < n + n_of_token)
        return &of_token[i - n];
    if (i > n + n_of_token || !(command->flags & COMMAND_USES_MOUNT))
        return NULL;
    return command->flags & COMMAND_MOUNT_WORD ? &mount_word : &mount;
}
