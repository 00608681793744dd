#include "fs/cmd/files/watched.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "fs/cmd/base/symlinks.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/listed.h"
#include "fs/cmd/files/save.h"

/* With more events a run is cheaper than the proof that none is needed. */
enum { CHECKED_EVENTS_MAX = 4096 };

static void add_name(struct path_listing *names, const char *path)
{
    client_memory(path_listing_put(names, &(struct path_entry){.path = (char *)(uintptr_t)path}));
}

static void cut_last_name(char *path)
{
    *(strrchr(path, '/') ? strrchr(path, '/') : path) = 0;
}

static bool is_within_any(const struct path_listing *tops, const char *path)
{
    char *above = client_memory(strdup(path));
    bool is_found;

    while (!(is_found = path_listing_find(tops, above)) && *above)
        cut_last_name(above);
    free(above);
    return is_found;
}

static bool is_swap_file(const struct watched *w, const char *path)
{
    return save_is_swap_file(path) && strcmp(path, subscription_path(w->s)) != 0 &&
           !path_listing_find(&w->tops, path);
}

static bool counts(const struct watched *w, const char *path)
{
    return is_within_any(&w->tops, path) && !is_swap_file(w, path);
}

/* ---- Links ---- */

/* Whether its text shows that a link leads to a watched place. Links on that way are looked at by
 * themselves. */
static bool stays_watched(const struct watched *w, const struct path_entry *link)
{
    char *dir = client_format(w->s->c, "%s", link->path);
    const char *rest = client_format(w->s->c, "%.*s", (int)link->size, (char *)link->content);

    cut_last_name(dir);
    for (; *dir && !strncmp(rest, "../", strlen("../")); rest += strlen("../"))
        cut_last_name(dir);
    return *rest != '/' && !strstr(rest, "..") && is_within_any(&w->tops, dir);
}

static void add_target(const struct watched *w, const char *path, struct path_listing *targets)
{
    if (!is_within_any(&w->tops, path) && strlen(path) <= TOKEN_PATH_MAX)
        add_name(targets, path);
}

/* Adds the links on its way too. 0 or an errno. */
static int follow_link(const struct watched *w, const struct path_entry *link,
                       struct path_listing *targets)
{
    const size_t mark = client_mark(w->s->c);
    struct route route = {0};
    const int error = link->content && stays_watched(w, link)
                          ? EXDEV
                          : subscription_follow_link(w->s, link->path, w->rev, &route);

    if (!error)
        add_target(w, buf_cstr(&route.path), targets);
    for (size_t at = 0; at < route.links.len; at += strlen((char *)route.links.data + at) + 1)
        add_target(w, (char *)route.links.data + at, targets);
    route_fini(&route);
    client_release(w->s->c, mark);
    return error == EXDEV ? 0 : error;
}

static void close_streams(struct watched *w)
{
    while (w->n_streams)
        close(w->streams[--w->n_streams]);
    if (w->s->wake_fd >= 0)
        close(w->s->wake_fd);
    w->s->wake_fd = -1;
}

/* Many targets share the bell of a directory above them all. */
static void choose_bells(struct watched *w)
{
    char *common;

    path_listing_fini(&w->bells);
    for (size_t i = 0; i < w->tops.n; i++)
        if (strcmp(w->tops.list[i].path, subscription_path(w->s)) != 0)
            add_name(&w->bells, w->tops.list[i].path);
    if (w->bells.n <= WATCHED_STREAMS_MAX)
        return;
    common = client_format(w->s->c, "%s", w->bells.list->path);
    while (*common && !path_is_within(w->bells.list[w->bells.n - 1].path, common))
        cut_last_name(common);
    path_listing_fini(&w->bells);
    add_name(&w->bells, common);
}

static int open_streams(struct watched *w)
{
    struct subscription *s = w->s;

    close_streams(w);
    if (w->bells.n)
        s->wake_fd = epoll_create1(EPOLL_CLOEXEC);
    for (size_t i = 0; i < w->bells.n; i++) {
        const char *path = w->bells.list[i].path;
        const int status = events_open_stream(s->c, path, w->rev, &w->streams[i]);

        if (status)
            return status;
        w->n_streams++;
        if (epoll_ctl(s->wake_fd, EPOLL_CTL_ADD, w->streams[i],
                      &(struct epoll_event){.events = EPOLLIN}))
            return client_fail(s->c, "cannot watch \"%s\": %s", path, strerror(errno));
    }
    return 0;
}

