/* quorumfs: its commands. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/below.h"
#include "fs/cmd/client/client.h"
#include "fs/cmd/client/show.h"
#include "fs/cmd/client/verify.h"
#include "fs/cmd/daemon.h"
#include "fs/cmd/init.h"
#include "fs/cmd/preflight.h"
#include "fs/cmd/invite.h"
#include "fs/cmd/progress.h"
#include "fs/etcd/door.h"
#include "fs/mount.h"
#include "fs/serve.h"
#include "fs/settings/opts.h"
#include "replica/replica.h"
#include "store/base/err.h"
#include "store/base/log.h"

/* ---- quorumfs check ---------------------------------------------------------------------------------------------------------- */

struct report {
    struct buf last;
    struct progress progress;
};

/* Prints a line of the report when the next one comes: if there is none, it may be the reason why nothing was checked. */
static void print_line(void *data, const char *line)
{
    struct report *r = data;

    if (r->last.len) {
        progress_end(&r->progress);
        puts(buf_cstr(&r->last));
        progress_begin(&r->progress);
    }
    buf_clear(&r->last);
    buf_printf(&r->last, "%s", line);
}

static int run_check(struct fs_options *o, struct buf *why)
{
    struct report r = {.progress.doing = "checking"};
    struct stat st;
    int err;

    if (stat(o->dir, &st) == 0 && S_ISREG(st.st_mode))
        return verify_run(o->dir, why);
    if (preflight_dir(&o->dir, why))
        return OPTS_EXIT_FAILED;
    progress_begin(&r.progress);
    err = replica_check(o->dir, print_line, &r);
    if (err == QE_NOCLUSTER)
        buf_printf(why, "%s", buf_cstr(&r.last));
    else if (err == QE_LOCKED)
        buf_printf(why, "%s: unmount it before a check", buf_cstr(&r.last));
    else
        print_line(&r, "");
    progress_end(&r.progress);
    buf_fini(&r.last);
    if (err == QE_CORRUPT)
        buf_printf(why, "\"%s\" is damaged: the report names what was found", o->dir);
    else if (err == QE_FORMAT)
        buf_printf(why, "\"%s\" was made by another version of quorumfs, which has to check it: the report says what this one met", o->dir);
    else if (err && !why->len)
        buf_printf(why, "cannot check \"%s\": %s", o->dir, qfs_strerror(err));
    else if (!err)
        printf("\"%s\" is sound\n", o->dir);
    if (!fflush(stdout) && !ferror(stdout))
        return err ? OPTS_EXIT_FAILED : 0;
    buf_clear(why);
    buf_printf(why, "cannot write the report: %s", strerror(errno));
    return OPTS_EXIT_FAILED;
}

/* ---- quorumfs init ----------------------------------------------------------------------------------------------------------- */

static int run_init(struct fs_options *o, struct buf *why)
{
    int made = preflight_make_parents(o->dir), status = OPTS_EXIT_FAILED;

    if (!preflight_dir(&o->dir, why) && !preflight_not_nested(o->dir, why))
        status = init_run(o, why);
    if (status)
        preflight_unmake_parents(o->dir, made);
    return status;
}

/* ---- quorumfs mount ---------------------------------------------------------------------------------------------------------- */

/* Whether DIR holds a cluster, or a new one is wanted and can be made. `create` becomes true only in the second case. */
static int look_at_dir(struct fs_options *o, struct buf *why)
{
    struct buf what = {0};
    enum replica_dir_state state = replica_dir_state(o->dir, &what);
    int err = 0;

    switch (state) {
    case REPLICA_DIR_READY:
        for (size_t i = 0; i < o->n_given; i++)
            if (opts_is_cluster(o->given[i].name))
                log_warn("mount", "\"%s\" has a cluster already: %s = %s is not used; write .quorum/config/%s to change it", o->dir,
                         o->given[i].name, o->given[i].value, o->given[i].name);
        o->create = false;
        break;
    case REPLICA_DIR_FOREIGN:
        buf_printf(why, "\"%s\" is no data directory of quorumfs: it holds \"%s\"", o->dir, what.len ? buf_cstr(&what) : "something else");
        err = QE_NOTEMPTY;
        break;
    case REPLICA_DIR_JOINING:
        buf_printf(why, REPLICA_JOIN_UNFINISHED, o->dir);
        err = QE_NOCLUSTER;
        break;
    case REPLICA_DIR_MISSING:
    case REPLICA_DIR_EMPTY:
        if (!o->create) {
            buf_printf(why, "\"%s\" %s: make a cluster with quorumfs init, or mount with option create", o->dir,
                       state == REPLICA_DIR_MISSING ? "does not exist" : "holds no cluster");
            err = QE_NOCLUSTER;
        } else {
            err = preflight_not_nested(o->dir, why);
        }
    }
    buf_fini(&what);
    return err;
}

/* Goes to the mount namespace that mount(8) was asked for; all paths are looked up there. */
static int enter_namespace(const char *name, struct buf *why)
{
    int fd, bad;

    if (!*name)
        return 0;
    fd = open(name, O_RDONLY | O_CLOEXEC);
    bad = fd < 0 || setns(fd, CLONE_NEWNS);
    if (bad)
        buf_printf(why, "cannot enter the mount namespace \"%s\": %s", name, strerror(errno));
    if (fd >= 0)
        close(fd);
    return bad ? QE_IO : 0;
}

