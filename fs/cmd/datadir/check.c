#include "fs/cmd/datadir/check.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/cmd/admin/verify.h"
#include "fs/mount/host/preflight.h"
#include "fs/common/progress.h"
#include "replica/replica.h"
#include "store/base/err.h"

struct check_report {
    struct buf last;
    struct progress progress;
};

/* Prints a line of the report when the next one comes: if there is none, it may be the reason why
 * nothing was checked. */
static void print_line(void *data, const char *line)
{
    struct check_report *r = data;

    if (r->last.len) {
        progress_end(&r->progress);
        puts(buf_cstr(&r->last));
        progress_begin(&r->progress);
    }
    buf_clear(&r->last);
    buf_printf(&r->last, "%s", line);
}

static int check_directory(const char *dir, struct buf *why)
{
    struct check_report r = {.progress.doing = "checking"};
    int err;

    progress_begin(&r.progress);
    err = replica_check(dir, print_line, &r);
    if (err == QE_NOCLUSTER)
        buf_printf(why, "%s", buf_cstr(&r.last));
    else if (err == QE_LOCKED)
        buf_printf(why, "%s: unmount it before a check", buf_cstr(&r.last));
    else
        print_line(&r, "");
    progress_end(&r.progress);
    buf_fini(&r.last);
    if (err == QE_CORRUPT)
        buf_printf(why,
                   "\"%s\" is damaged: the report names what was found; use another copy, or see "
                   "\"Damage\" in quorumfs-daemon(7)",
                   dir);
    else if (err == QE_FORMAT)
        buf_printf(why,
                   "\"%s\" was made by another version of quorumfs, so check it with that version; "
                   "the report says what this one could not read",
                   dir);
    else if (err && !why->len)
        buf_printf(why, "cannot check \"%s\": %s", dir, qfs_strerror(err));
    else if (!err)
        printf("\"%s\" is sound\n", dir);
    if (!fflush(stdout) && !ferror(stdout))
        return err ? OPTS_EXIT_FAILED : 0;
    buf_clear(why);
    buf_printf(why, "cannot write the report: %s", strerror(errno));
    return OPTS_EXIT_FAILED;
}

/* It reads them as a start does, but takes no lock and opens no socket. */
static int check_settings(const char *dir, struct buf *why)
{
    struct fs_options o = {.dir = client_memory(strdup(dir))};
    struct stat st;
    int status = OPTS_EXIT_FAILED;

    errno = ENOTDIR;
    if (stat(dir, &st) || !S_ISDIR(st.st_mode))
        buf_printf(why, "cannot check the settings in \"%s\": %s", dir, strerror(errno));
    else if (!opts_load(&o, why))
        status = 0;
    if (!status)
        printf("the settings of \"%s\" are valid\n", dir);
    opts_free(&o);
    return status;
}

int check_run(struct client *c)
{
    struct stat st;
    char *dir;
    int status;

    if (!*c->words[0])
        return client_missing(c, "DIR or FILE");
    if (c->option[CLIENT_SETTINGS])
        return check_settings(c->words[0], c->why);
    if (stat(c->words[0], &st) == 0 && S_ISREG(st.st_mode))
        return verify_run(c, c->words[0]);
    dir = client_memory(strdup(c->words[0]));
    status = preflight_dir(&dir, c->why) ? OPTS_EXIT_FAILED : check_directory(dir, c->why);
    free(dir);
    return status;
}
