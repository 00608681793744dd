/* orphan COMMAND...: runs the command in a new session, and as nobody's descendant but init's. So
 * it is a stranger even to a new file of its caller. The exit status is 0 if the command succeeds.
 */
#include <err.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

static pid_t fork_or_fail(void)
{
    const pid_t pid = fork();

    if (pid < 0)
        err(2, "fork");
    return pid;
}

static bool succeeds(char *command[])
{
    int status;

    if (fork_or_fail() == 0) {
        execvp(command[0], command);
        err(2, "%s", command[0]);
    }
    return wait(&status) > 0 && status == 0;
}

int main(int argc, char *argv[])
{
    int go[2], result[2];
    bool is_ok = false;

    if (argc < 2 || pipe(go) || pipe(result))
        errx(2, "usage: orphan COMMAND...");
    if (fork_or_fail() == 0) {
        if (fork_or_fail() == 0 && setsid() > 0 && read(go[0], &is_ok, 1) == 1) {
            is_ok = succeeds(argv + 1);
            return write(result[1], &is_ok, 1) != 1;
        }
        return 0;
    }
    close(result[1]);
    if (wait(NULL) < 0 || write(go[1], &is_ok, 1) != 1 || read(result[0], &is_ok, 1) != 1)
        errx(2, "the orphan was lost");
    return !is_ok;
}
