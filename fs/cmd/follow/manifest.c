/* The file has records that end with a NUL. The first is "1 DIRTY ROOT", and each other one
 * "DIRECTORY SOURCE TARGET SAVED PATH". The stamps are written with leading zeros, so that they can
 * be overwritten in place. */
#include "fs/cmd/follow/manifest.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "replica/tokens.h"
#include "store/base/fds.h"

#define STAMPS "%020" PRIu64 " %020" PRIu64

enum { SECOND_FIELD = 2 }; /* its offset in a record */

struct manifest_entry *manifest_find(const struct manifest *m, const char *path)
{
    struct manifest_entry *e;

    HASH_FIND_STR(m->entries, path, e);
    return e;
}

struct manifest_entry *manifest_add(struct manifest *m, const char *path)
{
    struct manifest_entry *e = manifest_find(m, path);

    if (e)
        return e;
    e = client_memory(calloc(1, sizeof *e + strlen(path) + 1));
    memcpy(e->path, path, strlen(path) + 1);
    m->file_size = 0;
    HASH_ADD_STR(m->entries, path, e);
    client_memory(e->hh.tbl);
    return e;
}

void manifest_remove(struct manifest *m, struct manifest_entry *e)
{
    assert(m->entries);
    m->file_size = 0;
    HASH_DEL(m->entries, e);
    free(e);
}

static int backwards(const struct manifest_entry *a, const struct manifest_entry *b)
{
    return listing_order(b->path, a->path);
}

void manifest_sort(struct manifest *m)
{
    HASH_SORT(m->entries, backwards);
}

void manifest_fini(struct manifest *m)
{
    struct manifest_entry *e = m->entries;

    HASH_CLEAR(hh, m->entries);
    for (struct manifest_entry *next; e; e = next) {
        next = e->hh.next;
        free(e);
    }
    free(m->root);
    *m = (struct manifest){0};
}

static bool take_entry(struct manifest *m, char *record)
{
    uint64_t numbers[4];
    struct manifest_entry *e;

    for (size_t i = 0; i < 4; i++)
        numbers[i] = strtoull(record, &record, 10);
    if (*record++ != ' ' || (*record && !token_path_is_plain(record)))
        return false;
    e = manifest_add(m, record);
    e->is_directory = numbers[0];
    e->source = numbers[1];
    e->target = numbers[2];
    e->saved = (int64_t)numbers[3];
    return true;
}

static bool parse(char *text, size_t len, struct manifest *out)
{
    if (len < sizeof "1 0 /" || text[len - 1] || strncmp(text, "1 ", 2) != 0 || text[4] != '/')
        return false;
    out->is_dirty = text[2] != '0';
    out->root = client_memory(strdup(text + 4));
    for (size_t at = strlen(text) + 1; at < len; at += strlen(text + at) + 1)
        if (!take_entry(out, text + at))
            return false;
    return true;
}

int manifest_load(struct client *c, const char *state, struct manifest *out)
{
    const int fd = open(client_format(c, "%s/manifest", state),
                        O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct buf text = {0};
    int error = fd < 0 ? errno : path_read_all(fd, &text);

    *out = (struct manifest){0};
    if (!error && !parse((char *)text.data, text.len, out)) {
        manifest_fini(out);
        error = EBADMSG;
    }
    if (fd >= 0)
        close(fd);
    buf_fini(&text);
    return error;
}

int manifest_save(struct client *c, const char *state, struct manifest *m)
{
    const int dir = open(state, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int fd = dir < 0 ? -1
                           : openat(dir, "manifest.new",
                                    O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    int error = fd < 0 ? errno : 0;
    struct buf text = {0};
    int err = buf_printf(&text, "1 %d %s%c", m->is_dirty, m->root, 0);

    for (struct manifest_entry *e = m->entries; !err && e; e = e->hh.next) {
        e->offset = text.len;
        err = buf_printf(&text, "%d " STAMPS " %" PRId64 " %s%c", e->is_directory, e->source,
                         e->target, e->saved, e->path, 0);
    }
    client_memory(err ? NULL : c);
    if (!error)
        error = fds_write_all(fd, text.data, text.len);
    if (!error && (fsync(fd) || renameat(dir, "manifest.new", dir, "manifest") || fsync(dir)))
        error = errno;
    if (fd >= 0)
        close(fd);
    if (dir >= 0)
        close(dir);
    m->file_size = error ? 0 : text.len;
    buf_fini(&text);
    return error;
}

static bool overwrite(int fd, const struct manifest *m, const struct manifest *names)
{
    struct stat st;

    if (fstat(fd, &st) || (size_t)st.st_size != m->file_size)
        return false;
    for (const struct manifest_entry *name = names->entries; name; name = name->hh.next) {
        const struct manifest_entry *e = manifest_find(m, name->path);
        char text[64];
        const int len = e ? snprintf(text, sizeof text, STAMPS, e->source, e->target) : 0;

        if (e && pwrite(fd, text, (size_t)len, (off_t)e->offset + SECOND_FIELD) != len)
            return false;
    }
    return pwrite(fd, m->is_dirty ? "1" : "0", 1, SECOND_FIELD) == 1 && !fsync(fd);
}

int manifest_update(struct client *c, const char *state, struct manifest *m,
                    const struct manifest *names)
{
    const int fd = m->file_size ? open(client_format(c, "%s/manifest", state),
                                       O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
                                : -1;
    const bool is_done = fd >= 0 && overwrite(fd, m, names);

    if (fd >= 0)
        close(fd);
    return is_done ? 0 : manifest_save(c, state, m);
}
