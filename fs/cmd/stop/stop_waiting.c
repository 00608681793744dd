#include "fs/cmd/stop/stop_waiting.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/base/client.h"
#include "fs/cmd/base/processes.h"
#include "fs/mount/host/notebook.h"
#include "fs/mount/linger/keeper.h"
#include "fs/mount/linger/writers.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum {
    POLL_MS = 50,
    RESTART_MS = 3000, /* within this time, a service manager has started the next daemon */
};

/* The number of descriptors of /dev/fuse that a keeper has while its daemon is in that state. */
enum { DAEMON_STARTS = 0, DAEMON_IS_GONE = 1 };

struct keepers {
    struct process waiting; /* that of our mount; pid 0: none */
    bool has_writers;
    bool is_daemon_starting; /* perhaps for another mount */
};

static int count_devices(pid_t pid)
{
    int n = 0;

    for (struct file_scan file = {.pid = pid}; process_next_file(&file);)
        n += !strcmp(file.target, "/dev/fuse");
    return n;
}

static void note_if_ours(struct keepers *found, const struct process *keeper, const char *device)
{
    const int fd = process_open_memfd(keeper->pid, NOTEBOOK_NAME, O_RDWR);
    struct notebook *book;

    if (fd < 0)
        return;
    book = notebook_map(fd);
    close(fd);
    if (book && !strncmp(book->mount.dev, device, sizeof book->mount.dev)) {
        found->waiting = *keeper;
        found->has_writers = writers_are_saved(book);
    }
    notebook_unmap(book);
}

static struct keepers find_keepers(const char *device)
{
    struct keepers found = {0};

    for (struct process_scan scan = {0}; processes_next_named(&scan, KEEPER_NAME);) {
        int state;

        if (!process_shares_mounts(scan.process.pid))
            continue;
        state = count_devices(scan.process.pid);
        if (state == DAEMON_STARTS)
            found.is_daemon_starting = true;
        else if (state == DAEMON_IS_GONE)
            note_if_ours(&found, &scan.process, device);
    }
    return found;
}

bool stop_waiting_mount(const char *device)
{
    const int64_t until_ns = clock_boottime_ns() + RESTART_MS * MS;
    struct keepers found = find_keepers(device);

    while (found.waiting.pid && (found.is_daemon_starting || clock_boottime_ns() < until_ns)) {
        (void)poll(NULL, 0, POLL_MS);
        found = find_keepers(device);
    }
    if (!found.waiting.pid || kill(found.waiting.pid, SIGKILL))
        return false;
    while (process_is_running(&found.waiting))
        (void)poll(NULL, 0, POLL_MS);
    if (found.has_writers)
        client_warn("files were open for writing, and their uncommitted changes are lost: the log "
                    "of the last daemon names them");
    return true;
}
