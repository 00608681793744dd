/* The output goes to a file in memory. With a pipe, a daemon that the command starts would die of
 * SIGPIPE later. */
#include "fs/cmd/client/follow/hook.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "store/base/clock.h"

enum { LOOK_MS = 10, OUTPUT_MAX = 16 << 20, SHOWN_MAX = 16 << 10, QUOTED_MAX = 360 };

static _Noreturn void become(const char *command, const char *dir, const char *rev, int output)
{
    const int null = open("/dev/null", O_RDONLY | O_CLOEXEC);

    if (setpgid(0, 0) || prctl(PR_SET_PDEATHSIG, SIGKILL) || dup2(null, STDIN_FILENO) < 0 ||
        dup2(output, STDOUT_FILENO) < 0 || dup2(output, STDERR_FILENO) < 0 || chdir(dir) ||
        setenv("PWD", dir, 1) || setenv("QUORUMFS_REVISION", rev, 1) ||
        signal(SIGPIPE, SIG_DFL) == SIG_ERR || execl("/bin/sh", "sh", "-c", command, (char *)NULL))
        client_warn("cannot run it in \"%s\": %s", dir, strerror(errno));
    _exit(OPTS_EXIT_FAILED);
}

/* NULL: it has succeeded. Else what has happened. */
static const char *await_end(struct client *c, const struct hook *h, pid_t pid, int output)
{
    const int64_t until_ns = clock_boottime_ns() + h->timeout_ns;
    const char *killed = NULL;
    struct stat st;
    int status = 0;

    while (!killed && waitpid(pid, &status, WNOHANG) == 0) {
        if (poll(NULL, 0, LOOK_MS) < 0)
            killed = "was interrupted";
        else if (clock_boottime_ns() > until_ns)
            killed = client_format(c, "did not end within %g s", (double)h->timeout_ns / 1e9);
        else if (!fstat(output, &st) && st.st_size > OUTPUT_MAX)
            killed = "printed more than 16 MiB";
    }
    if (killed) {
        kill(-pid, SIGKILL);
        kill(pid, SIGKILL); /* it may not have its group yet */
        (void)waitpid(pid, NULL, 0);
        return killed;
    }
    if (WIFSIGNALED(status))
        return client_format(c, "died of signal %d", WTERMSIG(status));
    return status ? client_format(c, "failed with status %d", WEXITSTATUS(status)) : NULL;
}

/* Prints the last lines of the output, and joins them in `all`. */
static void pass_on(const struct hook *h, int output, struct buf *all)
{
    char text[SHOWN_MAX + 1], *rest = NULL;
    const off_t size = lseek(output, 0, SEEK_END);
    const ssize_t n = pread(output, text, SHOWN_MAX, size > SHOWN_MAX ? size - SHOWN_MAX : 0);

    text[n > 0 ? n : 0] = 0;
    for (char *line = strtok_r(text, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest)) {
        client_warn("%s: %s", h->name, line);
        buf_printf(all, "%s%s", all->len ? "; " : ": ", line);
    }
}

int hook_run(struct client *c, const struct hook *h, const char *dir, int64_t rev)
{
    const int output = h->command ? memfd_create(h->name, MFD_CLOEXEC | MFD_ALLOW_SEALING) : -1;
    const pid_t pid = output < 0 ? -1 : fork();
    struct buf said = {0};
    const char *failure;

    if (!h->command)
        return 0;
    if (pid == 0)
        become(h->command, dir, client_format(c, "%" PRId64, rev), output);
    failure = pid < 0 ? client_format(c, "cannot be started: %s", strerror(errno))
                      : await_end(c, h, pid, output);
    if (output >= 0) {
        (void)fcntl(output, F_ADD_SEALS, F_SEAL_GROW); /* what runs on must not fill the memory */
        pass_on(h, output, &said);
        close(output);
    }
    if (failure && said.len > QUOTED_MAX)
        client_explain(c, "the %s %s%.*s ... %s", h->name, failure, QUOTED_MAX / 2, buf_cstr(&said),
                       buf_cstr(&said) + said.len - QUOTED_MAX / 2);
    else if (failure)
        client_explain(c, "the %s %s%s", h->name, failure, buf_cstr(&said));
    buf_fini(&said);
    return failure ? OPTS_EXIT_FAILED : 0;
}

void hook_introduce(const struct hook *h)
{
    if (h->command && *h->command)
        client_warn("the %s is: %s", h->name, h->command);
    else
        client_warn("there is no %s", h->name);
}
