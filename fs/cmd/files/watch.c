/* `quorumfs watch`. */
#include <inttypes.h>
#include <stdio.h>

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

int client_watch(struct client *c)
{
    struct subscription s;
    const char *path;
    int status = endpoint_open(c, c->words[0], true, &path);

    if (status)
        return status;
    status = subscription_open(c, path, c->words[0], c->option[CLIENT_SINCE], &s);
    s.ends_with_output = true;
    if (!status && c->columns)
        client_warn("waiting for changes; Ctrl-C stops");
    while (!status) {
        struct events events = {0};

        status = subscription_next(&s, &events);
        for (size_t i = 0; !status && i < events.n; i++)
            print_event(c, &events.list[i]);
        events_free(&events);
        if (fflush(stdout))
            status = OPTS_EXIT_FAILED;
    }
    subscription_close(&s);
    return status;
}
