#include "fs/cmd/follow/finished.h"

#include <stdlib.h>

#include "fs/cmd/endpoint/listed.h"

struct substitute {
    struct side original;
    struct path_listing listing;
    struct path_entry *fetched; /* only this one has a content of the original */
    bool has_passed_wishes;
};

/* The revision before the unfinished ones with which the log of the file ends; 0: the log cannot
 * be read. */
static int64_t find_beginning(struct client *c, const char *path, int64_t rev)
{
    struct events_cursor cursor = {.unread = rev};
    int64_t oldest = 0, before = rev;
    bool is_found = false;
    int status = events_oldest(c, path, &oldest);

    while (!status && !is_found && cursor.unread > oldest) {
        struct events events = {0};

        status = events_read_back(c, path, oldest, &cursor, &events);
        for (size_t end = events.n; !is_found && end;
             end = events_start_of_revision(&events, end)) {
            is_found = !events.list[end - 1].is_unfinished;
            if (!is_found)
                before = events_revision_before(&events.list[end - 1]);
        }
        events_free(&events);
    }
    return status ? 0 : before;
}

/* Appends the last finished version, if the file had one. False: that is not known. */
static bool add_finished(struct client *c, const char *path, int64_t rev, struct path_listing *out)
{
    struct revision_query query = {.rev = find_beginning(c, path, rev),
                                   .scopes = &(struct revision_scope){path, 0},
                                   .n_scopes = 1,
                                   .detail = REVISION_CONTENTS};
    struct side then = {.root = -1, .top = ""};
    bool is_known = query.rev > 0 && !listed_open(c, &query, &then);
    const struct path_entry *e = is_known ? path_listing_find(then.listing, path) : NULL;

    if (e && e->mode) {
        struct path_entry copy = *e;

        copy.details = NULL; /* they go with that side */
        is_known = S_ISREG(e->mode) && !e->unfinished_ns && !side_check_readable(e) &&
                   (e->content || !e->size);
        if (is_known)
            client_memory(path_listing_add(out, &copy));
    }
    side_close(&then);
    buf_clear(c->why);
    c->reason = NULL;
    return is_known;
}

static int fetch(void *data, struct path_entry *e)
{
    struct substitute *s = data;
    struct path_entry *from = path_listing_find(s->original.listing, e->path);
    int error;

    for (size_t i = 0; !s->has_passed_wishes && i < s->listing.n; i++)
        if (s->listing.list[i].is_wanted && !s->listing.list[i].content)
            path_listing_find(s->original.listing, s->listing.list[i].path)->is_wanted = true;
    s->has_passed_wishes = e->is_wanted;
    error = from->content ? 0 : s->original.fetch(s->original.fetch_data, from);
    if (error)
        return error;
    if (s->fetched) {
        free(s->fetched->content);
        s->fetched->content = NULL;
    }
    s->fetched = e;
    e->content = from->content;
    from->content = NULL;
    return 0;
}

static void release(void *data)
{
    struct substitute *s = data;

    path_listing_fini(&s->listing);
    side_close(&s->original);
    free(s);
}

void finished_substitute(struct source *source, int64_t rev, struct side *tree)
{
    struct substitute *s;

    if (!tree->listing)
        return;
    if (source->kind->prepare_requests)
        source->kind->prepare_requests(source);
    s = client_memory(calloc(1, sizeof *s));
    s->original = *tree;
    for (size_t i = 0; i < tree->listing->n; i++) {
        const struct path_entry *e = &tree->listing->list[i];

        if (!e->unfinished_ns || !add_finished(source->c, e->path, rev, &s->listing))
            client_memory(path_listing_add(&s->listing, e));
    }
    tree->listing = &s->listing;
    tree->fetch = fetch;
    tree->fetch_data = s;
    tree->release = release;
}
