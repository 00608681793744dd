/* `quorumfs watch`. */
#include <inttypes.h>
#include <stdio.h>

#include "fs/cmd/base/child.h"
#include "fs/cmd/base/show.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/cmd/endpoint/subscription.h"
#include "fs/cmd/files/handler.h"
#include "fs/cmd/files/latest.h"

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
    struct handler h = {.c = c, .rev = e->rev, .e = e};
    const int status = handler_run(&h);

    if (status || !h.failure)
        return status;
    return client_fail(c, "\"%s\" %s for \"%s\" in revision %" PRId64, c->run[0], h.failure,
                       e->path, e->rev);
}

int client_watch(struct client *c)
{
    struct subscription s;
    const char *path;
    int status = c->run ? child_check(c) : 0;

    if (c->run && c->option[CLIENT_JSON])
        return client_usage(c, "--json and a COMMAND exclude each other");
    if (c->option[CLIENT_LATEST] && !c->run)
        return client_missing(c, "COMMAND");
    if (c->option[CLIENT_LATEST] && c->option[CLIENT_SINCE])
        return client_usage(c, "--latest and --since exclude each other");
    if (c->option[CLIENT_TIMEOUT] && !c->option[CLIENT_LATEST])
        return client_usage(c, "--timeout needs --latest; quorumfs wait PATH waits for a certain "
                               "state, and then ends");
    if (!status && c->option[CLIENT_LATEST])
        return latest_watch(c);
    if (!status)
        status = endpoint_open(c, c->words[0], true, &path);
    if (status)
        return status;
    status = subscription_open(c, path, c->words[0], c->option[CLIENT_SINCE], &s);
    s.ends_with_output = !c->run;
    subscription_hold_back(&s);
    if (!status)
        status = subscription_await_writers(&s, c->option[CLIENT_SINCE]);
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
