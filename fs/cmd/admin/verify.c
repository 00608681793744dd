#include "fs/cmd/admin/verify.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/base/cleanup.h"
#include "fs/cmd/base/scratch.h"
#include "fs/cmd/base/show.h"
#include "fs/cmd/base/checksum.h"
#include "fs/common/progress.h"
#include "store/base/err.h"
#include "store/base/fds.h"
#include "store/store.h"

/* A restore skips revisions, and changes the root at the time of the backup's last entry. It may
 * take more revisions to delete the files of leases. */
enum { BUMP = 1000 };

static int read_facts(struct store *s, struct verified *v)
{
    struct store_reader *r = NULL;
    struct store_glance g;
    struct store_attr root;
    int err = store_reader_open(s, &r);

    if (err)
        return err;
    store_glance(s, &g);
    while (g.rev > BUMP && store_rev_exists(r, g.rev - 1) == 0)
        g.rev--;
    err = store_getattr(r, g.rev, STORE_ROOT_INO, &root);
    if (!err)
        *v = (struct verified){g.rev - BUMP, root.ctime_ns, g.n_files};
    store_reader_close(r);
    return err;
}

static int restore(const char *file, const char *scratch, struct verified *v, struct buf *why)
{
    const struct store_member member = {.id = 1, .address = "", .role = STORE_MEMBER_VOTER};
    struct store_initial initial = {
        .epoch = 1, .members = &member, .n_members = 1, .is_trial = true, .bump = BUMP};
    char copy[sizeof FDS_PATH + 16];
    struct store *s = NULL;
    int fd, err = checksum_strip(file, scratch, &fd, why);

    snprintf(copy, sizeof copy, FDS_PATH "%d", fd);
    initial.from = fd < 0 ? file : copy;
    if (!err)
        err = store_create(scratch, &initial, why);
    if (fd >= 0) {
        checksum_rename_in(why, copy, file);
        close(fd);
    }
    if (!err)
        err = store_open(&(struct store_options){.dir = scratch}, &s, why);
    if (!err)
        err = read_facts(s, v);
    store_close(s);
    return err;
}

int verify_backup(struct client *c, const char *file, const char *scratch_in, struct verified *out)
{
    char *scratch = NULL;
    const int lock = scratch_make(c, CLEANUP_SCRATCH, scratch_in, &scratch);
    struct progress progress = {.doing = "checking", .database = scratch};
    struct buf why = {0};
    struct stat st;
    int err;

    if (lock < 0)
        return client_fail(c, "cannot make a directory for the check in \"%s\": %s", scratch_in,
                           strerror(errno));
    progress.total = stat(file, &st) ? 0 : st.st_size;
    progress_begin(&progress);
    err = restore(file, scratch, out, &why);
    progress_end(&progress);
    close(lock);
    cleanup_remove(CLEANUP_SCRATCH);
    if (err == QE_DISKFULL)
        client_explain(c, "the check needs disk space for a copy of the backup in \"%s\"%s",
                       scratch_in,
                       strcmp(c->name, "check") ? "" : ": set TMPDIR to another directory");
    else if (err)
        client_explain(c, "%s", why.len ? buf_cstr(&why) : qfs_strerror(err));
    buf_fini(&why);
    return err ? OPTS_EXIT_FAILED : 0;
}

void verify_print(const struct verified *v)
{
    char time[SHOW_TIME_SIZE];

    printf("revision %" PRId64, v->rev);
    if (v->time_ns > 0)
        printf(" of %s", show_time(v->time_ns, time));
    printf(", %" PRId64 " file%s\n", v->n_files, v->n_files == 1 ? "" : "s");
}

int verify_run(struct client *c, const char *file)
{
    const char *tmp = getenv("TMPDIR");
    struct verified v;
    const int status = verify_backup(c, file, tmp && *tmp ? tmp : "/var/tmp", &v);

    if (!status) {
        printf("\"%s\" is a sound backup: ", file);
        verify_print(&v);
    }
    return status;
}
