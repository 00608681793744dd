/* `quorumfs wait`. It looks at the revision at which its subscription begins, and then at that of
 * each change. So it also sees a state that has passed by the time it looks. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "fs/cmd/endpoint/open.h"
#include "fs/cmd/endpoint/revision.h"
#include "fs/cmd/endpoint/subscription.h"
#include "store/base/clock.h"
#include "store/base/units.h"

/* `echo` and `announce` end a value with a newline, and `put` does not. 0 or an errno. */
static int has_value(const struct side_entry *e, const struct stat *st, const char *text, bool *out)
{
    struct buf wanted = {0};
    int error;

    client_memory(buf_printf(&wanted, "%s%s", text, (size_t)st->st_size > strlen(text) ? "\n" : "")
                      ? NULL
                      : out);
    error = side_has_content(e, st, &wanted, out);
    buf_fini(&wanted);
    return error;
}

static int judge(struct client *c, struct side *tree, const char *path, bool *holds)
{
    const char *text = c->option[CLIENT_VALUE];
    struct side_entry e;
    struct stat st;
    int error = side_stat(tree, path, &e, &st);

    *holds = error == (c->option[CLIENT_ABSENT] ? ENOENT : 0);
    if (error == ENOENT)
        return revision_refuse_links(c, tree, path);
    if (!error && text && !S_ISREG(st.st_mode))
        return client_fail(c, "\"%s\" is a %s, and --value is for files", path,
                           changes_type_name(st.st_mode));
    if (!error && text)
        error = has_value(&e, &st, text, holds);
    return error ? client_fail(c, "cannot read \"%s\": %s", path, client_strerror(error)) : 0;
}

static int look(struct subscription *s, int64_t rev, bool *holds)
{
    const size_t mark = client_mark(s->c);
    struct side tree = {.root = -1, .top = ""};
    int status = subscription_look(s, rev, &tree);

    if (!status)
        status = judge(s->c, &tree, subscription_path(s), holds);
    side_close(&tree);
    client_release(s->c, mark);
    return status;
}

static int look_at_next_changes(struct subscription *s, bool *holds)
{
    struct events events = {0};
    int status = subscription_next(s, &events);

    for (size_t i = 0; !status && !*holds && i < events.n; i = events_end_of_revision(&events, i))
        status = look(s, events.list[i].rev, holds);
    events_free(&events);
    return status;
}

static void on_alarm(int number)
{
    static const char text[] = "quorumfs: timed out, and the cluster does not answer\n";

    (void)number;
    (void)!write(STDERR_FILENO, text, sizeof text - 1);
    _exit(EX_TEMPFAIL);
}

/* In an outage, one call may take longer than the timeout. */
static void limit_calls(int64_t timeout_ns)
{
    enum { MARGIN_S = 3 };

    signal(SIGALRM, on_alarm);
    if (timeout_ns > 0 && timeout_ns / SECOND < INT32_MAX)
        alarm((unsigned)(timeout_ns / SECOND) + MARGIN_S);
}

int client_wait(struct client *c)
{
    int64_t timeout_ns = INT64_MAX / 2, until_ns;
    struct subscription s;
    const char *path;
    bool holds = false;
    int status;

    if (c->option[CLIENT_VALUE] && c->option[CLIENT_ABSENT])
        return client_usage(c, "--value and --absent exclude each other");
    if (client_time(c, CLIENT_TIMEOUT, &timeout_ns))
        return OPTS_EXIT_USAGE;
    until_ns = clock_boottime_ns() + timeout_ns;
    limit_calls(timeout_ns);
    status = endpoint_open(c, c->words[0], true, &path);
    if (status)
        return status;
    status = subscription_open(c, path, c->words[0], NULL, &s);
    s.until_ns = until_ns;
    if (!status)
        status = look(&s, s.at, &holds);
    if (!status && !holds && timeout_ns && c->columns)
        client_warn("waiting for \"%s\"; Ctrl-C stops", c->words[0]);
    while (!status && !holds && clock_boottime_ns() < until_ns)
        status = look_at_next_changes(&s, &holds);
    alarm(0);
    subscription_close(&s);
    if (status || holds)
        return status;
    client_explain(c, "timed out while waiting for \"%s\"", c->words[0]);
    return EX_TEMPFAIL;
}
