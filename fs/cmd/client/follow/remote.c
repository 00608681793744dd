/* A member as the source of a follower that has a line. The member sends the listing of the part,
 * and the follower fetches those contents that its copy lacks. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/client/follow/mirror.h"
#include "fs/cmd/client/follow/source.h"
#include "fs/cmd/client/line.h"
#include "fs/cmd/client/place.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { WAIT_MS = 3000 };

struct remote {
    struct source source;
    struct line line;

    const struct mirror *mirror;
    struct part_listing listing;
    size_t fetched_from, fetched_to; /* the entries of the last batch */
    uint64_t state_sum;              /* of the listing */
    int64_t state_ns;                /* when it was first seen so */
    uint32_t process;                /* random; in its reports */
    uint64_t report_sum;             /* of the last one that this member has got */
};

static int fail(struct remote *r, int err, struct buf *why)
{
    const int status = line_fail(&r->line, err, why);

    r->source.retry_ns = line_pause_ns(&r->line);
    return status;
}

/* ---- The members that were learnt. They count for as long as the file names the same ones. ----
 */

static void load_members(struct remote *r)
{
    struct client *c = r->source.c;
    const char *text = place_read(c, r->mirror->shelf.path, MIRROR_MEMBERS);
    char *rest = NULL;
    const uint64_t sum = text ? strtoull(text, &rest, 16) : 0;
    struct part_members members;

    /* 0.5.0 has saved the sum of the whole file. */
    if (rest && *rest && (sum == r->line.members_sum || sum == r->line.file_sum) &&
        part_members_take(rest + 1, &members))
        r->line.line.members = members;
}

/* Without this file only the members of the line are known after a start. */
static void save_members(struct remote *r)
{
    const int shelf = r->mirror->shelf.fd;
    const char *saved = place_read(r->source.c, r->mirror->shelf.path, MIRROR_MEMBERS);
    struct buf text = {0};
    size_t head;
    int fd = -1;

    buf_printf(&text, "%016" PRIx64 " ", r->line.members_sum);
    head = text.len;
    if (!part_members_put(&r->line.line.members, &text) &&
        (saved ? strcmp(saved, buf_cstr(&text)) != 0
               : part_hash(text.data + head, text.len - head) != r->line.members_sum))
        fd = openat(shelf, MIRROR_MEMBERS ".new",
                    O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0 && (write(fd, text.data, text.len) != (ssize_t)text.len || fsync(fd) ||
                    renameat(shelf, MIRROR_MEMBERS ".new", shelf, MIRROR_MEMBERS)))
        client_warn("cannot note the members in \"%s\": %s", r->mirror->shelf.path,
                    strerror(errno));
    if (fd >= 0)
        close(fd);
    buf_fini(&text);
}

static int connect_anew(struct remote *r)
{
    const uint64_t members_sum = r->line.members_sum;
    int status = line_read(&r->line);

    part_close(r->line.caller);
    r->line.caller = NULL;
    r->source.is_hopeless = status && !r->state_ns;
    if (!status && members_sum != r->line.members_sum)
        load_members(r);

    if (!status)
        status = line_connect(&r->line);
    if (!status)
        save_members(r);
    r->source.retry_ns = line_pause_ns(&r->line);
    r->source.is_refused = status && line_is_refused(&r->line);
    r->report_sum = 0;
    return status;
}

/* ---- Listings ---- */

static uint64_t sum_of(const struct part_listing *l)
{
    uint64_t sum = 1;

    for (const struct part_entry *e = l->list; e && e < l->list + l->n; e++) {
        const uint64_t facts[] = {part_hash(e->path, strlen(e->path)), e->mode, e->uid, e->gid,
                                  e->hash};

        sum += part_hash(facts, sizeof facts);
    }
    return sum;
}

static void note_touched(void *data, const char *path)
{
    source_touch(data, path, NULL);
}

static int ask(struct remote *r, int wait_ms, struct source_news *news)
{
    struct source *s = &r->source;
    struct part_news got;
    struct buf why = {0};
    const int err = part_ask(r->line.caller, wait_ms, &r->listing, note_touched, s, &got, &why);

    if (err)
        return fail(r, err, &why);
    if (!got.rev) { /* a member that ends each connection at once must not be called at once */
        r->line.failures = 0;
        return 0;
    }
    r->fetched_from = r->fetched_to = 0;
    s->seen = got.rev;
    if (got.is_whole)
        source_forget_touched(s, true);
    if (r->state_sum != sum_of(&r->listing))
        r->state_ns = clock_boottime_ns();
    r->state_sum = sum_of(&r->listing);
    *news = (struct source_news){.rev = got.rev,
                                 .age_ns = clock_boottime_ns() - r->state_ns,
                                 .is_removal = got.is_removal,
                                 .has_others = !got.is_removal,
                                 .hurried = got.is_hurried ? got.rev : 0,
                                 .has_moved = true}; /* no older revision can be opened */
    return 0;
}

