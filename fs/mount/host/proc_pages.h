/* What a thread wants with the kernel's pages of a file. It need not be waiting for us, so each of
 * these calls can block. No request may wait for one without a deadline: tree/splice.c. `dev` names
 * the mount, as in struct fs. */
#ifndef QFS_FS_PROC_PAGES_H
#define QFS_FS_PROC_PAGES_H

#include <stdint.h>
#include <sys/types.h>

enum proc_mapping { PROC_MAPS_NOTHING, PROC_MAPS_TO_READ, PROC_MAPS_TO_WRITE, PROC_MAPS_UNKNOWN };

/* How its process maps files of the mount. Only a shared mapping counts as one to write. */
enum proc_mapping proc_mapping(pid_t tid, const char *dev);
bool proc_is_socket(pid_t tid, int fd);
/* Whether it has a socket among its first descriptors, the three standard ones aside. */
bool proc_may_serve(pid_t tid);
/* Sets O_DIRECT on one of its descriptors, which has to be of the mount. `size` gets the kernel's.
 */
bool proc_make_direct(pid_t tid, int fd, const char *dev, int64_t *size);

#endif