/* Everything that can be refused while the caller's terminal is still ours. `made`: there was no mount point, and now there is one. */
static int prepare_mount(struct fs_options *o, bool *made, struct buf *why)
{
    int status;

    if (preflight_dir(&o->dir, why) || preflight_elsewhere(o->dir, why))
        return OPTS_EXIT_FAILED;
    status = opts_load(o, why);
    if (status)
        return status;
    if (o->fake)
        return 0;
    *made = o->create;
    if (preflight_fuse(why) || preflight_mountpoint(&o->mountpoint, o->dir, made, &o->dead_mount, why) || preflight_apart(o->dir, o->mountpoint, why))
        return OPTS_EXIT_FAILED;
    if (!*made && !o->dead_mount)
        below_guard(o); /* also if the start fails */
    if (look_at_dir(o, why) || door_check(o, why))
        return OPTS_EXIT_FAILED;
    if (o->create && *o->listen && replica_may_listen(o->listen, true, why)) /* a new cluster that needs TLS gets it */
        return OPTS_EXIT_FAILED;
    if (o->create && preflight_make_dir(o->dir, why))
        return OPTS_EXIT_FAILED;
    if (preflight_writable(o->dir, why))
        return OPTS_EXIT_FAILED;
    if (*made)
        below_guard(o); /* not sooner: a refused mount removes it again */
    preflight_warn();
    return 0;
}

static void tell_ready(void *data)
{
    daemon_ready(data);
}

static int run_mount(struct fs_options *o, struct buf *why)
{
    struct daemon d = {.pipe = -1};
    bool made_point = false;
    int made, status;

    if (enter_namespace(o->namespace, why))
        return OPTS_EXIT_FAILED;
    made = o->create ? preflight_make_parents(o->dir) : 0;
    status = prepare_mount(o, &made_point, why);
    if (status && made_point)
        (void)rmdir(o->mountpoint);
    if (status)
        preflight_unmake_parents(o->dir, made);
    if (status || o->fake)
        return status;
    daemon_clean_fds();
    umask(077); /* DIR is private; modes of files in the tree are the kernel's business */
    if (!o->foreground && daemon_start(&d, why))
        return OPTS_EXIT_FAILED;
    if (o->create && init_cluster(o, why))
        daemon_fail(&d, OPTS_EXIT_FAILED, why);
    if (!o->foreground && daemon_open_log(o->dir, why))
        daemon_fail(&d, OPTS_EXIT_FAILED, why);
    status = mount_run(o, tell_ready, &d, why);
    if (status && why->len)
        daemon_fail(&d, status, why);
    return status;
}

/* ---- quorumfs serve ---------------------------------------------------------------------------------------------------------- */

static int prepare_serve(struct fs_options *o, struct buf *why)
{
    int status;

    if (preflight_dir(&o->dir, why) || preflight_elsewhere(o->dir, why))
        return OPTS_EXIT_FAILED;
    status = opts_load(o, why);
    if (status)
        return status;
    if (!opts_has_door(o)) {
        free(o->etcd);
        o->etcd = strdup(SERVE_DEFAULT_URL);
    }
    if (!o->etcd || look_at_dir(o, why) || door_check(o, why))
        return OPTS_EXIT_FAILED;
    if (o->create && ((*o->listen && replica_may_listen(o->listen, true, why)) || preflight_make_dir(o->dir, why)))
        return OPTS_EXIT_FAILED;
    return preflight_writable(o->dir, why) ? OPTS_EXIT_FAILED : 0;
}

static int run_serve(struct fs_options *o, struct buf *why)
{
    struct daemon d = {.pipe = -1};
    int made = o->create ? preflight_make_parents(o->dir) : 0, status;

    o->foreground = true;
    status = prepare_serve(o, why);
    if (status) {
        preflight_unmake_parents(o->dir, made);
        return status;
    }
    daemon_clean_fds();
    umask(077);
    if (o->create && init_cluster(o, why))
        return OPTS_EXIT_FAILED;
    return serve_run(o, tell_ready, &d, why);
}

int main(int argc, char *argv[])
{
    struct fs_options o;
    struct buf why = {0}, help = {0};
    enum opts_command command = OPTS_HELP;
    int status = opts_parse(argc, argv, &o, &command, &why);

    if (!status) {
        switch (command) {
        case OPTS_HELP:
            opts_help(o.about, &help);
            fputs(buf_cstr(&help), stdout);
            break;
        case OPTS_VERSION: printf("quorumfs %s\n", QFS_VERSION); break;
        case OPTS_MOUNT: status = run_mount(&o, &why); break;
        case OPTS_SERVE: status = run_serve(&o, &why); break;
        case OPTS_INIT: status = run_init(&o, &why); break;
        case OPTS_CLIENT: status = client_main(argc, argv, &why); break;
        case OPTS_INVITE: status = invite_run(&o, &why); break;
        case OPTS_CHECK: status = run_check(&o, &why); break;
        }
    }
    if (status && why.len)
        show_error(buf_cstr(&why));
    if (fflush(stdout))
        status = OPTS_EXIT_FAILED;
    opts_free(&o);
    buf_fini(&why);
    buf_fini(&help);
    return status;
}
