#include "fs/cmd/admin/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/base/cleanup.h"
#include "fs/cmd/base/path.h"
#include "fs/cmd/base/show.h"
#include "store/base/fds.h"

/* A follower may run as the owner of the old file. 0 or an errno. */
static int fill(struct secret_file *f, const struct stat *old)
{
    const int fd = mkostemp(f->temporary, O_CLOEXEC);
    int error;

    if (fd < 0)
        return errno;
    cleanup_note(CLEANUP_FILE, f->temporary);
    error = fds_write_all(fd, f->text, strlen(f->text));
    if (!error && ((old && geteuid() == 0 && fchown(fd, old->st_uid, old->st_gid)) || fsync(fd)))
        error = errno;
    return close(fd) && !error ? errno : error;
}

/* Closes a file that the shell has opened with its umask. Another group than ours was chosen by
 * somebody, and stays. */
static int make_output_private(struct client *c)
{
    struct stat st;
    mode_t open;

    if (fstat(STDOUT_FILENO, &st) || !S_ISREG(st.st_mode))
        return 0;
    open = st.st_mode & (st.st_gid == getegid() ? S_IRWXG | S_IRWXO : S_IRWXO);
    if (!open || !fchmod(STDOUT_FILENO, st.st_mode & ALLPERMS & ~open))
        return 0;
    return client_fail(c,
                       "other users could read the secret in the file of standard output, whose "
                       "mode cannot be changed: %s; use -o FILE",
                       strerror(errno));
}

int secret_file_prepare(struct client *c, const char *text, struct secret_file *out)
{
    const char *typed = c->option[CLIENT_OUTPUT];
    struct stat old;
    bool exists;
    int error;

    *out = (struct secret_file){.text = client_format(c, "%s\n", text)};
    if (!typed || !strcmp(typed, "-") || !strcmp(typed, "/dev/stdout"))
        return make_output_private(c);
    if (show_has_secret(typed))
        return client_usage(c, "bad value \"%s\" for -o: it is a token, and not a FILE", typed);
    out->path = path_resolve(c, typed, true);
    if (!out->path)
        return client_fail(c, "cannot write \"%s\": %s", typed, strerror(errno));
    exists = !stat(out->path, &old);
    if (exists && !S_ISREG(old.st_mode))
        return client_usage(c, "bad value \"%s\" for -o: it is not a regular file", typed);
    if (exists && old.st_mode & (S_IRGRP | S_IROTH) && old.st_size)
        client_warn(
            "\"%s\" gets the mode 0600: a follower that is not its owner cannot read it then",
            typed);
    out->temporary = client_format(c, "%s.XXXXXX", out->path);
    error = fill(out, exists ? &old : NULL);
    return error ? client_fail(c, "cannot write \"%s\": %s", typed, strerror(error)) : 0;
}

int secret_file_deliver(struct client *c, const struct secret_file *f)
{
    cleanup_forget(CLEANUP_FILE);
    if (f->path && rename(f->temporary, f->path))
        return client_fail(c, "the token is in \"%s\", which cannot be renamed: %s", f->temporary,
                           strerror(errno));
    if (f->path) {
        path_flush_name(f->path);
        return 0;
    }
    if (fputs(f->text, stdout) < 0 || fflush(stdout))
        return client_fail(
            c, "the new secret is already valid, but cannot be printed, so create another one: %s",
            strerror(errno));
    return 0;
}