bool watched_has_rung(struct watched *w)
{
    if (poll(&(struct pollfd){w->s->wake_fd, POLLIN, 0}, 1, 0) <= 0)
        return false;
    close_streams(w);
    return true;
}

/* ---- Looking ---- */

static void take_entry(struct watched *w, struct path_entry e)
{
    e.content = NULL;
    e.details = NULL;
    client_memory(path_listing_put(&w->now, &e));
    if (e.unfinished_ns)
        unfinished_add(&w->s->unfinished, e.path)->changed_rev = w->rev;
}

/* Watches these paths too. `targets` gets where their links lead beyond that. 0 or an errno. */
static int list_tops(struct watched *w, const struct path_listing *tops,
                     struct path_listing *targets)
{
    struct revision_query query = {.rev = w->rev, .detail = REVISION_HASHES};
    struct side tree = {.root = -1, .top = ""};
    int error = 0;

    for (size_t i = 0; i < tops->n; i++)
        add_name(&w->tops, tops->list[i].path);
    if (w->s->states)
        error = subscription_look(w->s, w->rev, &tree);
    else
        error = listed_open_names(w->s->c, tops, REVISION_DEEP, &query, &tree);
    if (!error && !w->now.n)
        unfinished_fini(&w->s->unfinished); /* the listings know better */
    for (size_t i = 0; !error && i < tree.listing->n; i++) {
        const struct path_entry *e = &tree.listing->list[i];

        if (!e->mode || !counts(w, e->path))
            continue;
        take_entry(w, *e);
        if (S_ISLNK(e->mode) && w->s->local)
            error = follow_link(w, e, targets);
    }
    side_close(&tree);
    return error;
}

static int list_all(struct watched *w)
{
    struct path_listing tops = {0};
    int error = 0;

    path_listing_fini(&w->tops);
    path_listing_fini(&w->now);
    add_name(&tops, subscription_path(w->s));
    for (int depth = 0; !error && tops.n && depth <= SYMLINKS_MAX; depth++) {
        struct path_listing targets = {0};

        error = list_tops(w, &tops, &targets);
        path_listing_fini(&tops);
        tops = targets;
    }
    path_listing_fini(&tops);
    return error;
}

int watched_look(struct watched *w)
{
    struct client *c = w->s->c;
    int error, status;

    w->rev = w->s->at;
    status = w->s->states ? 0 : revision_head(c, &w->rev);
    if (status)
        return status;
    error = list_all(w);
    if (endpoint_is_outage(error) && !c->outage)
        c->outage = CLIENT_EXIT_UNREACHABLE;
    if (error && error != EFBIG && error != ENAMETOOLONG)
        return client_fail(c, "cannot list \"%s\": %s", c->words[0],
                           c->reason ? c->reason : client_strerror(error));
    w->is_listed = !error;
    if (error && !w->has_warned)
        client_warn("\"%s\" runs for each change, and does not wait for other files, since \"%s\" "
                    "cannot be listed: %s",
                    c->run[0], c->words[0], c->reason ? c->reason : client_strerror(error));
    if (error)
        path_listing_fini(&w->now);
    w->has_warned = w->has_warned || error;
    c->reason = NULL;
    choose_bells(w);
    return open_streams(w);
}

/* ---- Changes that were undone. The last run may have read them. ---- */

/* States come only if something has differed. An event outside PATH is one of the way to it. */
bool watched_note(struct watched *w, const struct event *e)
{
    const char *path = subscription_path(w->s);

    if (!w->s->states && e->rev <= w->checked_rev && !e->is_late)
        return false;
    if (is_swap_file(w, e->path) && (!e->old_path || is_swap_file(w, e->old_path)))
        return false;
    if (w->s->states || (!e->is_late && !path_is_within(e->path, path) &&
                         !(e->old_path && path_is_within(e->old_path, path))))
        add_name(&w->doubted, e->path);
    return true;
}