static int begin(struct source *s, int64_t runs, struct source_news *news)
{
    struct remote *r = (struct remote *)s;
    const int status = connect_anew(r);

    (void)runs;
    return status ? status : ask(r, 0, news);
}

static int await(struct source *s, int64_t until_ns, struct source_news *news)
{
    struct remote *r = (struct remote *)s;
    int status = r->line.caller ? 0 : client_fail(s->c, "the connection has broken");

    if (!status && line_has_new_secret(&r->line))
        return client_fail(s->c, "the token file has a new secret, so the follower connects again");
    while (!status) {
        const int64_t left_ms = (until_ns - clock_boottime_ns()) / MS + 1;

        status = ask(r, left_ms > WAIT_MS ? WAIT_MS : left_ms > 0 ? (int)left_ms : 0, news);
        if (news->rev || clock_boottime_ns() >= until_ns || *s->ending)
            break;
    }
    return status;
}

/* ---- Contents ---- */

static int fetch_content(void *data, struct part_entry *e)
{
    struct remote *r = data;
    const size_t first = (size_t)(e - r->listing.list);
    struct buf why = {0};
    int err;

    for (size_t i = r->fetched_from; i < r->fetched_to; i++) {
        if (!S_ISREG(r->listing.list[i].mode))
            continue;
        free(r->listing.list[i].content);
        r->listing.list[i].content = NULL;
    }
    r->fetched_from = r->fetched_to = first;
    if (!r->line.caller)
        return ECONNRESET;
    err = part_get(r->line.caller, &r->listing, first, &r->fetched_to, &why);
    return err && fail(r, err, &why) ? ECONNRESET : 0;
}

static int open_listing(struct source *s, int64_t rev, bool whole, struct side *out)
{
    struct remote *r = (struct remote *)s;

    (void)rev, (void)whole;
    if (!r->line.caller)
        return client_fail(s->c, "the connection has broken");
    out->listing = &r->listing;
    out->fetch = fetch_content;
    out->fetch_data = r;
    return 0;
}

/* A path of the part that is gone is as a PATH that is gone. */
static int fetch(struct source *s, const struct changes *changes)
{
    struct remote *r = (struct remote *)s;

    for (size_t i = 0; i < r->listing.n; i++)
        r->listing.list[i].is_wanted = false;
    for (const struct change *x = changes->list; x < changes->list + changes->n; x++) {
        struct part_entry *e = part_listing_find(&r->listing, x->path);

        if (e)
            e->is_wanted = true;
        for (char *const *top = part_paths(r->line.caller); !e && *top; top++)
            if (!strcmp(x->path, *top))
                return client_fail(s->c, "there is no \"%s\" in the tree", *top);
    }
    return 0;
}

/* ---- The rest ---- */

/* The member knows by the connection that the follower lives, so nothing is repeated. */
static void report(struct source *s, const struct follower_report *f)
{
    struct remote *r = (struct remote *)s;
    const char *line = r->line.caller ? reports_line(s->c, f) : NULL;
    const char *why_field = line ? strrchr(line, '\t') : NULL;
    struct buf why = {0};
    int err;

    if (!line || r->report_sum == part_hash(line, strlen(line)))
        return;
    r->report_sum = part_hash(line, strlen(line));
    err = part_send_report(
        r->line.caller,
        &(struct part_report){.name = client_format(s->c, "%.*s", (int)strcspn(line, "\t"), line),
                              .process = r->process,
                              .state = f->path ? reports_state_name(f->state) : "",
                              .why = why_field ? why_field + 1 : "",
                              .runs = f->runs,
                              .newest = f->newest,
                              .seen = f->seen,
                              .delay_s = f->delay_s,
                              .due_in_s = f->due_in_s},
        &why);
    if (err && fail(r, err, &why))
        buf_clear(s->c->why); /* the next `await` fails */
}

static bool is_renewed(struct source *s)
{
    return line_has_new_secret(&((struct remote *)s)->line);
}

static void close_source(struct source *s)
{
    struct remote *r = (struct remote *)s;

    line_close(&r->line);
    part_listing_fini(&r->listing);
    patch_clear(&s->touched);

    free(r);
}

int source_of_line(struct client *c, const struct mirror *mirror, struct source **out)
{
    static const struct source_kind kind = {begin,  await,        open_listing, fetch,
                                            report, close_source, is_renewed};
    struct remote *r = client_memory(calloc(1, sizeof *r));
    const char *path;
    const int status = place_parse_path(c, c->words[0], &path);

    r->source = (struct source){.kind = &kind,
                                .c = c,
                                .path = path,
                                .links = "",
                                .touched = {.c = c},
                                .opens_only_newest = true};
    r->line =
        (struct line){.c = c, .typed = c->words[0], .follows = r->source.path, .cancel_fd = -1};
    r->mirror = mirror;
    r->process = arc4random();
    line_anchor_files(c);
    *out = &r->source;
    return status;
}
