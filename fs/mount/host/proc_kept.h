/* Files of /proc/TID that are read for almost every request. They are kept open for threads that
 * call again and again: to open one costs several times what reading it does. */
#ifndef QFS_FS_PROC_KEPT_H
#define QFS_FS_PROC_KEPT_H

#include <sys/types.h>

enum proc_kept_file { PROC_SYSCALL, PROC_STAT, PROC_COMM, PROC_LOGINUID, PROC_KEPT_FILES };

/* Reads a file of a thread, as a string. Returns its length, or -1 with errno. Any thread. */
ssize_t proc_kept_read(pid_t tid, enum proc_kept_file which, char *out, size_t size);

#endif
