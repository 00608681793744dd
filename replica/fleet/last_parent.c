#include "replica/fleet/last_parent.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replica/dir/dir.h"
#include "store/base/log.h"

void last_parent_read(const char *dir, struct relay_peer *out)
{
    struct buf text = {0};
    unsigned long id = 0;
    char *rest = NULL;

    *out = (struct relay_peer){.id = 0};
    if (!dir_read_file(dir, DIR_PARENT, sizeof out->address + 16, &text))
        id = strtoul(buf_cstr(&text), &rest, 10);
    if (id > 0 && id <= STORE_MEMBER_ID_MAX && *rest == ' ') {
        snprintf(out->address, sizeof out->address, "%.*s", (int)strcspn(rest + 1, "\n"), rest + 1);
        out->id = store_address_ok(out->address) ? (uint32_t)id : 0;
    }
    buf_fini(&text);
}

void last_parent_write(const char *dir, const struct relay_peer *parent)
{
    char *path = dir_join(dir, DIR_PARENT);
    const int fd = path ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;

    if (fd < 0 || dprintf(fd, "%" PRIu32 " %s\n", parent->id, parent->address) < 0)
        log_warn("relay", "cannot note the parent for the next start: %s", strerror(errno));
    if (fd >= 0)
        close(fd);
    free(path);
}
