/* Users type relative paths, with dots and through links, and often of names that do not exist yet.
 * These functions bring such paths into one form, read local files and make directories. */
#ifndef QFS_FS_CMD_BASE_PATH_H
#define QFS_FS_CMD_BASE_PATH_H

#include <dirent.h>
#include <sys/types.h>

#include "fs/cmd/base/client.h"
#include "store/base/paths.h"

/* Whether a path says where it begins: with "/", "." or "..". */
bool path_is_anchored(const char *path);
/* A filter for scandir, which leaves out "." and "..". */
int path_is_entry(const struct dirent *e);
/* "a/b" of "a" and "b". Either may be "". The caller frees it. */
char *path_concat(const char *dir, const char *name);
/* The absolute path, by its text alone. NULL: errno says why not. */
const char *path_absolute(struct client *c, const char *path);
/* As realpath(3), but it refuses a protected link (symlinks.h). NULL: errno says why not. */
const char *path_resolve_existing(struct client *c, const char *path);
/* The same as far as the path exists. A link at its end stays unless `follow` is set. */
const char *path_resolve(struct client *c, const char *path, bool follow);

/* Appends all that can be read from a descriptor. 0 or an errno. */
int path_read_all(int fd, struct buf *out);
/* Reads and closes what an open has just returned, which may be -1. Returns the text without its
 * last newline. NULL: errno says why not. */
const char *path_take_text(struct client *c, int fd);
/* The same for a file of this machine. */
const char *path_read_text(struct client *c, const char *dir, const char *name);

/* Makes a new name outlast a power failure, or warns. */
void path_flush_name(const char *path);
/* Makes a directory and flushes its name, unless that exists. 0 or an errno, also left in errno. */
int path_make_dir(const char *path, mode_t mode);

#endif
