/* The table of commands, and the hints for what people guess: fs/cmd/rows_*.c and hints*.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wordexp.h>

#include <cmocka.h>

#include "fs/cmd/cli/cmdline.h"
#include "fs/cmd/cli/hints.h"

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyz-"

/* Parses a command line that begins with "quorumfs". Returns the exit status. */
static int parse(const char *line, const struct command **command, struct buf *why)
{
    struct client c = {.why = why};
    wordexp_t words;
    int status;

    buf_clear(why);
    assert_int_equal(wordexp(line, &words, WRDE_NOCMD), 0);
    status = cmdline_parse(&c, (int)words.we_wordc, words.we_wordv, command);
    wordfree(&words);
    client_end(&c);
    return status;
}

static void test_each_example_is_a_valid_use_of_its_command(void **state)
{
    struct buf why = {0};

    (void)state;
    for (const struct command *one = NULL; (one = commands_next(one));) {
        char *lines = strdup(one->example), *rest = lines;

        while (rest) {
            const char *line = strsep(&rest, "\n");
            const struct command *parsed;

            if (parse(line, &parsed, &why) || parsed != one)
                fail_msg("%s: %s", line, buf_cstr(&why));
        }
        free(lines);
    }
    buf_fini(&why);
}

static bool takes_option(const struct command *command, const char *name)
{
    const struct command_option *option;

    for (size_t i = 0; (option = commands_option(command, i)); i++)
        if (option->name && !strcmp(option->name, name))
            return true;
    return command->flags & COMMAND_SETTINGS && opts_is_setting(name);
}

static int count(const char *text, const char *wanted)
{
    int n = 0;

    for (; (text = strstr(text, wanted)); text++)
        n++;
    return n;
}

/* Each "quorumfs WORD" is a command, and takes the options that follow it before the clause ends.
 */
static void check_advice(const char *advice)
{
    if (count(advice, "quorumfs ") - count(advice, "quorumfs help") > 1)
        fail_msg("more than one command: %s", advice);
    for (const char *at = advice; (at = strstr(at, "quorumfs "));) {
        char word[40] = "", next_word[40] = "", option[40];
        const struct command *command;
        const char *end;

        at += strlen("quorumfs ");
        (void)sscanf(at, "%39[" NAME_BYTES "] %39[" NAME_BYTES "]", word, next_word);
        command = commands_find(word, next_word);
        if (!command)
            fail_msg("there is no command \"%s\": %s", word, advice);
        end = at + strcspn(at, ",;");
        if (strstr(at, "quorumfs ") && strstr(at, "quorumfs ") < end)
            end = strstr(at, "quorumfs ");
        for (const char *p = at; (p = strstr(p + 1, " --")) && p < end;)
            if (sscanf(p, " --%39[" NAME_BYTES "]", option) == 1 && !takes_option(command, option))
                fail_msg("%s takes no --%s: %s", word, option, advice);
    }
}

static void test_advice_names_only_what_exists(void **state)
{
    (void)state;
    for (const struct hint *row = hints_of_commands; row->names; row++)
        check_advice(row->advice);
    for (const struct option_hint *row = hints_of_options; row->names; row++)
        check_advice(row->advice);
    for (const struct hint *row = hints_of_settings; row->names; row++)
        assert_true(opts_is_setting(row->advice));
}