/* False also if that cannot be told. */
static bool was_good_at(struct watched *w, const char *path, int64_t rev, bool is_renamed)
{
    struct revision_query query = {.rev = rev,
                                   .scopes = &(struct revision_scope){path, 0},
                                   .n_scopes = 1,
                                   .detail = REVISION_HASHES};
    const struct path_entry *good = path_listing_find(&w->good, path), *then;
    struct side tree = {.root = -1, .top = ""};
    bool is_same;

    if (listed_open(w->s->c, &query, &tree))
        return false;
    then = path_listing_find(tree.listing, path);
    is_same = !then ? !good
                    : good && !side_check_readable(then) && !path_entries_differ(good, then) &&
                          !(is_renamed && S_ISDIR(then->mode));
    side_close(&tree);
    return is_same;
}

/* A temporary file is one that has later replaced a known one. */
static void check_name(struct watched *w, const struct event *e, const char *path,
                       const struct path_listing *temporary)
{
    if (path_listing_find(temporary, path) || path_listing_find(&w->doubted, path))
        return;
    if (counts(w, path) && !was_good_at(w, path, e->rev, e->old_path))
        add_name(&w->doubted, path);
    for (size_t i = 0; i < w->tops.n; i++)
        if (path_is_within(w->tops.list[i].path, path) && !is_within_any(&w->tops, path))
            add_name(&w->doubted, path);
}

static void check_events(struct watched *w, const struct events *events)
{
    struct path_listing temporary = {0};

    for (const struct event *e = events->list; e && e < events->list + events->n; e++)
        if (e->old_path && !path_listing_find(&w->good, e->old_path) &&
            path_listing_find(&w->good, e->path))
            add_name(&temporary, e->old_path);
    for (const struct event *e = events->list; e && e < events->list + events->n; e++) {
        if (!e->is_unfinished || e->rev <= w->ended_rev)
            check_name(w, e, e->path, &temporary);
        if (e->old_path)
            check_name(w, e, e->old_path, &temporary);
    }
    path_listing_fini(&temporary);
}

/* False: the log cannot tell. */
static bool check_logs(struct watched *w)
{
    struct client *c = w->s->c;
    struct events events = {0};
    bool is_read = true;

    for (size_t i = 0; i <= w->bells.n; i++) {
        const char *path = i < w->bells.n ? w->bells.list[i].path : subscription_path(w->s);

        for (int64_t at = w->checked_rev; is_read && at < w->rev;)
            is_read =
                !events_read_some(c, path, &at, w->rev, &events) && events.n <= CHECKED_EVENTS_MAX;
    }
    if (is_read)
        check_events(w, &events);
    events_free(&events);
    buf_clear(c->why); /* the subscription meets any failure that lasts */
    c->outage = 0;
    c->reason = NULL;
    return is_read;
}

/* ---- Comparing ---- */

static bool is_unfinished(const struct watched *w, const char *path)
{
    const struct path_entry *e = path_listing_find(&w->now, path);

    return e && e->unfinished_ns;
}

static bool states_differ(const struct watched *w)
{
    for (size_t i = 0; i < w->good.n; i++)
        if (!path_listing_find(&w->now, w->good.list[i].path))
            return true;
    for (size_t i = 0; i < w->now.n; i++) {
        const struct path_entry *e = &w->now.list[i], *good = path_listing_find(&w->good, e->path);

        if (!e->unfinished_ns && (!good || path_entries_differ(good, e)))
            return true;
    }
    return false;
}

bool watched_differs(struct watched *w)
{
    if (!w->is_good || !w->is_listed || states_differ(w) || (!w->s->states && !check_logs(w)))
        return true;
    for (size_t i = 0; i < w->doubted.n; i++)
        if (!is_unfinished(w, w->doubted.list[i].path))
            return true;
    w->checked_rev = w->rev;
    return false;
}

void watched_accept(struct watched *w)
{
    path_listing_fini(&w->good);
    path_listing_fini(&w->doubted);
    w->good = w->now;
    w->now = (struct path_listing){0};
    for (size_t i = 0; i < w->good.n; i++)
        if (w->good.list[i].unfinished_ns)
            add_name(&w->doubted, w->good.list[i].path);
    w->is_good = w->is_listed;
    if (w->s->states || revision_head(w->s->c, &w->ended_rev))
        w->ended_rev = INT64_MAX;
    buf_clear(w->s->c->why);
}

void watched_fini(struct watched *w)
{
    close_streams(w);
    path_listing_fini(&w->tops);
    path_listing_fini(&w->now);
    path_listing_fini(&w->bells);
    path_listing_fini(&w->good);
    path_listing_fini(&w->doubted);
}
