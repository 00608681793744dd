/* Each thread takes one request at a time, and may wait for the cluster. It calls the functions of
 * the table with a `struct fs` of its own, which has a member and a reader, but no mount. */
#include "fs/mount/control/socket.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/common/served_socket.h"
#include "fs/mount/control/tree.h"
#include "store/base/clock.h"

enum { THREADS = 8, REQUEST_MAX = 64 << 10, STALL_MS = 60000, PIECE_BYTES = 64 << 10 };

struct control_socket {
    struct fs_options *opt;
    struct replica *replica;
    int64_t started_ns;
    int dir, listener;
    int closing; /* eventfd */
    pthread_t threads[THREADS];
    size_t n_threads;
};

struct request {
    struct control_socket *socket;
    int fd;
    struct fs fs;
    const char *path;
    struct buf content, why;
};

/* ---- The connection ---- */

/* False: the member stops, or the client stalls. */
static bool await(const struct control_socket *s, int fd, short event, int timeout_ms)
{
    struct pollfd fds[] = {{fd, event, 0}, {s->closing, POLLIN, 0}};

    return poll(fds, 2, timeout_ms) > 0 && !fds[1].revents;
}

static bool receive_all(const struct request *r, struct buf *out)
{
    for (;;) {
        char piece[4096];
        const ssize_t n = recv(r->fd, piece, sizeof piece, 0);

        if (n == 0)
            return true;
        if (n > 0 ? out->len > REQUEST_MAX || buf_append(out, piece, (size_t)n)
                  : errno != EAGAIN || !await(r->socket, r->fd, POLLIN, STALL_MS))
            return false;
    }
}

static bool send_all(const struct request *r, const uint8_t *data, size_t len)
{
    for (size_t done = 0; done < len;) {
        const ssize_t n = send(r->fd, data + done, len - done, MSG_NOSIGNAL);

        if (n > 0)
            done += (size_t)n;
        else if (errno != EAGAIN || !await(r->socket, r->fd, POLLOUT, STALL_MS))
            return false;
    }
    return true;
}

static bool send_head(struct request *r, int err)
{
    struct buf head = {0};
    const bool sent = !buf_printf(&head, "%d", fs_errno(err)) &&
                      !control__append_line(&head, " ", buf_cstr(&r->why)) &&
                      send_all(r, head.data, head.len);

    buf_fini(&head);
    return sent;
}

/* ---- Waiting for the member ---- */

struct answer {
    sem_t given;
    int err;
};

static void answered(struct replica_request *request, int err, int64_t rev, uint64_t ino)
{
    struct answer *answer = request->data;

    (void)rev, (void)ino;
    answer->err = err;
    sem_post(&answer->given);
}

static struct replica_request expect(struct answer *answer)
{
    sem_init(&answer->given, 0, 0);
    return (struct replica_request){.data = answer, .cb = answered};
}

static int wait_for(struct answer *answer)
{
    while (sem_wait(&answer->given))
        continue;
    sem_destroy(&answer->given);
    return answer->err;
}

static int await_newest(struct replica *replica)
{
    struct answer answer;
    struct replica_request request;

    if (!replica_barrier_needed(replica))
        return 0;
    request = expect(&answer);
    replica_barrier(replica, &request);
    return wait_for(&answer);
}

/* Who reaches the socket owns the data directory, so the command is made as root. */
static int carry_out(struct replica *replica, const struct control_command *taken)
{
    const struct store_command cmd = {.comm = "quorumfs",
                                      .ops = &taken->op,
                                      .n_ops = 1,
                                      .conditions = &taken->condition,
                                      .n_conditions = taken->condition.kind != 0};
    const int err = taken->op.kind ? replica_accepts(replica, &taken->op) : 0;
    struct replica_request request;
    struct answer answer;

    if (err || (!taken->change && !taken->op.kind))
        return err;
    request = expect(&answer);
    if (taken->change)
        replica_change(replica, &request, taken->change, taken->member, taken->to);
    else
        replica_submit(replica, &request, &cmd);
    return wait_for(&answer);
}

/* ---- Files ---- */

