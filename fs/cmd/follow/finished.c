#include "fs/cmd/follow/finished.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "fs/cmd/endpoint/listed.h"
#include "store/base/units.h"

struct substitute {
    struct side original;
    struct path_listing listing;
    struct path_entry *fetched; /* only this one has a content of the original */
    bool has_passed_wishes;
};

/* Leaves a version only the rights that its file still gives. */
static void narrow(struct path_entry *then, mode_t mode, uint32_t gid)
{
    then->mode &= mode;
    if (gid != OWNER_ANY && gid != then->gid)
        then->mode &= ~(mode_t)S_IRWXG | (then->mode & S_IRWXO) << 3;
}

/* ---- Versions of the history ---- */

static bool moves_directory(const struct event *e, const char *path)
{
    return e->old_path && path_is_within(path, e->path) && strcmp(path, e->path) != 0;
}

/* The revision before the unfinished ones with which the log of the file ends; 0: the log cannot
 * be read. `path` gets the name that the file had then. */
static int64_t find_beginning(struct client *c, const char **path, int64_t rev)
{
    struct events_cursor cursor = {.unread = rev};
    int64_t oldest = 0, before = rev;
    bool is_found = false, has_moved = false;
    int status = events_oldest(c, *path, &oldest);

    while (!status && !is_found && cursor.unread > oldest) {
        struct events events = {0};

        status = events_read_back(c, *path, oldest, &cursor, &events);
        has_moved = false;
        for (size_t i = events.n; !is_found && !has_moved && i-- > 0;) {
            const struct event *e = &events.list[i];

            has_moved = moves_directory(e, *path);
            is_found = !has_moved && !e->is_unfinished &&
                       (strcmp(e->what, "attrib") != 0 || !strcmp(e->path, *path));
            if (has_moved || e->is_unfinished)
                before = events_revision_before(e);
            if (has_moved)
                *path = client_format(c, "%s%s", e->old_path, *path + strlen(e->path));
        }
        events_free(&events);
        if (!status && has_moved) {
            cursor = (struct events_cursor){.unread = before};
            status = events_oldest(c, *path, &oldest);
        }
    }
    return status ? 0 : before;
}

/* Appends the last finished version, if the file had one. False: that is not known. */
static bool add_finished(struct client *c, const struct path_entry *now, int64_t rev,
                         struct path_listing *out)
{
    const char *path = now->path;
    const int64_t before = find_beginning(c, &path, rev);
    struct revision_query query = {.rev = before,
                                   .scopes = &(struct revision_scope){path, 0},
                                   .n_scopes = 1,
                                   .detail = REVISION_CONTENTS};
    struct side then = {.root = -1, .top = ""};
    bool is_known = query.rev > 0 && !listed_open(c, &query, &then);
    const struct path_entry *e = is_known ? path_listing_find(then.listing, path) : NULL;

    if (e && e->mode) {
        struct path_entry copy = *e;

        copy.path = now->path;
        copy.details = NULL; /* they go with that side */
        narrow(&copy, now->mode, now->gid);
        is_known = S_ISREG(e->mode) && !e->unfinished_ns && !side_check_readable(e) &&
                   (e->content || !e->size);
        if (is_known)
            client_memory(path_listing_put(out, &copy));
    }
    side_close(&then);
    buf_clear(c->why);
    c->reason = NULL;
    return is_known;
}

/* ---- Stand-ins ---- */

/* How many names a removed file has in common with a path, at their ends. */
static size_t likeness(const struct change *x, const char *path)
{
    size_t n = 0;

    if (x->kind != CHANGE_REMOVED || x->type != S_IFREG)
        return 0;
    for (size_t i = strlen(x->path), j = strlen(path); i && j && x->path[--i] == path[--j];)
        n += path[j] == '/';
    return n;
}

/* Whether the file was unfinished under the name `old`, by the same writer. */
static bool was_held_as(const struct source *s, const char *old, const struct path_entry *file)
{
    const int64_t slack_ns = 2 * SECOND; /* the beginning is known only by an age */
    const struct path_entry *held = path_listing_find(&s->lately, old);

    return held && llabs(file->unfinished_ns - held->unfinished_ns) <= slack_ns;
}

/* Whether the file of the tree begins with all that the copy has under the name `old`. */
static bool has_grown_from(struct attempt *a, const char *old, const char *path)
{
    struct buf *was = &a->k.old_bytes, *is = &a->k.new_bytes;
    struct side_entry e;
    struct stat st;

    return !side_stat(&a->old, old, &e, &st) && !side_content(&e, S_IFREG, was) && was->len &&
           !side_stat(&a->new, path, &e, &st) && !side_content(&e, S_IFREG, is) &&
           was->len <= is->len && !memcmp(was->data, is->data, was->len);
}

static bool is_in_new_directory(const struct changes *changes, const char *path)
{
    for (const struct change *x = changes->list; x < changes->list + changes->n; x++)
        if (x->kind == CHANGE_ADDED && x->type == S_IFDIR && path_is_within(path, x->path))
            return true;
    return false;
}

/* A listing does not tell of renames. So this looks among the removed files with that likeness for
 * one that the file has grown from, or for the only one of its writer. NULL: there is none. */
