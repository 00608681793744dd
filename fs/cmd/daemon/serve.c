/* The threads of the API server and of the control socket do the work. This one only waits for the
 * end.
 */
#include "fs/cmd/daemon/serve.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "fs/mount/host/handover.h"
#include "fs/mount/host/proc.h"
#include "fs/service/request/request.h"
#include "fs/service/request/socket.h"
#include "fs/etcd/server.h"
#include "fs/common/member.h"
#include "fs/common/settings/reach.h"
#include "store/base/log.h"

struct server {
    struct fs_options *opt;
    struct replica *replica;
    struct api_server *api_server;
    struct staging_queue staging;
    struct control_socket *control;
    int signals;         /* signalfd */
    int fatal;           /* eventfd: the member has to stop */
    char why_fatal[512]; /* set before `fatal` is written */
    int err_fatal;       /* likewise */
};

static void on_changed(void *data, const struct store_change *changes, size_t n)
{
    api_server_changed(((struct server *)data)->api_server, changes, n, changes[n - 1].rev);
}

static void on_installed(void *data, int64_t rev)
{
    api_server_changed(((struct server *)data)->api_server, NULL, 0, rev);
}

static void on_fatal(void *data, int err, const char *why)
{
    struct server *server = data;

    server->err_fatal = err;
    snprintf(server->why_fatal, sizeof server->why_fatal, "%s", why);
    eventfd_write(server->fatal, 1);
}

static bool on_listen_wider(void *data, const char *listen, const char *wider)
{
    return reach_widen(((struct server *)data)->opt, listen, wider);
}

static void on_token_request(void *data, struct replica_token_request *req)
{
    struct server *server = data;

    request_answer_token(server->opt, &server->staging, req);
}

/* The mount of an earlier daemon may still be there, and the new session ends its locks. */
static struct replica_saved_session *on_resume(void *data, const uint8_t *cluster, uint32_t member)
{
    (void)cluster, (void)member;
    handover_end_session(((struct server *)data)->opt->dir);
    return NULL;
}

static int start(struct server *server, struct buf *why)
{
    struct replica_options options = {.data = server,
                                      .changed = on_changed,
                                      .installed = on_installed,
                                      .fatal = on_fatal,
                                      .resume = on_resume,
                                      .token_request = on_token_request,
                                      .listen_wider = on_listen_wider};
    int err;

    server->signals = member_signals(false);
    server->fatal = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (server->signals < 0 || server->fatal < 0)
        return QE_IO;
    err = api_server_make(server->opt, &server->api_server, why);
    if (!err)
        err = member_start(server->opt, &options, &server->replica, why);
    if (!err)
        err = control_socket_open(server->opt, server->replica, &server->staging, &server->control,
                                  why);
    return err ? err : api_server_start(server->api_server, server->replica, why);
}

static void stop(struct server *server)
{
    if (server->replica) {
        replica_leaving(server->replica);
        api_server_stop(server->api_server);
        control_socket_close(server->control);
        replica_stop(server->replica);
    }
    api_server_free(server->api_server);
    if (server->signals >= 0)
        close(server->signals);
    if (server->fatal >= 0)
        close(server->fatal);
}

static void wait_for_end(struct server *server)
{
    struct pollfd fds[] = {{server->signals, POLLIN, 0}, {server->fatal, POLLIN, 0}};
    struct signalfd_siginfo info;
    char sender[16];

    while (poll(fds, 2, -1) < 0 && errno == EINTR)
        ;
    if (read(server->signals, &info, sizeof info) == sizeof info) {
        proc_comm((pid_t)info.ssi_pid, sender);
        member_log_signal("serve", &info, sender);
    }
    if (eventfd_read(server->fatal,
                     &(eventfd_t){0})) /* the read comes behind the reason's writes */
        return;
    log_error("serve", "the member stops: %s", server->why_fatal);
    _exit(member_exit_status(server->err_fatal)); /* its threads may be stuck */
}

int serve_run(struct fs_options *opt, void (*ready)(void *data), void *data, struct buf *why)
{
    struct server server = {.opt = opt, .staging = STAGING_QUEUE_INIT};
    const int err = start(&server, why);

    if (!err) {
        log_info("serve", "serves dir=\"%s\"", opt->dir);
        ready(data);
        wait_for_end(&server);
    } else if (!why->len) {
        buf_printf(why, "%s", qfs_strerror(err));
    }
    stop(&server);
    if (err)
        return member_exit_status(err);
    log_info("serve", "stopped");
    return 0;
}