/* What stands behind "members/". NULL: the path is another one. */
static const char *below_members(const char *path)
{
    static const char name[] = "members";
    const size_t len = strlen(name);

    if (strncmp(path, name, len) != 0 || (path[len] && path[len] != '/'))
        return NULL;
    return path + len + (path[len] == '/');
}

static int find_row(struct request *r, struct control_ref *out)
{
    char name[STORE_NAME_MAX + 1];
    const char *child = strchr(r->path, '/');
    const size_t len = strcspn(r->path, "/");
    fuse_ino_t node;

    snprintf(name, sizeof name, "%.*s", (int)(len < sizeof name ? len : sizeof name - 1), r->path);
    node = control__find(FS_CONTROL_ROOT, name);
    if (!node)
        return QE_NOENT;
    if (!control__ref(node, out) || !out->row->without_mount) {
        buf_printf(&r->why, "this file needs a mount");
        return QE_NOTSUP;
    }
    return !child || control__ref(control__find(node, child + 1), out) ? 0 : QE_NOENT;
}

static int call_roll(struct request *r, bool of_parts)
{
    struct answer answer;
    struct replica_roll roll = {.wants_reports = of_parts};
    int err = control__members_only(&r->fs, &r->why);

    if (err)
        return err;
    roll.req = expect(&answer);
    replica_roll_call(r->fs.replica, &roll);
    err = wait_for(&answer);
    if (!err)
        err = of_parts ? control__print_parts(&r->fs, &roll, &r->content)
                       : control__print_roll(&roll, &r->content);
    buf_fini(&roll.reports);
    buf_fini(&roll.uses);
    free(roll.list);
    return err;
}

static int list_children(const struct control_row *row, struct buf *out)
{
    const char *name;
    mode_t mode;
    int err = 0;

    for (size_t i = 0; !err && (name = row->child(i, &mode)); i++)
        err = buf_printf(out, "%s\n", name);
    return err;
}

static int read_file(struct request *r)
{
    struct control_ref ref;
    int err;

    if (below_members(r->path))
        return control__read_members_path(&r->fs, below_members(r->path), &r->content);
    err = find_row(r, &ref);
    if (!err && ref.row->newest)
        err = await_newest(r->fs.replica);
    if (err)
        return err;
    if (ref.row->open == control__open_readers || ref.row->open == control__open_parts)
        return call_roll(r, ref.row->open == control__open_parts);
    if (ref.row->open == control__open_holders)
        return control__read_all_holders(&r->fs, &r->content);
    if (S_ISDIR(ref.mode))
        return list_children(ref.row, &r->content);
    return ref.row->read(&r->fs, ref.child, &r->content);
}

static int write_file(struct request *r, const char *text, size_t len)
{
    const char *member = below_members(r->path);
    struct control_ref ref;
    struct control_lines to = {.data = &ref, .line = control__row_line};
    struct control_command taken = {0};
    int err = member ? 0 : find_row(r, &ref);

    if (member)
        to = (struct control_lines){.data = &member, .line = control__members_path_line};
    else if (!err && (!ref.row->command || S_ISDIR(ref.mode)))
        err = QE_ACCES;
    if (!err)
        err = r->fs.opt->read_only ? QE_ROFS
                                   : control__take_lines(&r->fs, &to, text, len, &taken, &r->why);
    if (!err)
        err = carry_out(r->fs.replica, &taken);
    buf_fini(&taken.hold);
    return err;
}

static bool client_waits(void *data)
{
    const struct request *r = data;
    struct pollfd fds[] = {{r->fd, 0, 0}, {r->socket->closing, POLLIN, 0}};

    return poll(fds, 2, 0) == 0;
}

/* The copy is whole before its first byte is sent, so a slow client holds no writer back. */
static void send_snapshot(struct request *r)
{
    struct store_export copy = {0};
    int file = -1;
    int err = buf_resize(&r->content, PIECE_BYTES);
    bool goes_on;

    if (!err)
        err = replica_passing_file(r->fs.replica, &file);
    if (!err)
        err = replica_export(r->fs.replica, file, client_waits, r, &copy);
    goes_on = send_head(r, err);
    for (int64_t done = 0, n; goes_on && done < copy.bytes; done += n) {
        n = pread(file, r->content.data, PIECE_BYTES, done);
        goes_on = n > 0 && send_all(r, r->content.data, (size_t)n);
    }
    if (file >= 0)
        close(file);
    replica_passing(r->fs.replica, -copy.bytes);
}

