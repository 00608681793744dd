/* The processes of this machine and their open files, from /proc. Only for commands: these calls
 * can wait for a process that waits for the daemon. */
#ifndef QFS_FS_CMD_BASE_PROCESSES_H
#define QFS_FS_CMD_BASE_PROCESSES_H

#include <dirent.h>
#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

struct process {
    pid_t pid, parent;
    unsigned long long started; /* tells it from a later process with the same pid */
    char name[16];
};

/* Start with {0}, and call processes_next until it returns false. */
struct process_scan {
    DIR *dir;
    struct process process;
};
bool processes_next(struct process_scan *scan);
/* The same for the processes with that name. It never waits for others. */
bool processes_next_named(struct process_scan *scan, const char *name);

bool process_read(pid_t pid, struct process *out); /* false: it has ended */
bool process_is_running(const struct process *p);
bool process_shares_mounts(pid_t pid); /* it is in our mount namespace */

/* Start with only `pid` set, and call process_next_file until it returns false. */
struct file_scan {
    pid_t pid;
    DIR *dir;
    int fd;
    char link[64];         /* the path of the descriptor in /proc */
    char target[PATH_MAX]; /* without " (deleted)" */
};
bool process_next_file(struct file_scan *scan);

/* These return a descriptor, or -1 with errno. */
int process_open_memfd(pid_t pid, const char *name, int flags);
int process_dup(pid_t pid, int fd); /* needs Linux 5.6 */

#endif
