#include "fs/common/served_socket.h"

#include <stdio.h>
#include <sys/socket.h>

struct sockaddr_un served_address(int dir_fd)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/" SERVED_SOCKET, dir_fd);
    return address;
}