static void answer_request(struct request *r, char *request, size_t len)
{
    char *text = request, *line = strsep(&text, "\n");
    const char *verb = strsep(&line, " ");
    int err = line && text ? replica_reader(r->fs.replica, &r->fs.reader) : QE_INVAL;

    r->path = line;
    if (!err && !strcmp(verb, "read") && !strcmp(r->path, "snapshot.db")) {
        send_snapshot(r);
        return;
    }
    if (!err && !strcmp(verb, "read"))
        err = read_file(r);
    else if (!err)
        err =
            strcmp(verb, "write") ? QE_INVAL : write_file(r, text, len - (size_t)(text - request));
    if (send_head(r, err) && !err)
        send_all(r, r->content.data, r->content.len);
}

/* ---- Life ---- */

static void serve(struct control_socket *s, int fd)
{
    struct request r = {.socket = s,
                        .fd = fd,
                        .fs = {.opt = s->opt, .replica = s->replica, .started_ns = s->started_ns}};
    struct replica_status status;
    struct buf request = {0};

    replica_status(s->replica, &status);
    r.fs.member = status.member;
    if (receive_all(&r, &request) && !buf_append(&request, "", 1))
        answer_request(&r, (char *)request.data, request.len - 1);
    if (r.fs.reader)
        store_reader_close(r.fs.reader);
    buf_fini(&request);
    buf_fini(&r.content);
    buf_fini(&r.why);
}

static void *thread_main(void *data)
{
    struct control_socket *s = data;
    struct pollfd fds[] = {{s->listener, POLLIN, 0}, {s->closing, POLLIN, 0}};

    while (poll(fds, 2, -1) < 0 || !fds[1].revents) {
        const int fd = accept4(s->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

        if (fd >= 0) {
            serve(s, fd);
            close(fd);
        } else if (errno != EAGAIN) { /* descriptors are short: the listener stays ready */
            poll(&fds[1], 1, 100);
        }
    }
    return NULL;
}

/* The member has locked the directory, so a socket that is there is a dead one. The umask keeps
 * other users out. */
static bool listen_in_dir(struct control_socket *s)
{
    const struct sockaddr_un address = served_address(s->dir);

    return s->dir >= 0 && s->listener >= 0 && s->closing >= 0 &&
           (!unlinkat(s->dir, SERVED_SOCKET, 0) || errno == ENOENT) &&
           !bind(s->listener, (const struct sockaddr *)&address, sizeof address) &&
           !listen(s->listener, SOMAXCONN);
}

int control_socket_open(struct fs_options *opt, struct replica *replica,
                        struct control_socket **out, struct buf *why)
{
    struct control_socket *s = *out = malloc(sizeof *s);

    if (!s)
        return QE_NOMEM;
    *s = (struct control_socket){.opt = opt,
                                 .replica = replica,
                                 .started_ns = clock_boottime_ns(),
                                 .dir = open(opt->dir, O_PATH | O_DIRECTORY | O_CLOEXEC),
                                 .listener =
                                     socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
                                 .closing = eventfd(0, EFD_CLOEXEC)};
    if (!listen_in_dir(s)) {
        buf_printf(why, "cannot listen at \"%s/" SERVED_SOCKET "\": %s", opt->dir, strerror(errno));
        return QE_IO;
    }
    for (; s->n_threads < THREADS; s->n_threads++) {
        if (pthread_create(&s->threads[s->n_threads], NULL, thread_main, s))
            return QE_NOMEM;
        pthread_setname_np(s->threads[s->n_threads], "qfs-control");
    }
    return 0;
}

void control_socket_close(struct control_socket *s)
{
    if (!s)
        return;
    if (s->dir >= 0) {
        unlinkat(s->dir, SERVED_SOCKET, 0);
        close(s->dir);
    }
    if (s->n_threads)
        eventfd_write(s->closing, 1);
    for (size_t i = 0; i < s->n_threads; i++)
        pthread_join(s->threads[i], NULL);
    if (s->listener >= 0)
        close(s->listener);
    if (s->closing >= 0)
        close(s->closing);
    free(s);
}
