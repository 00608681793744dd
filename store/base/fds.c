#include "store/base/fds.h"

#include <ctype.h>
#include <dirent.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

void fds_close(unsigned first, unsigned last)
{
    struct dirent *e;
    DIR *d;

#ifdef SYS_close_range
    if (syscall(SYS_close_range, first, last, 0) == 0)
        return;
#endif
    d = opendir(FDS_PATH);
    while (d && (e = readdir(d))) {
        unsigned long fd = strtoul(e->d_name, NULL, 10);

        if (isdigit((unsigned char)*e->d_name) && fd >= first && fd <= last && (int)fd != dirfd(d))
            close((int)fd);
    }
    if (d)
        closedir(d);
}
