/* `quorumfs stop`. On SIGTERM a member hands over what it has, detaches its mount and ends. Unlike
 * umount(8), that works while programs use the tree. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/cmd/admin/holders.h"
#include "fs/cmd/stop/stop_holders.h"
#include "fs/cmd/stop/stop_waiting.h"
#include "fs/cmd/base/processes.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/common/mounts.h"
#include "fs/common/progress.h"
#include "fs/mount/host/preflight.h"
#include "fs/mount/host/proc.h"
#include "store/base/log_copy.h"
#include "store/base/units.h"

enum { LOOK_MS = 20 };

/* Before Linux 5.3 there is no pidfd. Then the process counts as ended when it has been reaped. */
static int end_process(struct client *c, pid_t pid)
{
    const int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    const int error =
        kill(pid, c->option[CLIENT_KEEP_MOUNT] ? SIGHUP : SIGTERM) && errno != ESRCH ? errno : 0;
    struct progress progress = {.doing = "waiting for the member to stop"};

    progress_begin(&progress);
    while (!error && poll(&(struct pollfd){fd, POLLIN, 0}, 1, fd < 0 ? LOOK_MS : -1) <= 0 &&
           kill(pid, 0) == 0)
        ;
    progress_end(&progress);
    if (fd >= 0)
        close(fd);
    if (!error)
        return 0;
    return client_fail(c, "cannot stop the member at %s: %s", endpoint_name(c),
                       error == EPERM ? "only root, or the user who has mounted, may do this"
                                      : strerror(error));
}

static int check_keeper(struct client *c)
{
    int64_t keeper = 0;

    if (!endpoint_status(c, "keeper", &keeper) && keeper)
        return 0;
    buf_clear(c->why);
    return client_fail(c,
                       "the mount at %s would end: --keep-mount needs a member that was started "
                       "with the setting linger, and whose process qfs-linger is running",
                       endpoint_name(c));
}

/* Adds the locks that this machine holds or waits for. The list needs no quorum. A failure to read
 * it must not prevent the stop. */
static void add_own_locks(struct client *c, struct listed_holders *own)
{
    struct listed_holders all = {0};
    struct listed_holder *list;
    int64_t member = 0;
    const char *failure =
        endpoint_status(c, "member", &member) ? "its status cannot be read" : holders_list(c, &all);

    buf_clear(c->why);
    if (failure) {
        client_warn("cannot tell which locks the stop breaks: %s", failure);
        return;
    }
    list = client_keep(c, calloc(own->n + all.n + 1, sizeof *list));
    if (own->n)
        memcpy(list, own->list, own->n * sizeof *list);
    own->list = list;
    for (size_t i = 0; i < all.n; i++)
        if (strtoll(all.list[i].member, NULL, 10) == member)
            list[own->n++] = all.list[i];
}

/* A daemon without a mount or of an older release has no copy of its log. */
static int end_and_name_dropped_writes(struct client *c, pid_t pid)
{
    const int fd = process_open_memfd(pid, LOG_COPY_NAME, O_RDONLY);
    const int status = end_process(c, pid);
    char *line = NULL;
    size_t size = 0;
    FILE *warnings;

    if (fd < 0)
        return status;
    warnings = client_memory(fdopen(fd, "r"));
    while (getline(&line, &size, warnings) > 0)
        client_warn("%.*s", (int)strcspn(line, "\n"), line);
    free(line);
    fclose(warnings);
    return status;
}

static int stop_and_break_locks(struct client *c, pid_t pid)
{
    struct listed_holders own = {0};
    size_t n_held = 0;
    int status;

    add_own_locks(c, &own);
    for (size_t i = 0; i < own.n; i++)
        if (!strcmp(own.list[i].state, "holds"))
            own.list[n_held++] = own.list[i];
    own.n = n_held;
    status = end_and_name_dropped_writes(c, pid);
    if (!status && own.n) {
        printf("the stop has broken these locks:\n");
        holders_print(c, &own);
    }
    return status;
}

/* The daemon serves while the holders end, so that they can finish their writes. It also grants
 * locks meanwhile. Those holders are ended afterwards, before their locks expire. */
static int stop_and_end_holders(struct client *c, pid_t pid, const char *device, int64_t grace_ns)
{
    struct holder_search search = {.device = device, .daemon = pid};
    bool have_ended;
    int status;

    if (kill(pid, 0)) /* no holder is ended for a stop that will be refused */
        return end_process(c, pid);
    add_own_locks(c, &search.locks);
    have_ended = stop_holders(&search, grace_ns);
    add_own_locks(c, &search.locks);
    status = end_and_name_dropped_writes(c, pid);
    search.daemon = 0;
    if (!stop_holders(&search, SECOND) || !have_ended)
        return client_fail(c, "not all holders of locks at %s have ended in time",
                           endpoint_name(c));
    return status;
}

static int find_daemon(struct client *c, int64_t *pid)
{
    int64_t namespace = 0;
    int status = endpoint_status(c, "pid", pid);

    if (!status)
        status = endpoint_status(c, "pid_namespace", &namespace);
    if (!status && c->option[CLIENT_KEEP_MOUNT])
        status = check_keeper(c);
    if (!status && (*pid < 1 || namespace == 0 || namespace != mounts_pid_namespace()))
        return client_fail(c, "the member at %s runs in another container: stop it there",
                           endpoint_name(c));
    return status;
}

int client_stop(struct client *c)
{
    char device[32] = "", type[64];
    int64_t pid = 0, grace_ns = 0;
    int status = client_time(c, CLIENT_GRACE, &grace_ns);
    bool is_mount;

    if (!status && c->option[CLIENT_KEEP_MOUNT] && c->option[CLIENT_GRACE])
        status = client_usage(c, "--keep-mount and --end-holders exclude each other");
    if (!status)
        status = endpoint_open_member(c);
    if (status)
        return status;
    is_mount = proc_find_mount(endpoint_name(c), device, type) && !strcmp(type, MOUNTS_OUR_TYPE);
    if (c->option[CLIENT_GRACE] && !is_mount)
        return client_usage(c, "--end-holders needs a mount point, and %s is none",
                            endpoint_name(c));
    if (is_mount && !c->option[CLIENT_KEEP_MOUNT] && stop_waiting_mount(device)) {
        if (preflight_unmount_dead(endpoint_name(c), c->why))
            return OPTS_EXIT_FAILED;
        return c->option[CLIENT_GRACE]
                   ? client_fail(c, "no daemon ran that could name the holders of locks")
                   : 0;
    }
    if (!endpoint_read(c, "status") && errno == ENOTCONN) {
        printf("the member at %s has ended already; umount removes its mount\n", endpoint_name(c));
        return 0;
    }
    status = find_daemon(c, &pid);
    if (status)
        return status;
    if (c->option[CLIENT_KEEP_MOUNT])
        return end_process(c, (pid_t)pid);
    if (c->option[CLIENT_GRACE])
        return stop_and_end_holders(c, (pid_t)pid, device, grace_ns);
    return stop_and_break_locks(c, (pid_t)pid);
}