static const char *find_origin(const struct source *s, struct attempt *a,
                               const struct path_entry *file, size_t most)
{
    enum { READS_MAX = 16 };
    const struct changes *changes = &a->k.changes;
    const char *held = NULL;
    size_t n = 0, n_held = 0;

    if (!is_in_new_directory(changes, file->path))
        return NULL;
    for (const struct change *x = changes->list; x < changes->list + changes->n; x++) {
        if (likeness(x, file->path) != most)
            continue;
        if (n++ < READS_MAX && has_grown_from(a, x->path, file->path))
            return x->path;
        if (was_held_as(s, x->path, file)) {
            held = x->path;
            n_held++;
        }
    }
    return n_held == 1 ? held : NULL;
}

/* Lets the file `old` of the copy stand in for `path` of the tree, which the comparison calls
 * `compared`. Under its own name it is needed only if it loses rights. 0 or an exit status. */
static int add_from_copy(const struct follower *f, struct attempt *a, const char *old,
                         const char *compared, const char *path)
{
    struct buf *content = &a->k.old_bytes;
    struct path_entry e = {.path = client_format(f->c, "%s", path)};
    struct side_entry entry;
    struct stat was, is;
    int error = side_stat(&a->new, compared, &entry, &is);

    if (error)
        return compare_unreadable(&a->k, &a->new, compared, error);
    if (side_stat(&a->old, old, &entry, &was) || !S_ISREG(was.st_mode))
        return 0;
    e.mode = was.st_mode;
    e.gid = was.st_gid;
    narrow(&e, is.st_mode, f->opt.keeps_owners ? is.st_gid : OWNER_ANY);
    if (e.mode == was.st_mode && !strcmp(old, compared))
        return 0;
    error = side_content(&entry, S_IFREG, content);
    if (error)
        return compare_unreadable(&a->k, &a->old, old, error);
    e.uid = f->opt.keeps_owners ? was.st_uid : OWNER_ANY;
    e.size = content->len;
    e.hash = listing_hash(content->data, content->len);
    e.content = content->data;
    client_memory(path_listing_put(&a->stand_ins, &e));
    return 0;
}

/* True: the history knows the last finished version, or that there is none. */
static bool add_from_history(struct source *s, int64_t rev, struct attempt *a, char *path)
{
    struct stat st;

    if (s->kind->prepare_requests)
        s->kind->prepare_requests(s);
    return !side_stat(&a->new, path, &(struct side_entry){0}, &st) &&
           add_finished(s->c,
                        &(struct path_entry){.path = path, .mode = st.st_mode, .gid = st.st_gid},
                        rev, &a->stand_ins);
}

/* Only a directory's rename moves an unfinished file, and that keeps its last name. */
static int find_stand_in(struct follower *f, int64_t rev, struct attempt *a,
                         const struct path_entry *file)
{
    const char *origin = NULL;
    size_t most = 0;

    for (size_t i = 0; i < a->k.changes.n; i++)
        most = MAX(most, likeness(&a->k.changes.list[i], file->path));
    if (most && !add_from_history(f->source, rev, a, file->path))
        origin = find_origin(f->source, a, file, most);
    return path_listing_find(&a->stand_ins, file->path)
               ? 0
               : add_from_copy(f, a, origin ? origin : file->path, file->path, file->path);
}

int finished_find_stand_ins(struct follower *f, int64_t rev, struct attempt *a)
{
    const char *only = a->one_file.n ? a->one_file.list[1].path : NULL;
    int status = 0;

    for (size_t i = 0; !status && i < a->unfinished.n; i++)
        status = only ? add_from_copy(f, a, only, only, f->source->path)
                      : find_stand_in(f, rev, a, &a->unfinished.list[i]);
    return status;
}

/* ---- The side ---- */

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

/* As add_finished, for a file that its writer has created or only appended to. That needs no
 * history. `e` is of the listing of `tree`. */
static bool add_origin(struct side *tree, struct path_entry *e, struct path_listing *out)
{
    struct path_entry prefix;

    if (e->origin.kind != ORIGIN_PREFIX)
        return e->origin.kind == ORIGIN_NONE;
    if (e->origin.size > e->size || side_check_readable(e) ||
        (e->origin.size && !e->content && tree->fetch(tree->fetch_data, e)))
        return false;
    prefix = *e;
    prefix.size = e->origin.size;
    prefix.hash = listing_hash(prefix.content, prefix.size);
    prefix.unfinished_ns = 0;
    client_memory(path_listing_put(out, &prefix));
    return true;
}

void finished_substitute(struct source *source, int64_t rev, const struct path_listing *stand_ins,
                         struct side *tree)
{
    struct substitute *s;

    if (!tree->listing)
        return;
    if (rev && source->kind->prepare_requests)
        source->kind->prepare_requests(source);
    s = client_memory(calloc(1, sizeof *s));
    s->original = *tree;
    for (size_t i = 0; i < tree->listing->n; i++) {
        struct path_entry *e = &tree->listing->list[i];
        const struct path_entry *other = stand_ins ? path_listing_find(stand_ins, e->path) : NULL;
        struct path_entry *added;

        if (!other && rev && e->unfinished_ns &&
            (add_origin(tree, e, &s->listing) || add_finished(source->c, e, rev, &s->listing)))
            continue;
        added = client_memory(path_listing_add(&s->listing, other ? other : e));
        if (other && other->uid == OWNER_ANY) { /* the copy does not tell those of the tree */
            added->uid = e->uid;
            added->gid = e->gid;
        }
    }
    tree->listing = &s->listing;
    tree->fetch = fetch;
    tree->fetch_data = s;
    tree->release = release;
}
