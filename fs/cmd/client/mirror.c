#include "fs/cmd/client/mirror.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "fs/cmd/client/clone.h"
#include "fs/cmd/client/place.h"

#define DATA "..data"
#define BACK "..back"
#define NEW_DATA "..data_tmp"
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

/* `out` gets "" if there is no such link. */
static void read_link(const struct mirror *m, const char *name, char out[MIRROR_NAME_SIZE])
{
    const ssize_t n = readlinkat(m->fd, name, out, MIRROR_NAME_SIZE - 1);

    out[n > 0 ? n : 0] = 0;
}

int64_t mirror_revision(const struct mirror *m)
{
    return *m->good ? strtoll(m->good + strlen(".."), NULL, 10) : 0;
}

struct side mirror_side(const struct mirror *m, const char *path)
{
    const char *name = *m->draft ? m->draft : *m->good ? m->good : NO_COPY;

    return (struct side){.root = m->fd, .top = path, .name = name, .said = m->dir};
}

/* ---- The links at the top. These functions return 0 or an errno. ---- */

static bool is_our_link(const struct mirror *m, const char *name)
{
    char target[sizeof DATA + NAME_MAX + 2] = "";

    return readlinkat(m->fd, name, target, sizeof target - 1) > 0 &&
           !strncmp(target, DATA "/", sizeof DATA) && !strcmp(target + sizeof DATA, name);
}

static int add_link(void *data, int dir, const struct dirent *e)
{
    struct mirror *m = data;
    char target[sizeof DATA + NAME_MAX + 1];

    (void)dir;
    snprintf(target, sizeof target, DATA "/%s", e->d_name);
    if (is_our_link(m, e->d_name) || !symlinkat(target, m->fd, e->d_name))
        return 0;
    if (errno != EEXIST)
        return errno;
    client_explain(m->c, "\"%s/%s\" was made by somebody else, and is in the way: remove it",
                   m->dir, e->d_name);
    return EEXIST;
}

static int drop_stale_link(void *data, int dir, const struct dirent *e)
{
    char target[sizeof DATA + NAME_MAX + 1];
    struct stat st;

    snprintf(target, sizeof target, DATA "/%s", e->d_name);
    if (!fstatat(dir, target, &st, AT_SYMLINK_NOFOLLOW) || errno != ENOENT ||
        !is_our_link(data, e->d_name))
        return 0;
    return unlinkat(dir, e->d_name, 0) ? errno : 0;
}

/* A copy gets its links before it comes into use, so that no crash hides one of its names. */
static int add_links(struct mirror *m, const char *copy)
{
    return clone_each(m->fd, copy, add_link, m);
}

static int set_links(struct mirror *m)
{
    int error = clone_each(m->fd, ".", drop_stale_link, m);

    if (!error)
        error = add_links(m, DATA "/.");
    return error ? error : fsync(m->fd) ? errno : 0;
}

/* ---- Opening ---- */

static int refuse_foreign(void *data, int dir, const struct dirent *e)
{
    struct mirror *m = data;

    (void)dir;
    if (is_copy(e->d_name) || !strcmp(e->d_name, BACK) || !strcmp(e->d_name, NEW_DATA) ||
        !strcmp(e->d_name, "lost+found") || is_our_link(m, e->d_name))
        return 0;
    client_explain(m->c, "\"%s\" has \"%s\" in it: follow needs a new or empty directory", m->dir,
                   e->d_name);
    return ENOTEMPTY;
}

