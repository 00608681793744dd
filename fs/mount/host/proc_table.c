/* Descriptor tables of other processes. proc_look_for_writer goes through /proc/TID/fd, whose links
 * tell what kind of file each is, and by their mode how it was opened. Where a file with a path was
 * opened for writing, /proc/TID/fdinfo has its mount and inode. */
#include "fs/mount/host/proc_table.h"

#include <assert.h>
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/mount/host/proc.h"
#include "fs/mount/host/proc_text.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"

/* Bits of the kernel's task flags (include/linux/sched.h), field 9 of /proc/PID/stat. */
enum { FLAG_EXITING = 0x4, FLAG_SIGNALED = 0x400, SIGNAL_MASK = 0x7f };

/* A brief look is at so many descriptors at the begin of the table, and on each side of the closed one. */
enum { BRIEF_FIRST = 64, BRIEF_AROUND = 16 };

/* Mount ids that were looked up. Each bind mount, and each mount namespace, has an id of its own
 * for our mount. The kernel reuses ids, so an entry is believed for KNOWN_NS only. */
enum { KNOWN_MOUNTS = 64 };
#define KNOWN_NS INT64_C(1000000000)
struct known_mount {
    int id;
    char dev[32]; /* "MAJOR:MINOR"; "": the process has no such mount */
    int64_t looked_ns;
};

static struct known_mount known[KNOWN_MOUNTS]; /* by id */
static pthread_mutex_t known_lock = PTHREAD_MUTEX_INITIALIZER;

/* Looks a mount id up in the mount namespace of the process. */
static void lookup_mount(pid_t tid, int id, char dev[32])
{
    char path[64], *line = NULL;
    size_t size = 0;
    FILE *f;
    int k;

    snprintf(path, sizeof path, "/proc/%d/mountinfo", (int)tid);
    f = fopen(path, "re");
    *dev = 0;
    while (f && !*dev && getline(&line, &size, f) > 0)
        if (sscanf(line, "%d %*d %31s", &k, dev) != 2 || k != id)
            *dev = 0;
    free(line);
    if (f)
        fclose(f);
}

static bool is_mount_of(const char *dev, pid_t tid, int id)
{
    struct known_mount *k = &known[(unsigned)id % KNOWN_MOUNTS], found;
    int64_t now = clock_boottime_ns();

    pthread_mutex_lock(&known_lock);
    found = *k;
    pthread_mutex_unlock(&known_lock);
    if (found.id == id && found.looked_ns && now - found.looked_ns < KNOWN_NS)
        return !strcmp(found.dev, dev);
    found = (struct known_mount){.id = id, .looked_ns = now};
    lookup_mount(tid, id, found.dev);
    pthread_mutex_lock(&known_lock);
    *k = found;
    pthread_mutex_unlock(&known_lock);
    return !strcmp(found.dev, dev);
}

/* What follows from a descriptor that cannot be read. It may have been closed a moment ago. */
static enum proc_table after_failure(void)
{
    return errno == ENOENT || errno == ESRCH ? PROC_NO_WRITER : PROC_UNKNOWN;
}

/* Before Linux 5.14 fdinfo has no inode number. The kernel has kept it, and tells it without a
 * request to us. Only for a file of our mount or of /dev: another file system might ask its server. */
static enum proc_table look_by_statx(const struct proc_file *f, int fd_dir, const char *fd)
{
    struct statx stx;

    if (statx(fd_dir, fd, AT_STATX_DONT_SYNC, STATX_INO, &stx))
        return after_failure();
    return stx.stx_ino == f->ino || stx.stx_ino == f->ino2 ? PROC_WRITER : PROC_NO_WRITER;
}

/* Whether one descriptor is such a writer. */
static enum proc_table look_at(const struct proc_file *f, int fd_dir, pid_t tid, const char *fd)
{
    char file[32], text[1024];
    uint64_t flags, mnt, number;
    struct stat st;
    const ssize_t len = readlinkat(fd_dir, fd, text, strlen("/dev/"));

    if (len > 0 && text[0] != '/') /* a socket, a pipe */
        return PROC_NO_WRITER;
    if (len == strlen("/dev/") && !memcmp(text, "/dev/", (size_t)len) && look_by_statx(f, fd_dir, fd) == PROC_NO_WRITER)
        return PROC_NO_WRITER; /* a terminal, /dev/null */
    if (fstatat(fd_dir, fd, &st, AT_SYMLINK_NOFOLLOW) || !(st.st_mode & S_IWUSR)) /* the mode of the link tells how the file was opened */
        return PROC_NO_WRITER;
    snprintf(file, sizeof file, "fdinfo/%.10s", fd);
    if (proc_read_text(tid, file, text, sizeof text) <= 0)
        return after_failure();
    if (!proc_find_field(text, "flags:", 8, &flags) || !proc_find_field(text, "\nmnt_id:", 10, &mnt))
        return PROC_UNKNOWN;
    if ((flags & O_ACCMODE) == O_RDONLY || (flags & O_PATH))
        return PROC_NO_WRITER;
    if (FAILPOINT("fs.fdinfo.old") || !proc_find_field(text, "\nino:", 10, &number))
        return is_mount_of(f->dev, tid, (int)mnt) ? look_by_statx(f, fd_dir, fd) : PROC_NO_WRITER;
    return (number == f->ino || number == f->ino2) && is_mount_of(f->dev, tid, (int)mnt) ? PROC_WRITER : PROC_NO_WRITER;
}

