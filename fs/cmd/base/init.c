#include "fs/cmd/base/init.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"

/* A terminal signals the whole group, but tells only the leader of its session of a hangup. */
static bool has_reached_command(const siginfo_t *info)
{
    return info->si_code == SI_KERNEL && info->si_signo != SIGHUP;
}

[[noreturn]] static void serve(pid_t command, const sigset_t *all)
{
    for (;;) {
        siginfo_t info;
        const int number = sigwaitinfo(all, &info);
        int status;

        if (number > 0 && number != SIGCHLD && !has_reached_command(&info))
            kill(command, number);
        for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
            if (pid == command)
                _exit(child_exit_status(status));
    }
}

int init_stand_by(struct client *c)
{
    sigset_t all, before;
    pid_t command;

    if (getpid() != 1)
        return 0;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    command = fork();
    if (command > 0)
        serve(command, &all);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return command < 0 ? client_fail(c, "cannot start a process: %s", strerror(errno)) : 0;
}
