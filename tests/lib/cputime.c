/* cputime COMMAND...: runs a test, prints the processor time of all its processes, and ends as the
 * test has ended.
 *
 * The kernel adds a process's time only to the parent that waits for it. So this one adopts the
 * daemons whose parents have gone. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FAILED = 127 };

static double seconds(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

int main(int argc, char **argv)
{
    const pid_t test = argc < 2 || prctl(PR_SET_CHILD_SUBREAPER, 1) ? -1 : fork();
    struct rusage used;
    pid_t ended = 0;
    int status = 0;

    if (test == 0)
        execvp(argv[1], argv + 1);
    while (test > 0 && ended != test && (ended >= 0 || errno == EINTR))
        ended = wait(&status);
    if (test <= 0 || ended != test || getrusage(RUSAGE_CHILDREN, &used)) {
        perror(argv[argc > 1]);
        return FAILED;
    }
    printf("# processor time: %.2f s\n", seconds(used.ru_utime) + seconds(used.ru_stime));
    fflush(stdout);
    if (WIFEXITED(status))
        return WEXITSTATUS(status);
    prctl(PR_SET_DUMPABLE, 0); /* the test's core is the one to keep */
    raise(WTERMSIG(status));
    return FAILED;
}
