/* All of this may run in a signal handler. */
#include "fs/cmd/base/cleanup.h"

#include <assert.h>
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stddef.h>
#include <unistd.h>

static const char *volatile noted[CLEANUP_KINDS];

void cleanup_files_in(int fd)
{
    alignas(struct dirent64) char entries[4096];
    ssize_t n;

    while ((n = getdents64(fd, entries, sizeof entries)) > 0)
        for (ssize_t at = 0; at < n; at += ((const struct dirent64 *)(entries + at))->d_reclen)
            (void)unlinkat(fd, entries + at + offsetof(struct dirent64, d_name), 0);
}

static void remove_files_in(const char *dir)
{
    const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0)
        return;
    cleanup_files_in(fd);
    close(fd);
}

void cleanup_remove(enum cleanup_kind kind)
{
    const char *path = noted[kind];

    if (!path)
        return;
    if (kind == CLEANUP_SCRATCH)
        remove_files_in(path);
    (void)unlinkat(AT_FDCWD, path, kind == CLEANUP_FILE ? 0 : AT_REMOVEDIR);
    noted[kind] = NULL;
}

void cleanup_all(void)
{
    for (int kind = 0; kind < CLEANUP_KINDS; kind++)
        cleanup_remove((enum cleanup_kind)kind);
}

static void on_signal(int number)
{
    cleanup_all();
    raise(number);
}

void cleanup_note(enum cleanup_kind kind, const char *path)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
    struct sigaction before;

    assert(!noted[kind]);
    noted[kind] = path;
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
        if (!sigaction(signals[i], NULL, &before) && before.sa_handler == SIG_DFL)
            sigaction(signals[i], &action, NULL);
}

void cleanup_forget(enum cleanup_kind kind)
{
    noted[kind] = NULL;
}
