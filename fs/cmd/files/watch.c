/* `quorumfs watch`. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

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

struct handler {
    struct client *c;
    const struct event *e;
    sigset_t mask; /* of signals, as the command is to have it */
};

static void become_handler(void *data)
{
    const struct handler *h = data;
    const struct event *e = h->e;

    if (setenv("QUORUMFS_REVISION", client_format(h->c, "%" PRId64, e->rev), 1) ||
        setenv("QUORUMFS_EVENT", e->what, 1) ||
        setenv("QUORUMFS_PATH", *e->path ? e->path : ".", 1) ||
        setenv("QUORUMFS_OLD_PATH", e->old_path ? e->old_path : "", 1))
        client_memory(NULL);
    sigprocmask(SIG_SETMASK, &h->mask, NULL);
    child_exec(h->c->run);
}

/* Blocks the signals that stop a watch. Returns a descriptor that is readable while one is pending,
 * or -1 with errno. */
static int defer_stop(sigset_t *before)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    struct sigaction action;
    sigset_t set;

    sigemptyset(&set);
    sigprocmask(SIG_BLOCK, NULL, before);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (!sigaction(numbers[i], NULL, &action) && action.sa_handler != SIG_IGN &&
            !sigismember(before, numbers[i]))
            sigaddset(&set, numbers[i]);
    sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC);
}

/* A failure ends the watch, since a later change must not be handled before this one. A signal
 * stops the watch only when the command is ended: systemd takes a death by SIGTERM for success. */
static int run_for_event(struct client *c, const struct event *e)
{
    struct handler h = {.c = c, .e = e};
    struct child_job job = {.fd = -1};
    const int stop = defer_stop(&h.mask);
    const int error = stop < 0 ? errno : child_start(c, become_handler, &h, &job);
    struct pollfd fds[] = {{stop, POLLIN, 0}, {job.fd, POLLIN, 0}};

    if (error)
        return client_fail(c, "cannot start a process: %s", strerror(error));
    while (poll(fds, 2, -1) < 0)
        ;
    child_finish(&job, fds[0].revents ? CHILD_ENDED : CHILD_RELEASED);
    close(stop);
    if (*job.survivors)
        return client_fail(c, "\"%s\" goes on with \"%s\" of revision %" PRId64 ": %s", c->run[0],
                           e->path, e->rev, job.survivors);
    sigprocmask(SIG_SETMASK, &h.mask, NULL);
    if (!job.status && !fds[0].revents)
        return 0;
    return client_fail(c, "\"%s\" has failed with status %d for \"%s\" in revision %" PRId64,
                       c->run[0],
                       WIFEXITED(job.status) ? WEXITSTATUS(job.status) : 128 + WTERMSIG(job.status),
                       e->path, e->rev);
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
