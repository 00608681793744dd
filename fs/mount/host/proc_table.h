/* What a process has open, and how it ended. To read that may wait for the process while it waits
 * for us: proc.h tells why. So only the threads of wait/look.c may call these functions. */
#ifndef QFS_FS_PROC_TABLE_H
#define QFS_FS_PROC_TABLE_H

#include <stdint.h>
#include <sys/types.h>

enum proc_table {
    PROC_NO_WRITER,
    PROC_WRITER,
    PROC_GONE,    /* there is no table: the process is exiting */
    PROC_UNKNOWN, /* it may not be read, or could not be read in time */
};

struct proc_file {
    const char *dev;    /* the device number of its file system, "MAJOR:MINOR" */
    uint64_t ino, ino2; /* it may have either number */
};

/* Whether a thread has more than `others` descriptors that can write to the file. One that is being closed
 * does not count. `brief`: of a large table only the first descriptors are looked at, and those around the
 * one that close(2) was called for. dup(2) gives the lowest number that is free, so a copy is usually there. */
enum proc_table proc_look_for_writer(const struct proc_file *file, pid_t tid, unsigned others, bool brief);
/* Whether a child of the process has one. */
bool proc_child_writes(const struct proc_file *file, pid_t tgid);
/* Whether the process of an exiting thread was ended by a signal. */
bool proc_was_killed(pid_t tid);

#endif
