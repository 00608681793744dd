#include "fs/cmd/endpoint/mount/preload.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/endpoint/mount/control.h"
#include "fs/common/libarchive.h"

enum { BLOCK_BYTES = 128 << 10, MEMORY_MAX = 64 << 20 };

/* False: the archive cannot be read on. */
static bool read_content(struct archive *archive, struct archive_entry *entry, struct buf *out)
{
    const char *target = libarchive.archive_entry_symlink(entry);
    const size_t len = target ? strlen(target) : (size_t)libarchive.archive_entry_size(entry);

    buf_clear(out);
    if (len == 0)
        return libarchive.archive_entry_filetype(entry) != AE_IFLNK;
    client_memory(buf_resize(out, len) ? NULL : out);
    if (!target)
        return libarchive.archive_read_data(archive, out->data, len) == (la_ssize_t)len;
    memcpy(out->data, target, len);
    return true;
}

/* The names in the archive begin with the last name of `top`. They come as they are, because the
 * process has the locale "C". libarchive only warns of those that are not ASCII. */
static void read_entries(struct archive *archive, struct side *s, const char *top)
{
    const char *slash = strrchr(top, '/');
    char *above = client_memory(strndup(top, slash ? (size_t)(slash - top) : 0));
    struct archive_entry *entry;
    struct buf content = {0};

    for (size_t used = 0; used < MEMORY_MAX;) {
        const int result = libarchive.archive_read_next_header(archive, &entry);
        char *path;
        size_t len;

        if ((result != ARCHIVE_OK && result != ARCHIVE_WARN) ||
            !libarchive.archive_entry_pathname(entry) || !read_content(archive, entry, &content))
            break;
        if (libarchive.archive_entry_xattr_count(entry) >
            0) /* the archive does not keep all their names */
            continue;
        path = path_concat(above, libarchive.archive_entry_pathname(entry));
        len = strlen(path);
        if (len > 0 && path[len - 1] == '/')
            path[len - 1] = 0;
        used += side_remember(s, path, libarchive.archive_entry_stat(entry), &content);
        free(path);
    }
    buf_fini(&content);
    free(above);
}

static void read_archive(int fd, struct side *s, const char *path)
{
    struct archive *archive = client_memory(libarchive.archive_read_new());

    if (!libarchive.archive_read_support_format_tar(archive) &&
        !libarchive.archive_read_open_fd(archive, fd, BLOCK_BYTES))
        read_entries(archive, s, path);
    libarchive.archive_read_free(archive);
}

void preload(struct client *c, struct side *s, int64_t rev, const char *path)
{
    const int fd = open(client_format(c, "%s/tar/%" PRId64 "%s%s.tar", mount_control(c), rev,
                                      *path ? "/" : "", path),
                        O_RDONLY | O_CLOEXEC);
    struct buf why = {0};

    if (fd < 0)
        return;
    if (libarchive_load(&why))
        client_warn("%s", buf_cstr(&why));
    else
        read_archive(fd, s, path);
    buf_fini(&why);
    close(fd);
}
