/* calls JOB COUNT FILE: repeats one job, and prints the ns of processor time and of real time that
 * this took. JOB is stat, read or put. Nothing is measured in between, since a stat is too short.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static long long now_ns(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return t.tv_sec * 1000000000LL + t.tv_nsec;
}

static bool run(const char *job, const char *file)
{
    static char value[256];
    struct stat st;
    ssize_t n;
    int fd;

    if (*job == 's')
        return !stat(file, &st) || errno == ENOENT;
    fd = open(file, *job == 'r' ? O_RDONLY : O_WRONLY | O_CREAT | O_TRUNC, 0644);
    if (fd < 0)
        return false;
    n = *job == 'r' ? read(fd, value, sizeof value) : write(fd, value, sizeof value);
    return !close(fd) && n > 0;
}

int main(int argc, char **argv)
{
    const long long cpu = now_ns(CLOCK_PROCESS_CPUTIME_ID), real = now_ns(CLOCK_MONOTONIC);

    if (argc != 4 ||
        (strcmp(argv[1], "stat") && strcmp(argv[1], "read") && strcmp(argv[1], "put"))) {
        fprintf(stderr, "usage: calls stat|read|put COUNT FILE\n");
        return 2;
    }
    for (long n = atol(argv[2]); n > 0; n--) {
        if (!run(argv[1], argv[3])) {
            perror(argv[3]);
            return 1;
        }
    }
    printf("%lld %lld\n", now_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu, now_ns(CLOCK_MONOTONIC) - real);
    return 0;
}
