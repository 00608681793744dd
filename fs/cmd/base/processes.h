/* The processes of this machine and their open files, from /proc. Only for commands: these calls
 * can wait for a process that waits for the daemon. */
#ifndef QFS_FS_CMD_BASE_PROCESSES_H
#define QFS_FS_CMD_BASE_PROCESSES_H

#include <dirent.h>
#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

enum { PROCESS_NAME_SIZE = 16 };

struct process {
    pid_t pid, parent;
    unsigned long long started; /* tells it from a later process with the same pid */
    char name[PROCESS_NAME_SIZE];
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
bool process_ignores(pid_t pid, int signal); /* false also if that cannot be seen */
bool process_shares_mounts(pid_t pid);       /* it is in our mount namespace */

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

/* ---- The one way in which we end a user's command. These calls wait for no process. ---- */

enum { ENDING_TEXT_SIZE = 128 };

struct pid_list {
    pid_t *pids; /* owned */
    size_t n, cap;
};

void pid_list_add(struct pid_list *list, pid_t pid);
bool pid_list_has(const struct pid_list *list, pid_t pid);
/* Adds the descendants of this process, without the `spared` ones and theirs. */
void pid_list_add_descendants(struct pid_list *list, const struct pid_list *spared);
/* Adds the orphans that this process has adopted, and that have left `session`. */
void pid_list_add_daemons(struct pid_list *list, pid_t command, pid_t session);

/* Adds the processes of the command that have not ended yet. */
typedef void (*ending_find_cb)(void *data, struct pid_list *list);

/* Sends SIGTERM to the processes that `find` lists, and SIGKILL to those that it lists after
 * `grace_ns`. So what a trap starts gets no SIGTERM. Returns true if none is left. Otherwise it has
 * named each on stderr, and `survivors` is a sentence that names the first one. */
bool ending_run(ending_find_cb find, void *data, int64_t grace_ns,
                char survivors[ENDING_TEXT_SIZE]);

#endif
