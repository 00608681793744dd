/* `quorumfs watch`. It reads the log. A token without --history gets what a follower gets: the
 * differences between two states. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/base/show.h"
#include "fs/cmd/endpoint/events.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/cmd/endpoint/request/exchange.h"
#include "fs/cmd/endpoint/request/request.h"
#include "fs/cmd/endpoint/request/token_conn.h"
#include "fs/cmd/endpoint/revision.h"
#include "store/base/units.h"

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

/* ---- By the log ---- */

/* After an outage without a mount it goes on where it was. */
static int watch_log(struct client *c, const char *path, int64_t at, int64_t head)
{
    int stream, status = events_open_stream(c, path, head, &stream);

    while (!status) {
        struct events events = {0};

        status = at < head ? events_read_some(c, path, &at, head, &events)
                           : events_await(c, path, &stream, &at, &head);
        for (size_t i = 0; !status && i < events.n; i++)
            print_event(c, &events.list[i]);
        events_free(&events);
        if (status && stream < 0 && c->outage == CLIENT_EXIT_UNREACHABLE) {
            buf_clear(c->why);
            head = at;
            status = 0;
        }
        status = fflush(stdout) ? OPTS_EXIT_FAILED : status;
    }
    if (stream >= 0)
        close(stream);
    return status;
}

/* ---- By states ---- */

static const char *word_for(const struct part_entry *was, const struct part_entry *is)
{
    if (was && (was->mode & S_IFMT) == (is->mode & S_IFMT) && was->hash == is->hash)
        return "attrib";
    return S_ISDIR(is->mode) ? "mkdir" : S_ISLNK(is->mode) ? "symlink" : "put";
}

static void print_differences(struct client *c, const struct part_listing *before,
                              const struct part_listing *now, int64_t rev)
{
    for (size_t i = before->n; i-- > 0;) {
        const struct part_entry *e = &before->list[i];

        if (!e->is_way && !part_listing_find(now, e->path))
            print_event(c, &(struct event){.rev = rev,
                                           .path = e->path,
                                           .what = S_ISDIR(e->mode) ? "rmdir" : "delete"});
    }
    for (size_t i = 0; i < now->n; i++) {
        const struct part_entry *e = &now->list[i], *was = part_listing_find(before, e->path);

        if (!e->is_way && (!was || part_entries_differ(was, e)))
            print_event(c, &(struct event){.rev = rev, .path = e->path, .what = word_for(was, e)});
    }
}

static void ignore_path(void *data, const char *path)
{
    (void)data, (void)path;
}

static int await_state(struct token_conn *conn, struct part_listing *now, struct part_news *news)
{
    enum { WAIT_MS = 3000 };
    struct buf why = {0};
    const int status = conn->caller            ? 0
                       : token_conn_read(conn) ? OPTS_EXIT_USAGE
                                               : token_conn_connect(conn);
    const int err =
        status ? 0 : part_ask(conn->caller, WAIT_MS, now, ignore_path, NULL, news, &why);

    return err ? token_conn_fail(conn, err, &why) : status;
}

static int watch_states(struct client *c, const char *path)
{
    struct part_listing before = {0}, now = {0};
    const size_t mark = client_mark(c);
    struct token_conn *conn = token_conn_of(c);
    int status = 0;

    part_close(conn->caller);
    conn->caller = NULL;
    conn->follows = path;
    conn->typed = c->words[0];
    for (bool has_begun = false; !fflush(stdout); client_release(c, mark)) {
        struct part_news news = {0};

        buf_clear(c->why);
        status = await_state(conn, &now, &news);
        if (status && (!has_begun || token_conn_is_refused(conn)))
            break;
        if (status && conn->failures == 2)
            client_warn("waiting for the cluster: %s", buf_cstr(c->why));
        if (status)
            (void)poll(NULL, 0, (int)(token_conn_pause_ns(conn) / MS));
        if (!news.rev)
            continue;
        if (has_begun)
            print_differences(c, &before, &now, news.rev);
        has_begun = true;
        conn->failures = 0;
        part_listing_fini(&before);
        for (size_t i = 0; i < now.n; i++)
            client_memory(part_listing_add(&before, &now.list[i]));
    }
    part_listing_fini(&before);
    part_listing_fini(&now);
    return status;
}

/* The log leaves out what a token may only read. So it serves only if --history covers all of the
 * path. */
static int check_history(struct client *c, const char *path)
{
    Qfr__Scope scope = QFR__SCOPE__INIT, *scopes = &scope;
    Qfr__List list = QFR__LIST__INIT;
    Qfr__Request request = QFR__REQUEST__INIT;
    Qfr__Reply *reply;
    int error;

    scope.path = client_format(c, "%s", path);
    list.scopes = &scopes;
    list.n_scopes = 1;
    list.purpose = QFR__LIST__PURPOSE__COMPARE;
    request.kind_case = QFR__REQUEST__KIND_LIST;
    request.list = &list;
    error = exchange_call(c, &request, &reply, NULL);
    if (error)
        return client_fail(c, "cannot watch \"%s\": %s", c->words[0],
                           c->reason ? c->reason : client_strerror(error));
    qfr__reply__free_unpacked(reply, NULL);
    return 0;
}

int client_watch(struct client *c)
{
    const char *path, *since = c->option[CLIENT_SINCE];
    int status = endpoint_open(c, c->words[0], true, &path);
    int64_t head = 0, at = 0;

    if (!status && since)
        status = revision_find(c, since, true, &at);
    if (status)
        return status;
    status = revision_head(c, &head);
    if (!status && endpoint_rules(c)->is_confined)
        status = check_history(c, path);
    if (c->columns && (!status || (endpoint_rules(c)->is_confined && !c->outage && !since)))
        client_warn("waiting for changes; Ctrl-C stops");
    if (status && endpoint_rules(c)->is_confined && !c->outage && !since)
        return watch_states(c, path);
    return status ? status : watch_log(c, path, since ? at : head, head);
}