static void test_a_wrong_guess_gets_the_right_command(void **state)
{
    static const char *const guesses[][2] = {
        {"stauts", "did you mean \"status\"? See quorumfs help status"},
        {"elect db", "on one machine at a time; see quorumfs help lock"},
        {"nodes", "see quorumfs help member list"},
        {"rm a --force", "see quorumfs help rm"},
        {"STATUS", "did you mean \"status\"?"},
        {"destroy", "to end a cluster"},
        {"template", "watch --latest"},
        {"persist f", "without --ttl"},
        {"whoami", "your Unix user"},
        {"debug", "For a bug report"},
        {"pub a b", "did you mean \"publish\"?"},
        {"member-list", "did you mean \"member list\"?"},
        {"member lsit", "did you mean \"member list\"?"},
        {"member", "needs a subcommand: list, add, remove, promote, demote, rotate-key"},
        {"member frobnicate", "its subcommands are list, add"},
        {"frobnicate", "quorumfs help lists the commands"},
        {"create token web7", "quorumfs help token"},
        {"list members", "quorumfs member list shows"},
        {"set-leader host2", "quorumfs move-leader"},
        {"restore --from f d", "quorumfs restore BACKUP DIR"},
        {"helth", "quorumfs status"},
        {"endpoint health", "quorumfs status"},
        {"endpoint hashkv", "quorumfs control hash"},
        {"snapshot save f", "quorumfs backup FILE"},
        {"snapshot restore f", "quorumfs restore BACKUP DIR"},
        {"lease grant 60", "--ttl"},
        {"member add host4 --peer-urls http://host4:2380", "quorumfs join"},
        {"member update 2", "Move a member"},
        {"kv put a b", "quorumfs put PATH VALUE"},
        {"rollout undo conf", "quorumfs rollback PATH"},
        {"lock list", "quorumfs status --locks"},
        {"restore conf", "quorumfs rollback PATH"},
        {"get conf/a 42", "--at REV"},
        {"get conf/a --rev=42", "did you mean \"--at\"?"},
        {"watch conf --rev 42", "--since REV shows the changes after REV"},
        {"get conf/a --consistency=s", ".quorum/local"},
        {"elect leader", "--value TEXT"},
        {"token update ci --remove app", "replaces all rights"},
        {"archive conf", ".quorum/tar/REV"},
        {"lock -n 2 a -- true", "--limit N"},
        {"diff --name-only 3 6", "--json lists only the names"},
        {"get conf --prefix", "quorumfs get -r"},
        {"get conf --keys-only", "quorumfs ls -r"},
        {"rm conf --prefix", "did you mean \"--recursive\"?"},
        {"member list -w json", "did you mean \"--json\"?"},
        {"status --josn", "did you mean \"--json\"?"},
        {"log -3", "did you mean \"--last\"?"},
        {"--endpoints=host1:2379 get a", "--token-file"},
        {"init d --quota-backend-bytes 1", "did you mean \"--quota\"?"},
        {"init d --lisen host1", "did you mean \"--listen\"?"},
        {"mount d m --daemon", "unless it has -f"},
        {"join d", "JOIN-TOKEN is missing"},
        {"join d ''", "JOIN-TOKEN is missing"},
        {"join host1:7400", "DIR is missing"},
        {"restore '' d", "BACKUP is missing"},
        {"backup verify b.db --mount m", "quorumfs check FILE"},
        {"backup verify --mount m", "quorumfs check FILE"},
        {"backup m status", "quorumfs check FILE"},
        {"backup list", "write ./list"},
        {"backup restore --mount m", "quorumfs restore BACKUP DIR"},
        {"backup --verify b.db", "quorumfs check FILE"},
        {"serve status", "quorumfs status"},
        {"invitations --mount m", "quorumfs token list"},
        {"token list -o json", "--json prints JSON"},
        {"member add -o json", "write ./json"},
        {"get a --version 3", "did you mean \"--at\"?"},
        {"get a --version=3", "did you mean \"--at\"?"},
        {"cat a --version 3", "--at REV"},
        {"rollback a --version 3", "quorumfs rollback PATH REV"},
        {"show 5", "quorumfs diff 4 5"},
        {"verify", "quorumfs control hash"},
        {"cert status", "no certificate expires unless you use your own CA"},
        {"cert status", "quorumfs member rotate-key"},
        {"freeze", "-o ro"},
        {"set read-only", "no read-only mode"},
        {"defrag", "quorumfs compact --wipe"},
        {"lock /mnt/q/job.lock", "flock FILE COMMAND"},
        {"tag v1", "mkdir MOUNTPOINT/.quorum/bookmarks/NAME"},
        {"tag v1", "does not stop quorumfs compact"},
        {"put a b --if-absent", "--if-revision 0"},
        {"check perf --mount m", "quorumfs control metrics"},
        {"protect --mount m", "the argument MOUNTPOINT"},
        {"init d --mount m", "it mounts nothing"},
        {"migrate a b --force", "--replace"},
        {"lock a --nonblock -- true", "--timeout 0"},
        {"token create a --admin", "no token covers the root"},
        {"config quota=4G a b c", "did you mean \"config set quota 4G\"?"},
        {"--mount m show 5", "quorumfs diff 4 5"},
        {"lock status no-such-program", "quorumfs status --locks"},
        {"grep x", "grep -r"},
        {"add member", "did you mean \"member add\"?"},
        {"list-locks", "quorumfs status --locks"},
        {"status --certs", "no certificate expires"},
        {"heartbeat", "quorumfs config get heartbeat"},
        {"fencing", "quorumfs lock runs a command"},
    };
    struct buf why = {0};

    (void)state;
    for (size_t i = 0; i < sizeof guesses / sizeof *guesses; i++) {
        const struct command *command;
        char line[128];

        snprintf(line, sizeof line, "quorumfs %s", guesses[i][0]);
        if (parse(line, &command, &why) != OPTS_EXIT_USAGE ||
            !strstr(buf_cstr(&why), guesses[i][1]))
            fail_msg("%s: %s", line, buf_cstr(&why));
    }
    buf_fini(&why);
}

static void test_each_hint_has_one_command_and_one_topic(void **state)
{
    struct buf why = {0};

    (void)state;
    for (const struct hint *row = hints_of_commands; row->names; row++) {
        struct client c = {.why = &why};
        const char *word = client_format(&c, "%.*s", (int)strcspn(row->names, "| "), row->names);

        buf_clear(&why);
        /* The second word has a hint of its own. */
        assert_int_equal(hints_refuse_command(&c, word, "db"), OPTS_EXIT_USAGE);
        if (count(buf_cstr(&why), "quorumfs help") != 1 || count(buf_cstr(&why), "quorumfs ") > 2)
            fail_msg("%s", buf_cstr(&why));
        client_end(&c);
    }
    buf_fini(&why);
}

static void test_what_only_looks_like_a_guess_is_taken(void **state)
{
    static const char *const lines[][2] = {
        {"quorumfs member --mount m list", "member list"},
        {"quorumfs --json lease --mount=m list", "lease list"},
        {"quorumfs --mount m member list", "member list"},
        {"quorumfs backup ./list", "backup"},
        {"quorumfs backup latest", "backup"},
        {"quorumfs backup m snapshot", "backup"},
        {"quorumfs lock release sh", "lock"},
        {"quorumfs get a --version", "version"},
        {"quorumfs token create a -o ./json", "token"},
    };
    struct buf why = {0};

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        const struct command *command;

        if (parse(lines[i][0], &command, &why) || strcmp(command->name, lines[i][1]) != 0)
            fail_msg("%s: %s", lines[i][0], buf_cstr(&why));
    }
    buf_fini(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_example_is_a_valid_use_of_its_command),
        cmocka_unit_test(test_advice_names_only_what_exists),
        cmocka_unit_test(test_a_wrong_guess_gets_the_right_command),
        cmocka_unit_test(test_each_hint_has_one_command_and_one_topic),
        cmocka_unit_test(test_what_only_looks_like_a_guess_is_taken),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
