/* Closing all descriptors of a range, also where close_range(2) is missing or forbidden: before
 * Linux 5.9, and under older seccomp profiles. */
#ifndef QFS_BASE_FDS_H
#define QFS_BASE_FDS_H

/* Both included. For a process with one thread. */
void fds_close(unsigned first, unsigned last);

#endif
