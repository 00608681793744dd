#include "fs/cmd/follow/mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/base/trees.h"
#include "fs/cmd/follow/clone.h"
#include "fs/cmd/follow/edits.h"
#include "fs/cmd/follow/state_dir.h"
#include "fs/cmd/follow/top_links.h"
#include "fs/cmd/follow/walk.h"

#define BACK SHELF_BACK
#define TRIED "..tried"
#define NO_COPY "..none" /* where BACK leads when the directory is filled for the first time */

enum { DRAFT_NAMES = 1000 }; /* a copy with fewer is linked within about 20 ms */

static int cannot(struct mirror *m, const char *doing, int error)
{
    return client_fail(m->c, "cannot %s \"%s\": %s", doing, m->dir, strerror(error));
}

static bool is_copy(const char *name)
{
    int len = 0;

    (void)sscanf(name, "..%*[0-9].%n", &len);
    return len > 0 && strlen(name) == (size_t)len + strlen("XXXXXX");
}

static bool has(int dir, const char *name)
{
    struct stat st;

    return fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

/* `out` gets "" if there is no such link. */
static void read_link(int dir, const char *name, char out[MIRROR_NAME_SIZE])
{
    const ssize_t n = readlinkat(dir, name, out, MIRROR_NAME_SIZE - 1);

    out[n > 0 ? n : 0] = 0;
}

int64_t mirror_revision_of(const char *copy)
{
    return *copy ? strtoll(copy + strlen(".."), NULL, 10) : 0;
}

int64_t mirror_revision(const struct mirror *m)
{
    return mirror_revision_of(m->good);
}

/* The directory that holds a copy. */
static int place_of(const struct mirror *m, const char *copy)
{
    return has(m->fd, copy) ? m->fd : m->shelf.fd;
}

static struct side side_of(const struct mirror *m, const char *copy, const char *path)
{
    return (struct side){.root = place_of(m, copy), .top = path, .name = copy, .said = m->dir};
}

struct side mirror_side(const struct mirror *m, const char *path)
{
    return side_of(m, *m->draft ? m->draft : *m->good ? m->good : NO_COPY, path);
}

/* ---- Opening ---- */

static int refuse_foreign(void *data, int dir, const char *name)
{
    struct mirror *m = data;

    (void)dir;
    if (is_copy(name) || !strcmp(name, BACK) || !strcmp(name, MIRROR_NEW_LINK) ||
        !strncmp(name, MIRROR_MEMBERS, strlen(MIRROR_MEMBERS)) || !strcmp(name, "lost+found") ||
        !strcmp(name, MIRROR_BUILT) || !strcmp(name, MIRROR_HELD) || top_links_has(m, name))
        return 0;
    client_explain(m->c,
                   "\"%s\" has \"%s\" in it: follow needs a new or empty directory, unless you "
                   "give --plain (PLAIN=yes in a follower's configuration file)",
                   m->dir, name);
    return ENOTEMPTY;
}

/* 0 or an errno. */
static int note_tried(struct mirror *m, const char *copy)
{
    if (m->shelf.trouble)
        return 0;
    (void)unlinkat(m->shelf.fd, TRIED, 0);
    return symlinkat(copy, m->shelf.fd, TRIED) ? errno : 0;
}

/* Returns whether the last switch was interrupted. */
static bool find_good(struct mirror *m, const char *in_use)
{
    char back[MIRROR_NAME_SIZE], tried[MIRROR_NAME_SIZE];

    read_link(m->shelf.fd, BACK, back);
    read_link(m->shelf.fd, TRIED, tried);
    /* Somebody may have emptied the directory, or a follower without a shelf has worked in it. */
    if (!is_copy(in_use) ||
        (!m->shelf.trouble && strcmp(in_use, back) != 0 && strcmp(in_use, tried) != 0))
        (void)unlinkat(m->shelf.fd, BACK, 0);
    if (!m->shelf.trouble && has(m->fd, BACK) && !note_tried(m, in_use))
        (void)shelf_move(m->fd, m->shelf.fd, BACK);
    read_link(m->shelf.fd, BACK, back);
    snprintf(m->good, sizeof m->good, "%s", *back ? back : in_use);
    if (!is_copy(m->good) || !has(place_of(m, m->good), m->good))
        *m->good = 0;
    return *back && *m->good;
}

int mirror_open(struct client *c, const char *dir, struct mirror *m, bool *interrupted)
{
    char in_use[MIRROR_NAME_SIZE];
    int error;

    *m = (struct mirror){.c = c, .dir = *dir ? path_resolve(c, dir, true) : NULL, .fd = -1};
    if (!m->dir)
        return client_usage(c, "bad directory \"%s\": %s", dir, strerror(*dir ? errno : ENOENT));
    if (trees_mount_of(c, m->dir))
        return client_usage(c, "\"%s\" is in a quorumfs: DIR has to be a local directory", dir);
    state_dir_make_parents(c, m->dir, 0755);
    error = path_make_dir(m->dir, 0755);
    m->fd = error ? -1 : open(m->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (m->fd < 0)
        return cannot(m, "make or open", error ? error : errno);
    if (flock(m->fd, LOCK_EX | LOCK_NB))
        return errno == EAGAIN ? client_fail(c,
                                             "another quorumfs follow keeps \"%s\" up to date "
                                             "already: stop it, or choose another directory",
                                             c->words[1])
                               : cannot(m, "lock", errno);
    read_link(m->fd, MIRROR_DATA, in_use);
    if (!is_copy(in_use) && (error = walk_entries(m->fd, ".", refuse_foreign, m)))
        return cannot(m, "read", error);
    shelf_open(c, m->dir, m->fd, c->option[CLIENT_PLAIN] ? NULL : state_dir_path(c, m->dir, ""),
               MIRROR_NEW_LINK, &m->shelf);
    *interrupted = find_good(m, in_use);
    if (geteuid() != 0 && is_copy(in_use))
        clone_open_to_owner(m->fd, in_use);
    if (geteuid() != 0 && *interrupted)
        clone_open_to_owner(m->shelf.fd, m->good);
    mirror_sweep(m);
    /* A crash may have left links that lead nowhere. A switch reports what is in the way. */
    if (*m->good && top_links_set(m)) {
        client_warn("%s", c->why->len ? buf_cstr(c->why)
                                      : "cannot create the symbolic links to the local copy");
        buf_clear(c->why);
    }
    return 0;
}

static bool is_at(int fd, const char *path)
{
    struct stat held, named;

    return !fstat(fd, &held) && !stat(path, &named) && held.st_dev == named.st_dev &&
           held.st_ino == named.st_ino;
}

bool mirror_is_in_place(const struct mirror *m, const char *dir)
{
    return is_at(m->fd, dir) && is_at(m->shelf.fd, m->shelf.path);
}

void mirror_close(struct mirror *m)
{
    shelf_close(&m->shelf);
    if (m->fd >= 0)
        close(m->fd);
    m->fd = -1;
}

/* ---- Local edits ---- */

void mirror_begin_anew(struct mirror *m)
{
    mirror_drop_draft(m);
    m->good_sum = *m->good ? edits_sum(place_of(m, m->good), m->good) : 0;
    m->links_differ = true;
}

bool mirror_is_edited(struct mirror *m)
{
    return *m->good && (edits_sum(m->fd, m->good) != m->good_sum || !top_links_are_whole(m));
}

/* ---- New copies ---- */

/* Makes an empty directory for a copy. 0 or an errno. */
static int make_copy(struct mirror *m, int64_t rev, char name[MIRROR_NAME_SIZE])
{
    char *path = client_format(m->c, "%s/..%" PRId64 ".XXXXXX", m->shelf.path, rev);

    if (!mkdtemp(path))
        return errno;
    snprintf(name, MIRROR_NAME_SIZE, "%s", strrchr(path, '/') + 1);
    return 0;
}

void mirror_make_draft(struct mirror *m)
{
    if (m->draft_tried || !*m->good)
        return;
    m->draft_tried = true;
    if (!clone_has_names(m->fd, m->good, DRAFT_NAMES) || make_copy(m, 0, m->draft) ||
        !clone_link(m->fd, m->good, m->shelf.fd, m->draft))
        return;
    *m->draft = 0;
    mirror_sweep(m);
}

void mirror_drop_draft(struct mirror *m)
{
    *m->draft = 0;
    m->draft_tried = false;
}

/* Makes m->next equal to mirror_side. 0 or an errno. */
static int begin_next(struct mirror *m, int64_t rev)
{
    int error = make_copy(m, rev, m->next);

    if (!error && *m->draft && has(m->shelf.fd, m->draft))
        error = renameat(m->shelf.fd, m->draft, m->shelf.fd, m->next) ? errno : 0;
    else if (!error && *m->good && has(place_of(m, m->good), m->good))
        error = clone_link(place_of(m, m->good), m->good, m->shelf.fd, m->next);
    mirror_drop_draft(m);
    return error;
}

static int look_at_names(struct mirror *m, const struct comparison *k)
{
    for (size_t i = 0; i < k->changes.n; i++) {
        const struct change *x = &k->changes.list[i];
        const char *below = side_below(k->old, x->path);

        m->links_differ = m->links_differ || (x->kind != CHANGE_CHANGED && !strchr(below, '/'));
        if (!strncmp(below, "..", 2) && x->kind != CHANGE_REMOVED)
            return client_fail(m->c,
                               "the name \"%s\" begins with two dots, which follow reserves for "
                               "its own files: rename it",
                               x->path);
    }
    return 0;
}

int mirror_prepare(struct mirror *m, struct comparison *k, int64_t rev)
{
    struct side next;
    int status = look_at_names(m, k), error;

    if (status)
        return status;
    m->next_sum = m->good_sum - edits_sum_of(&k->changes, CHANGE_ADDED, k->old);
    error = begin_next(m, rev);
    if (error)
        return cannot(m, "write to", error);
    next = side_of(m, m->next, k->old->top);
    status = clone_change(k, &next);
    side_forget(&next);
    error = status ? 0 : clone_flush(&k->changes, &next);
    side_forget(&next);
    return error ? cannot(m, "write to", error) : status;
}

/* ---- Switching ---- */

static void stamp(struct mirror *m, const char *copy, const struct comparison *k)
{
    struct side side = side_of(m, copy, k->old->top);

    clone_stamp(&k->changes, &side);
    side_forget(&side);
}

static void outdate(struct mirror *m, const char *refused, const struct comparison *k)
{
    struct side old = side_of(m, refused, k->old->top), good = side_of(m, m->good, k->old->top);

    for (size_t i = 0; i < k->changes.n; i++) {
        const char *path = k->changes.list[i].path;
        struct side_entry e;
        struct stat replaced;

        if (!side_stat(&old, path, &e, &replaced) && !side_find(&good, path, &e))
            clone_outdate(&e, &replaced, &m->restored_s);
    }
    side_forget(&old);
    side_forget(&good);
}

/* Renames the link `link` of the shelf over ..data. It names `copy`. The files that differ get the
 * time twice: a service that loads them at any moment has to find them newer than its last load.
 * 0 or an errno. */
static int bring_in(struct mirror *m, const char *copy, const char *link,
                    const struct comparison *k)
{
    char old[MIRROR_NAME_SIZE];
    int error;

    read_link(m->fd, MIRROR_DATA, old);
    stamp(m, copy, k);
    error = shelf_move(place_of(m, copy), m->fd, copy);
    if (error || fsync(m->fd) || renameat(m->shelf.fd, link, m->fd, MIRROR_DATA))
        return error ? error : errno;
    stamp(m, copy, k);
    if (is_copy(old) && !strcmp(copy, m->good))
        outdate(m, old, k);
    if (fsync(m->fd))
        return errno;
    if (is_copy(old) && strcmp(old, copy) != 0)
        (void)shelf_move(m->fd, m->shelf.fd, old); /* one of another user stays until the sweep */
    return 0;
}

int mirror_switch(struct mirror *m, const struct comparison *k)
{
    const int shelf = m->shelf.fd;
    struct side next;
    int error;

    error = note_tried(m, m->next);
    if (error || (symlinkat(*m->good ? m->good : NO_COPY, shelf, BACK) && errno != EEXIST) ||
        fsync(shelf))
        return cannot(m, "switch", error ? error : errno);
    error = m->links_differ ? top_links_add(m, shelf, m->next) : 0;
    if (error)
        return cannot(m, "make the links in", error);
    error = symlinkat(m->next, shelf, MIRROR_NEW_LINK) ? errno
                                                       : bring_in(m, m->next, MIRROR_NEW_LINK, k);
    if (error)
        return cannot(m, "switch", error);
    next = side_of(m, m->next, k->old->top);
    m->next_sum += edits_sum_of(&k->changes, CHANGE_REMOVED, &next);
    side_forget(&next);
    error = m->links_differ ? top_links_set(m) : 0;
    return error ? cannot(m, "make the links in", error) : 0;
}

/* After a failure the copy is swept, and mirror_make_draft makes another. */
static void reuse_as_draft(struct mirror *m, const char *copy, const struct comparison *k)
{
    struct side from = side_of(m, m->good, k->old->top), to = side_of(m, copy, k->old->top);

    if (!clone_link_changes(&k->changes, &from, &to) && !clone_flush(&k->changes, &to)) {
        snprintf(m->draft, sizeof m->draft, "%s", copy);
        m->draft_tried = true;
    }
    side_forget(&from);
    side_forget(&to);
}

int mirror_confirm(struct mirror *m, const struct comparison *reuse)
{
    char old[MIRROR_NAME_SIZE];

    memcpy(old, m->good, sizeof old);
    if (unlinkat(m->shelf.fd, BACK, 0))
        return cannot(m, "write to", errno);
    memcpy(m->good, m->next, sizeof m->good);
    m->good_sum = m->next_sum;
    m->links_differ = false;
    if (fsync(m->shelf.fd))
        client_warn("cannot flush \"%s\": %s", m->shelf.path, strerror(errno));
    else if (reuse) /* no crash can lead back to the old copy now */
        reuse_as_draft(m, old, reuse);
    return 0;
}

/* ---- Going back ---- */

bool mirror_has_switched(const struct mirror *m)
{
    char in_use[MIRROR_NAME_SIZE];

    read_link(m->fd, MIRROR_DATA, in_use);
    return strcmp(in_use, m->good) != 0;
}

/* A second name for ..back needs no inode. If there is no room even for that, ..back goes. */
static int bring_good_in(struct mirror *m, const struct comparison *k)
{
    const int shelf = m->shelf.fd;

    (void)unlinkat(shelf, MIRROR_NEW_LINK, 0);
    if (!mirror_has_switched(m))
        return 0;
    return bring_in(m, m->good,
                    linkat(shelf, BACK, shelf, MIRROR_NEW_LINK, 0) ? BACK : MIRROR_NEW_LINK, k);
}

/* What cannot be compared keeps its time. */
static int bring_good_in_after_crash(struct mirror *m)
{
    char in_use[MIRROR_NAME_SIZE];
    struct side old, new = side_of(m, m->good, "");
    struct comparison k = {
        .c = m->c, .old = &old, .new = &new, .owners = true, .plain = true, .lenient = true};
    int error;

    read_link(m->fd, MIRROR_DATA, in_use);
    old = side_of(m, in_use, "");
    if (compare(&k, "", true))
        buf_clear(m->c->why);
    side_forget(&old);
    side_forget(&new);
    error = bring_good_in(m, &k);
    compare_fini(&k);
    return error;
}

int mirror_go_back(struct mirror *m, const struct comparison *k)
{
    int error;

    if (!*m->good)
        return 0;
    /* A full disk must not prevent the way back. top_links_set tries again, and says if it fails.
     */
    (void)top_links_add(m, place_of(m, m->good), m->good);
    error = k ? bring_good_in(m, k) : bring_good_in_after_crash(m);
    if (error)
        return cannot(m, "switch back", error);
    mirror_sweep(m); /* this makes room for the links */
    error = top_links_set(m);
    return error ? cannot(m, "make the links in", error) : 0;
}

void mirror_has_gone_back(struct mirror *m)
{
    if (*m->good && !unlinkat(m->shelf.fd, BACK, 0))
        (void)fsync(m->shelf.fd); /* else the next start reloads once more */
    mirror_sweep(m);
}

/* ---- Sweeping ---- */

/* A copy leaves the directory whole, so that nobody reads a part of it there. */
static int remove_unused(void *data, int dir, const char *name)
{
    const struct mirror *m = data;
    char in_use[MIRROR_NAME_SIZE];
    int error;

    if (!is_copy(name) || !strcmp(name, m->good) || !strcmp(name, m->draft))
        return 0;
    read_link(m->fd, MIRROR_DATA, in_use);
    if (!strcmp(name, in_use))
        return 0;
    error = clone_remove(shelf_move(dir, m->shelf.fd, name) ? dir : m->shelf.fd, name);
    if (error)
        client_warn("cannot remove the copy \"%s\" of \"%s\": %s", name, m->dir, strerror(error));
    return 0;
}

/* What stays goes the next time. */
void mirror_sweep(struct mirror *m)
{
    *m->next = 0;
    (void)clone_remove(m->shelf.fd, MIRROR_NEW_LINK); /* a switch that failed may have left it */
    if (!has(m->shelf.fd, BACK))
        (void)unlinkat(m->shelf.fd, TRIED, 0);
    (void)walk_entries(m->fd, ".", remove_unused, m);
    if (!m->shelf.trouble)
        (void)walk_entries(m->shelf.fd, ".", remove_unused, m);
}
