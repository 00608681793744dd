#include "replica/dir/aio.h"

#include <string.h>

/* libraft keeps no errno, only libuv's text for it. */
const char *aio_advice(const char *message)
{
    if (strstr(message, "AIO events user limit exceeded") ||
        strstr(message, "io_setup: resource temporarily unavailable"))
        return "; the programs of this machine have used up the kernel's asynchronous I/O (AIO): "
               "raise the sysctl fs.aio-max-nr";
    if (strstr(message, "io_setup: function not implemented") ||
        strstr(message, "io_setup: operation not permitted"))
        return "; a member needs the kernel's asynchronous I/O (AIO): use a kernel with "
               "CONFIG_AIO, allow io_setup in seccomp filters, and do not use qemu-user";
    return "";
}
