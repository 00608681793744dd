/* The process that the shell waits for runs the pager, and ends after it with the exit status of
 * the command. So the prompt never comes back while the pager has the terminal, however the command
 * ends. */
#include "fs/cmd/base/pager.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"

enum { EXIT_CANNOT_RUN = 126, EXIT_NOT_FOUND = 127, EXIT_SIGNAL = 128 }; /* as in a shell */

/* NULL: the user wants none. */
static const char *choose_pager(const struct client *c)
{
    const char *type = getenv("TERM"), *pager = getenv("QUORUMFS_PAGER");

    if (!c->columns || c->option[CLIENT_NO_PAGER] || tcgetpgrp(STDOUT_FILENO) != getpgrp())
        return NULL;
    pager = pager ? pager : getenv("PAGER");
    if (pager)
        return *pager ? pager : NULL;
    if (!type || !strcmp(type, "dumb"))
        return NULL;
    return "if command -v less >/dev/null; then exec less; else exec cat; fi";
}

/* As a shell reports it. */
static int wait_for(pid_t pid)
{
    int status = 0;

    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return OPTS_EXIT_FAILED;
    return child_exit_status(status);
}

static int run_shell(const char *script, int input)
{
    const pid_t pid = fork();

    if (pid != 0)
        return pid < 0 ? EXIT_CANNOT_RUN : wait_for(pid);
    signal(SIGINT, SIG_DFL);
    signal(SIGQUIT, SIG_DFL);
    /* less then ends by itself if all fits the screen, shows colour, and leaves the text there. */
    if (!setenv("LESS", "FRX", 0) && dup2(input, STDIN_FILENO) >= 0)
        execl("/bin/sh", "sh", "-c", script, (char *)NULL);
    _exit(EXIT_CANNOT_RUN);
}

[[noreturn]] static void page(const char *pager, int input, pid_t command)
{
    int status;

    signal(SIGINT, SIG_IGN);
    signal(SIGQUIT, SIG_IGN);
    status = run_shell(pager, input);
    if (status == EXIT_CANNOT_RUN || status == EXIT_NOT_FOUND) {
        client_warn("cannot run the pager \"%s\", so the output is printed directly", pager);
        (void)run_shell("exec cat", input);
    }
    close(input);
    status = wait_for(command);
    _exit(status == EXIT_SIGNAL + SIGPIPE ? 0 : status); /* the user has read enough */
}

int pager_begin(struct client *c)
{
    const char *pager = choose_pager(c);
    int ends[2];
    pid_t command;

    if (!pager)
        return 0;
    fflush(stdout);
    if (pipe2(ends, O_CLOEXEC) || (command = fork()) < 0)
        return client_fail(c, "cannot start the pager: %s", strerror(errno));
    if (command > 0) {
        close(ends[1]);
        page(pager, ends[0], command);
    }
    signal(SIGPIPE, SIG_DFL);
    setvbuf(stdout, NULL, _IOLBF, 0); /* so that warnings stand in their place */
    dup2(ends[1], STDOUT_FILENO);
    if (isatty(STDERR_FILENO))
        dup2(ends[1], STDERR_FILENO);
    close(ends[0]);
    close(ends[1]);
    return 0;
}
