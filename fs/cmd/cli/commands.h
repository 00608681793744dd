/* The table of commands. The parser, the help and the completion all read it. */
#ifndef QFS_FS_COMMANDS_H
#define QFS_FS_COMMANDS_H

#include "fs/cmd/base/client.h"

enum command_flag {
    COMMAND_USES_MOUNT = 1 << 0,   /* it takes --mount MOUNTPOINT */
    COMMAND_MOUNT_WORD = 1 << 1,   /* if all words are given, the first one stands for --mount */
    COMMAND_SETTINGS = 1 << 2,     /* it takes --NAME VALUE, and gets c->member filled in */
    COMMAND_RUNS = 1 << 3,         /* a COMMAND follows the words */
    COMMAND_HELP_FIRST = 1 << 4,   /* --help and --version count even as the value of an option */
    COMMAND_ANY_WORDS = 1 << 5,    /* each argument is a word, and surplus ones are ignored */
    COMMAND_HIDDEN = 1 << 6,       /* only programs call it, so it is in no list */
    COMMAND_TAKES_TOKEN = 1 << 7,  /* it takes --token-file and --via */
    COMMAND_TELLS_OUTAGE = 1 << 8, /* by CLIENT_EXIT_UNREACHABLE */
    COMMAND_TAKES_NAMES = 1 << 9,  /* its words are no paths, so a mount point stands for --mount */
    COMMAND_VALUE_WORD =
        1 << 10,               /* its last word is optional, may be any text, and is never shown */
    COMMAND_MAY_RUN = 1 << 11, /* a COMMAND may follow the words, behind a `--` */
};

enum command_task { /* under which `quorumfs help` lists a command */
                    TASK_RUN,
                    TASK_CLUSTER,
                    TASK_MEMBERS,
                    TASK_KEYS,
                    TASK_FILES,
                    TASK_FLEET,
                    TASK_JOBS,
                    TASK_DATA,
                    TASK_LEARN,
                    COMMAND_TASKS
};

enum { COMMAND_OPTIONS_MAX = 16 };

struct command_option {
    enum client_option id;
    char letter;       /* 0: it has none */
    const char *name;  /* without the dashes; NULL: it has only a letter */
    const char *value; /* what the help calls its value; NULL: it takes none */
    const char *help;
};

struct command {
    const char *name;                 /* a word, or a group and a subcommand, as in "member add" */
    int (*run)(struct client *c);     /* returns the exit status */
    int (*arrange)(struct client *c); /* puts the words where `run` expects them; may be NULL */
    enum command_task task;
    const char *page; /* of section 7 of the manual that describes it; NULL: quorumfs(8) does */
    unsigned flags;   /* enum command_flag */
    int max_words;    /* a word is an argument that is no option */
    const char *needed[CLIENT_WORDS_MAX]; /* names of the words that it cannot do without */
    const char *completes; /* what TAB offers as a word: see suggest.c; NULL: files */
    const char *usage;     /* a line for each form */
    const char *summary;   /* one sentence, for a line of the overview */
    const char *text;      /* paragraphs above the options; may be NULL */
    struct command_option options[COMMAND_OPTIONS_MAX];
    const char *notes;   /* paragraphs below the options; may be NULL */
    const char *example; /* a line for each */
};

#define COMMAND_MOUNT_HELPER "mount.fuse.quorumfs" /* the row for calls by mount(8) */

/* `next_word` counts only after the name of a group, and may be NULL. NULL: there is no such
 * command. */
const struct command *commands_find(const char *word, const char *next_word);
bool commands_is_group(const char *word);
/* "add" for the command "member add" and the group "member". NULL: it is not in that group. */
const char *commands_subcommand(const struct command *command, const char *group);
/* Goes through the commands that are not hidden. It begins and ends with NULL. */
const struct command *commands_next(const struct command *command);
/* Counts through the options of a command, with --mount as the last. NULL: there are no more. */
const struct command_option *commands_option(const struct command *command, size_t i);

#endif
