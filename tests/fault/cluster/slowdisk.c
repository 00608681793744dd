/* slowdisk STATE FILE: mounts 2 GiB of memory on the file FILE, to lie below a loop device.
 *
 * STATE is a symbolic link, which may be replaced at any time. Its target is the milliseconds that
 * a flush takes, or "hang" (no request is answered), or "eio" (each request fails). Since the fault
 * is below the file system, it meets fsync, O_DSYNC and asynchronous writes alike.
 * With "badN", block N of 4 KiB cannot be read until it is written again. */
#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fuse.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { STEP_MS = 10, BLOCK = 4096 };
static const off_t SIZE = (off_t)2 << 30;
static const char *state_path;
static char *bytes;
static _Atomic bool is_rewritten; /* the bad block */

/* Reads the state again and again, so that a request ends as soon as the fault does. */
static int delay(bool is_flush)
{
    for (long waited_ms = 0;; waited_ms += STEP_MS) {
        char state[16] = "";
        long left_ms;

        if (readlink(state_path, state, sizeof state - 1) < 0 || strcmp(state, "eio") == 0)
            return -EIO;
        left_ms = is_flush ? strtol(state, NULL, 10) - waited_ms : 0;
        if (strcmp(state, "hang") == 0 || left_ms > STEP_MS)
            left_ms = STEP_MS;
        if (left_ms <= 0)
            return 0;
        usleep((useconds_t)left_ms * 1000);
    }
}

static bool meets_bad_block(size_t len, off_t at)
{
    char state[16] = "";
    off_t bad;

    if (is_rewritten || readlink(state_path, state, sizeof state - 1) < 0 ||
        strncmp(state, "bad", 3) != 0)
        return false;
    bad = (off_t)strtol(state + 3, NULL, 10) * BLOCK;
    return at <= bad && bad < at + (off_t)len;
}

static size_t clamp(size_t len, off_t at)
{
    const size_t left = at < SIZE ? (size_t)(SIZE - at) : 0;

    return len < left ? len : left;
}

static int disk_getattr(const char *path, struct stat *st, struct fuse_file_info *file)
{
    (void)path;
    (void)file;
    *st = (struct stat){.st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = SIZE};
    return 0;
}

static int disk_read(const char *path, char *to, size_t len, off_t at, struct fuse_file_info *file)
{
    const int err = meets_bad_block(len, at) ? -EIO : delay(false);

    (void)path;
    (void)file;
    if (err)
        return err;
    memcpy(to, bytes + at, clamp(len, at));
    return (int)clamp(len, at);
}

static int disk_write(const char *path, const char *from, size_t len, off_t at,
                      struct fuse_file_info *file)
{
    const int err = delay(false);

    (void)path;
    (void)file;
    if (err)
        return err;
    if (meets_bad_block(len, at))
        is_rewritten = true;
    memcpy(bytes + at, from, clamp(len, at));
    return (int)clamp(len, at);
}

static int disk_fsync(const char *path, int data_only, struct fuse_file_info *file)
{
    (void)path;
    (void)data_only;
    (void)file;
    return delay(true);
}

int main(int argc, char **argv)
{
    static const struct fuse_operations ops = {
        .getattr = disk_getattr, .read = disk_read, .write = disk_write, .fsync = disk_fsync};
    char *args[] = {argv[0], "-oattr_timeout=9999", argv[argc - 1]};

    if (argc != 3) {
        fprintf(stderr, "usage: slowdisk STATE FILE\n");
        return 2;
    }
    state_path = argv[1];
    bytes = mmap(NULL, (size_t)SIZE, PROT_READ | PROT_WRITE,
                 MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (bytes == MAP_FAILED) {
        perror("slowdisk: mmap");
        return 1;
    }
    return fuse_main(3, args, &ops, NULL);
}
