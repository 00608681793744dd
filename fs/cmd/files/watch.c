/* `quorumfs watch`. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "fs/cmd/base/child.h"
#include "fs/cmd/base/show.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/cmd/endpoint/subscription.h"

static void print_event(struct client *c, const struct event *e)
{
    const char *path = *e->path ? e->path : ".";
    struct json_object *one;

    if (!c->option[CLIENT_JSON]) {
        printf("%" PRId64 " %s ", e->rev, e->what);
        if (e->old_path)
            show_name("", e->old_path, "");
        fputs(e->old_path ? " -> " : "", stdout);
        show_name("", path, "");
        putchar('\n');
        return;
    }
    one = show_json_object();
    show_json_number(one, "revision", e->rev);
    show_json_text(one, "event", e->what);
    show_json_text(one, "path", path);
    if (e->old_path)
        show_json_text(one, "old_path", e->old_path);
    show_json(one);
}

/* A failure ends the watch, since a later change must not be handled before this one. */
static int run_for_event(struct client *c, const struct event *e)
{
    const size_t mark = client_mark(c);
    char *const variables[] = {
        client_format(c, "QUORUMFS_REVISION=%" PRId64, e->rev),
        client_format(c, "QUORUMFS_EVENT=%s", e->what),
        client_format(c, "QUORUMFS_PATH=%s", *e->path ? e->path : "."),
        client_format(c, "QUORUMFS_OLD_PATH=%s", e->old_path ? e->old_path : ""), NULL};
    const int status = child_run_plain(c, variables);

    if (status < 0)
        return client_fail(c, "cannot start a process: %s", strerror(errno));
    if (status > 0)
        return client_fail(c, "\"%s\" has failed with status %d for \"%s\" in revision %" PRId64,
                           c->run[0], status, e->path, e->rev);
    client_release(c, mark);
    return 0;
}

int client_watch(struct client *c)
{
    struct subscription s;
    const char *path;
    int status = c->run ? child_check(c) : 0;

    if (c->run && c->option[CLIENT_JSON])
        return client_usage(c, "--json and a COMMAND exclude each other");
    if (!status)
        status = endpoint_open(c, c->words[0], true, &path);
    if (status)
        return status;
    status = subscription_open(c, path, c->words[0], c->option[CLIENT_SINCE], &s);
    s.ends_with_output = !c->run;
    if (!status)
        subscription_fill_gaps(&s);
    if (!status && c->columns)
        client_warn("waiting for changes; Ctrl-C stops");
    while (!status) {
        struct events events = {0};

        status = subscription_next(&s, &events);
        for (size_t i = 0; !status && i < events.n; i++) {
            if (c->run)
                status = run_for_event(c, &events.list[i]);
            else
                print_event(c, &events.list[i]);
        }
        events_free(&events);
        if (fflush(stdout))
            status = OPTS_EXIT_FAILED;
    }
    subscription_close(&s);
    return status;
}