/* Looks at the next descriptors of the directory, `most` of them or a few more. False: there are no
 * more, or one is a writer. The buffer is small: the kernel pays for each entry that it lists. */
static bool look_on(const struct proc_file *f, int fd_dir, pid_t tid, long most, unsigned *others, enum proc_table *seen)
{
    struct dirent64 entries[3];
    ssize_t len;

    while (most > 0 && (len = getdents64(fd_dir, entries, sizeof entries)) > 0) {
        const char *at = (const char *)entries, *end = at + len;

        for (const struct dirent64 *e; at < end; at += e->d_reclen, most--) {
            enum proc_table one;

            e = (const struct dirent64 *)(const void *)at;
            if (!isdigit((unsigned char)e->d_name[0]))
                continue;
            one = look_at(f, fd_dir, tid, e->d_name);
            if (one == PROC_WRITER && *others) {
                --*others;
                one = PROC_NO_WRITER;
            }
            if (*seen != PROC_UNKNOWN || one == PROC_WRITER)
                *seen = one;
            if (one == PROC_WRITER)
                return false;
        }
    }
    return most <= 0;
}

/* The descriptor for which the thread has called close(2). -1: it is in another call, or does not sleep yet. */
static long closed_by(pid_t tid)
{
    char text[256];
    unsigned long fd;
    long call;

    return !FAILPOINT("fs.call.forbidden") && proc_read_text(tid, "syscall", text, sizeof text) > 0 && sscanf(text, "%ld %lx", &call, &fd) == 2 && call == SYS_close ? (int)fd : -1;
}

enum proc_table proc_look_for_writer(const struct proc_file *f, pid_t tid, unsigned others, bool brief)
{
    enum proc_table seen = PROC_GONE;
    char path[64];
    int fd_dir;

    assert(tid > 0 && *f->dev);
    snprintf(path, sizeof path, "/proc/%d/fd", (int)tid);
    fd_dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd_dir < 0) /* the directory of an exiting process is root's; hidepid hides that of a living one */
        return proc_is_exiting(tid) ? PROC_GONE : PROC_UNKNOWN;
    if (look_on(f, fd_dir, tid, BRIEF_FIRST, &others, &seen)) {
        const long closed = brief ? closed_by(tid) : -1;

        if (closed > BRIEF_FIRST + BRIEF_AROUND) /* the position in this directory is the descriptor, behind . and .. */
            lseek(fd_dir, 2 + closed - BRIEF_AROUND, SEEK_SET);
        look_on(f, fd_dir, tid, closed < 0 ? LONG_MAX : 2 * BRIEF_AROUND, &others, &seen);
    }
    close(fd_dir);
    return seen;
}

/* The same for the children of one thread, if the kernel tells of them. */
static bool task_child_writes(const struct proc_file *f, pid_t tgid, const char *tid)
{
    char file[64], text[4096], *at = text, *end;
    bool found = false;

    snprintf(file, sizeof file, "task/%.10s/children", tid);
    if (proc_read_text(tgid, file, text, sizeof text) <= 0)
        return false;
    for (long pid = strtol(at, &end, 10); end != at && !found; pid = strtol(at, &end, 10)) {
        found = proc_look_for_writer(f, (pid_t)pid, 0, false) == PROC_WRITER;
        at = end;
    }
    return found;
}

bool proc_child_writes(const struct proc_file *f, pid_t tgid)
{
    bool found = false;
    char path[64];
    struct dirent *e;
    DIR *d;

    snprintf(path, sizeof path, "/proc/%d/task", (int)tgid);
    d = opendir(path);
    while (d && !found && (e = readdir(d)))
        found = isdigit((unsigned char)e->d_name[0]) && task_child_writes(f, tgid, e->d_name);
    if (d)
        closedir(d);
    return found;
}

/* When a process exits, the last field of /proc/TID/stat is its exit code, whose low bits are the
 * signal. Without the right to look into the process that field is 0. Then FLAG_SIGNALED must do,
 * but only for a process of one thread: when a process of several threads calls exit(), all but one
 * of them have that flag. */
bool proc_was_killed(pid_t tid)
{
    char text[512], *p;
    const char *last;
    unsigned long flags;
    long n_threads, exit_code;

    if (tid <= 0 || proc_read_text(tid, "stat", text, sizeof text) <= 0)
        return false;
    p = strrchr(text, ')'); /* the command name may hold anything */
    if (!p || sscanf(p + 1, " %*c %*d %*d %*d %*d %*d %lu %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %ld", &flags, &n_threads) != 2)
        return false;
    last = strrchr(p, ' ');
    exit_code = last ? atol(last) : 0;
    if (!(flags & FLAG_EXITING) && !(flags & FLAG_SIGNALED))
        return false;
    if (exit_code != 0 || proc_try_trace(tid) != EACCES)
        return (exit_code & SIGNAL_MASK) != 0;
    return (flags & FLAG_SIGNALED) && n_threads == 1;
}
