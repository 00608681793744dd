/* `quorumfs stop`. On SIGTERM a member hands over what it has, detaches its mount and ends. Unlike
 * umount(8), that works while programs use the tree. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/cmd/admin/holders.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/common/mounts.h"
#include "fs/common/progress.h"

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

/* The list needs no quorum. A failure to read it must not prevent the stop. */
static void list_own_locks(struct client *c, struct listed_holders *own)
{
    int64_t member = 0;
    const char *failure =
        endpoint_status(c, "member", &member) ? "its status cannot be read" : holders_list(c, own);
    size_t n = 0;

    buf_clear(c->why);
    if (failure)
        client_warn("cannot tell which locks the stop breaks: %s", failure);
    for (size_t i = 0; !failure && i < own->n; i++)
        if (strtoll(own->list[i].member, NULL, 10) == member &&
            !strcmp(own->list[i].state, "holds"))
            own->list[n++] = own->list[i];
    own->n = n;
}

int client_stop(struct client *c)
{
    struct listed_holders broken = {0};
    int64_t pid = 0, namespace = 0;
    int status = endpoint_open_member(c);

    if (status)
        return status;
    if (!endpoint_read(c, "status") && errno == ENOTCONN) {
        printf("the member at %s has ended already; umount removes its mount\n", endpoint_name(c));
        return 0;
    }
    status = endpoint_status(c, "pid", &pid);
    if (!status)
        status = endpoint_status(c, "pid_namespace", &namespace);
    if (!status && c->option[CLIENT_KEEP_MOUNT])
        status = check_keeper(c);
    if (status)
        return status;
    if (pid < 1 || namespace == 0 || namespace != mounts_pid_namespace())
        return client_fail(c, "the member at %s runs in another container: stop it there",
                           endpoint_name(c));
    if (!c->option[CLIENT_KEEP_MOUNT])
        list_own_locks(c, &broken);
    status = end_process(c, (pid_t)pid);
    if (!status && broken.n) {
        printf("the stop has broken these locks:\n");
        holders_print(c, &broken);
    }
    return status;
}
