#include "fs/cmd/client/preload.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/client/place.h"

enum { BLOCK_BYTES = 128 << 10, MEMORY_MAX = 64 << 20 };

/* False: the archive cannot be read on. */
static bool read_content(struct archive *archive, struct archive_entry *entry, struct buf *out)
{
    const char *target = archive_entry_symlink(entry);
    const size_t len = target ? strlen(target) : (size_t)archive_entry_size(entry);

    buf_clear(out);
    if (len == 0)
        return archive_entry_filetype(entry) != AE_IFLNK;
    client_memory(buf_resize(out, len) ? NULL : out);
    if (!target)
        return archive_read_data(archive, out->data, len) == (la_ssize_t)len;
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
        const int result = archive_read_next_header(archive, &entry);
        char *path;
        size_t len;

        if ((result != ARCHIVE_OK && result != ARCHIVE_WARN) || !archive_entry_pathname(entry) ||
            !read_content(archive, entry, &content))
            break;
        if (archive_entry_xattr_count(entry) > 0) /* the archive does not keep all their names */
            continue;
        path = place_join(above, archive_entry_pathname(entry));
        len = strlen(path);
        if (len > 0 && path[len - 1] == '/')
            path[len - 1] = 0;
        used += side_remember(s, path, archive_entry_stat(entry), &content);
        free(path);
    }
    buf_fini(&content);
    free(above);
}

void preload(struct client *c, struct side *s, int64_t rev, const char *path)
{
    const int fd = c->is_served ? -1
                                : open(client_format(c, "%s/tar/%" PRId64 "%s%s.tar", c->control,
                                                     rev, *path ? "/" : "", path),
                                       O_RDONLY | O_CLOEXEC);
    struct archive *archive;

    if (fd < 0)
        return;
    archive = client_memory(archive_read_new());
    if (!archive_read_support_format_tar(archive) &&
        !archive_read_open_fd(archive, fd, BLOCK_BYTES))
        read_entries(archive, s, path);
    archive_read_free(archive);
    close(fd);
}