static int make_directory(char *dir)
{
    for (char *slash = strchr(dir + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        (void)mkdir(dir, 0755); /* if that fails, so does the last one */
        *slash = '/';
    }
    return mkdir(dir, 0755) && errno != EEXIST ? errno : 0;
}

int mirror_open(struct client *c, const char *dir, struct mirror *m, bool *interrupted)
{
    char data[MIRROR_NAME_SIZE], back[MIRROR_NAME_SIZE];
    int error;

    *m = (struct mirror){.c = c, .dir = *dir ? place_resolve(c, dir, true) : NULL, .fd = -1};
    if (!m->dir)
        return client_usage(c, "bad directory \"%s\": %s", dir, strerror(*dir ? errno : ENOENT));
    if (place_mount_of(c, m->dir))
        return client_usage(c, "\"%s\" is in a quorumfs: DIR has to be a local directory", dir);
    error = make_directory(client_format(c, "%s", m->dir));
    m->fd = error ? -1 : open(m->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (m->fd < 0)
        return cannot(m, "make or open", error ? error : errno);
    if (flock(m->fd, LOCK_EX | LOCK_NB))
        return errno == EAGAIN ? client_fail(c, "another quorumfs follow keeps \"%s\"", dir)
                               : cannot(m, "lock", errno);
    read_link(m, DATA, data);
    read_link(m, BACK, back);
    if (!is_copy(data) && (error = clone_each(m->fd, ".", refuse_foreign, m)))
        return cannot(m, "read", error);
    memcpy(m->good, *back ? back : data, sizeof m->good);
    if (!is_copy(m->good) || faccessat(m->fd, m->good, F_OK, 0))
        *m->good = 0;
    *interrupted = *back && *m->good;
    mirror_sweep(m);
    /* A crash may have left links that lead nowhere. A switch reports what is in the way. */
    if (*m->good && set_links(m)) {
        client_warn("%s", c->why->len ? buf_cstr(c->why) : "cannot make the links of the copy");
        buf_clear(c->why);
    }
    return 0;
}

void mirror_close(struct mirror *m)
{
    if (m->fd >= 0)
        close(m->fd);
    m->fd = -1;
}

/* ---- New copies ---- */

/* Makes an empty directory for a copy. 0 or an errno. */
static int make_copy(struct mirror *m, int64_t rev, char name[MIRROR_NAME_SIZE])
{
    char *path = client_format(m->c, "%s/..%" PRId64 ".XXXXXX", m->dir, rev);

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
        !clone_link(m->fd, m->good, m->fd, m->draft))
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

    if (!error && *m->draft)
        error = renameat(m->fd, m->draft, m->fd, m->next) ? errno : 0;
    else if (!error && *m->good && !faccessat(m->fd, m->good, F_OK, 0))
        error = clone_link(m->fd, m->good, m->fd, m->next);
    mirror_drop_draft(m);
    return error;
}

/* ---- Switching ---- */

/* `below` is the path of a change from the top. Somebody may also have replaced its link. */
static bool needs_links(const struct mirror *m, const char *below, enum change_kind kind)
{
    char name[NAME_MAX + 1];

    if (kind != CHANGE_CHANGED && !strchr(below, '/'))
        return true;
    snprintf(name, sizeof name, "%.*s", (int)strcspn(below, "/"), below);
    return !is_our_link(m, name);
}

int mirror_prepare(struct mirror *m, struct comparison *k, int64_t rev)
{
    const size_t top = strlen(k->old->top);
    struct side next = mirror_side(m, k->old->top);
    int status, error;

    m->links_differ = false;
    for (size_t i = 0; i < k->changes.n; i++) {
        const char *below = k->changes.list[i].path + top;

        below += *below == '/';
        m->links_differ = m->links_differ || needs_links(m, below, k->changes.list[i].kind);
        if (!strncmp(below, "..", 2))
            return client_fail(m->c,
                               "the name \"%s\" begins with two dots, as only follow's own may",
                               k->changes.list[i].path);
    }
    error = begin_next(m, rev);
    if (error)
        return cannot(m, "write to", error);
    next.name = m->next;
    status = clone_change(k, &next);
    side_forget(&next);
    return status ? status : syncfs(m->fd) ? cannot(m, "write to", errno) : 0;
}

int mirror_switch(struct mirror *m)
{
    int error;

    if ((symlinkat(*m->good ? m->good : NO_COPY, m->fd, BACK) && errno != EEXIST) ||
        symlinkat(m->next, m->fd, NEW_DATA))
        return cannot(m, "switch", errno);
    error = m->links_differ ? add_links(m, m->next) : 0;
    if (error)
        return cannot(m, "make the links in", error);
    if (syncfs(m->fd) || renameat(m->fd, NEW_DATA, m->fd, DATA))
        return cannot(m, "switch", errno);
    error = m->links_differ ? set_links(m) : fsync(m->fd) ? errno : 0;
    return error ? cannot(m, "make the links in", error) : 0;
}

int mirror_confirm(struct mirror *m)
{
    if (unlinkat(m->fd, BACK, 0))
        return cannot(m, "write to", errno);
    memcpy(m->good, m->next, sizeof m->good);
    if (fsync(m->fd))
        client_warn("cannot flush \"%s\": %s", m->dir, strerror(errno));
    return 0;
}

int mirror_go_back(struct mirror *m)
{
    int error;

    if (!*m->good)
        return 0;
    /* A full disk must not prevent the way back. set_links tries again, and reports a failure. */
    if (!add_links(m, m->good))
        (void)fsync(m->fd);
    if ((renameat(m->fd, BACK, m->fd, DATA) && errno != ENOENT) || fsync(m->fd))
        return cannot(m, "switch back", errno);
    mirror_sweep(m); /* this makes room for the links */
    error = set_links(m);
    return error ? cannot(m, "make the links in", error) : 0;
}

static int remove_unused(void *data, int dir, const struct dirent *e)
{
    const struct mirror *m = data;
    char in_use[MIRROR_NAME_SIZE];
    int error;

    if (!is_copy(e->d_name) || !strcmp(e->d_name, m->good) || !strcmp(e->d_name, m->draft))
        return 0;
    read_link(m, DATA, in_use);
    error = strcmp(e->d_name, in_use) ? clone_remove(dir, e->d_name) : 0;
    if (error)
        client_warn("cannot remove \"%s/%s\": %s", m->dir, e->d_name, strerror(error));
    return 0;
}

void mirror_sweep(struct mirror *m)
{
    *m->next = 0;
    (void)unlinkat(m->fd, NEW_DATA, 0);             /* a switch that failed may have left it */
    (void)clone_each(m->fd, ".", remove_unused, m); /* what stays goes the next time */
}
