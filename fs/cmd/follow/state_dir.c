#include "fs/cmd/follow/state_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/follow/clone.h"
#include "fs/cmd/follow/walk.h"
#include "store/base/fds.h"

/* It has DIR, and a last line with the identities of the directories above it on its file system.
 */
#define TARGET "target"

enum { OPEN_DIRECTORY = O_RDONLY | O_DIRECTORY | O_CLOEXEC };

const char *state_dir_path(struct client *c, const char *dir, const char *name)
{
    const char *base = getenv("XDG_STATE_HOME"), *home = getenv("HOME"),
               *key = client_format(c, "%s\n%s", dir, name);

    if (c->option[CLIENT_STATE])
        base = path_resolve(c, c->option[CLIENT_STATE], true);
    else if (geteuid() == 0)
        base = "/var/lib"; /* cron, sudo and systemd have to agree */
    else if (!base || *base != '/')
        base = home && *home == '/' ? client_format(c, "%s/.local/state", home) : NULL;
    return base ? client_format(c, "%s%s/%.40s-%016" PRIx64, base,
                                c->option[CLIENT_STATE] ? "" : "/quorumfs-follow",
                                strrchr(dir, '/') + 1, listing_hash(key, strlen(key)))
                : NULL;
}

bool state_dir_is_same_follower(const char *other, const char *own)
{
    return *other == '/' && !strcmp(strrchr(other, '/'), strrchr(own, '/'));
}

int state_dir_make_parents(struct client *c, const char *path, mode_t mode)
{
    int error = 0;

    for (const char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/'))
        if (path_make_dir(client_format(c, "%.*s", (int)(slash - path), path), mode) && !error)
            error = errno;
    return error;
}

static char *parent_of(struct client *c, const char *path)
{
    const int len = (int)(strrchr(path, '/') - path);

    return client_format(c, "%.*s", len ? len : 1, path);
}

int state_dir_lock_all(struct client *c, const char *state)
{
    enum { TRIES = 200, PAUSE_MS = 10 };
    const int fd = open(parent_of(c, state), OPEN_DIRECTORY);

    if (fd < 0)
        return -1;
    for (int i = 0; i < TRIES; i++) {
        if (!flock(fd, LOCK_EX | LOCK_NB))
            return fd;
        if (errno != EAGAIN)
            break;
        (void)poll(NULL, 0, PAUSE_MS);
    }
    close(fd);
    return -1;
}

static const char *identity_of(struct client *c, const struct stat *st)
{
    return client_format(c, "(%ju:%ju)", (uintmax_t)st->st_dev, (uintmax_t)st->st_ino);
}

void state_dir_note_target(struct client *c, const char *state, const char *dir)
{
    const char *text = client_format(c, "%s\n-", dir), *noted = path_read_text(c, state, TARGET);
    struct stat own, st;
    int fd;

    if (stat(dir, &own))
        return;
    while (dir[1] && !stat(dir = parent_of(c, dir), &st) && st.st_dev == own.st_dev)
        text = client_format(c, "%s%s", text, identity_of(c, &st));
    if (noted && !strcmp(noted, text))
        return;
    fd = open(client_format(c, "%s/" TARGET, state),
              O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    (void)fds_write_all(fd, text, strlen(text));
    close(fd);
}

/* DIR is also missing while its disk is not mounted, or in another container. So the nearest
 * directory above it has to be the one that was there before. */
static bool is_target_removed(struct client *c, const char *state)
{
    const char *noted = path_read_text(c, state, TARGET);
    const char *identities = noted && *noted == '/' ? strrchr(noted, '\n') : NULL, *dir;
    struct stat st;

    if (!identities)
        return false;
    dir = client_format(c, "%.*s", (int)(identities - noted), noted);
    if (!lstat(dir, &st))
        return false;
    while (errno == ENOENT && dir[1])
        if (!lstat(dir = parent_of(c, dir), &st))
            return strstr(identities, identity_of(c, &st));
    return false;
}

struct sweep {
    struct client *c;
    const char *parent;
};

/* The note goes last, so that the next sweep finishes one that was interrupted. */
static int sweep_one(void *data, int dir, const char *name)
{
    static const char shelf[] = "." STATE_DIR_COPY ".quorumfs";
    static const char *const names[] = {
        "manifest",     "removed", STATE_DIR_OPTIONS, STATE_DIR_PERMISSIONS, shelf,
        STATE_DIR_COPY, TARGET};
    const struct sweep *s = data;
    const char *state = client_format(s->c, "%s/%s", s->parent, name);
    struct stat st;
    int lock, error = 0;

    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISDIR(st.st_mode) ||
        st.st_uid != geteuid() || st.st_mode & (S_IWGRP | S_IWOTH) ||
        !is_target_removed(s->c, state))
        return 0;
    lock = open(client_format(s->c, "%s/" STATE_DIR_COPY, state), OPEN_DIRECTORY);
    if (lock < 0 ? errno == ENOENT : !flock(lock, LOCK_EX | LOCK_NB)) {
        for (size_t i = 0; !error && i < sizeof names / sizeof *names; i++)
            error = clone_remove(AT_FDCWD, client_format(s->c, "%s/%s", state, names[i]));
        (void)rmdir(state); /* it stays if it has saved originals */
    }
    if (error)
        client_warn("cannot remove the unused copies in \"%s\": %s", state, strerror(error));
    if (lock >= 0)
        close(lock);
    return 0;
}

void state_dir_sweep(struct client *c, const char *own)
{
    const size_t mark = client_mark(c);
    struct sweep s = {c, parent_of(c, own)};

    (void)walk_entries(AT_FDCWD, client_format(c, "%s/.", s.parent), sweep_one, &s);
    client_release(c, mark);
}
