/* Finds the mount that a command is about, and reads and writes its control files.
 *
 * The mount is that of a path that was given, else that of --mount, else that of the working
 * directory, else the only one. All functions that take the client return 0 or an exit status,
 * unless they say otherwise. */
#ifndef QFS_FS_PLACE_H
#define QFS_FS_PLACE_H

#include <stddef.h>

#include "fs/cmd/client/client.h"

/* Sets c->mount and c->control. `path` is in the mount, or NULL. A mount point is found without
 * asking its member, which may have died. */
int place_find_mount(struct client *c, const char *path);

/* The same for a command that also works without a mount: --mount may name a data directory. */
int place_find_member(struct client *c);
/* Whether a word is a mount point or a data directory. A word without a slash is none, since it is
 * more likely a name. */
bool place_is_member(struct client *c, const char *word);
/* Sets c->mount and c->control if `path` is a data directory, and says so. */
bool place_take_directory(struct client *c, const char *path);

/* The same as place_find_mount for a path that need not exist. `out` gets it from the root of the
 * tree, as "a/b"; the root is "". `follow`: if it ends in a symbolic link, the target is meant. */
int place_find_path(struct client *c, const char *path, bool follow, const char **out);

/* Whether the command is to use an access token; its file is c->option[CLIENT_LINE] then.
 * QUORUMFS_TOKEN_FILE counts unless --mount is given, or `path` (may be NULL) lies on a mount. */
bool place_takes_token(struct client *c, const char *path);
/* place_find_path for a command that also works beside `serve`, and with a token. Without a `path`
 * it is about the whole tree. */
int place_find_tree(struct client *c, const char *path, bool follow, const char **out);
/* An absolute path in a mount of this machine, as it is from the root of that tree. Any other text
 * stays. */
const char *place_strip_mount(struct client *c, const char *path);
/* A path as place_find_path gives it, for a command that keeps its own connection by a token. An
 * absolute path on a mount has to be on one of the token's cluster. */
struct line;
int place_parse_token_path(struct client *c, struct line *token, const char *path,
                           const char **out);

/* The root of the tree in which an absolute path lies, by its text alone. NULL: there is none. */
const char *place_mount_of(struct client *c, const char *absolute);
/* The absolute path without symbolic links, as far as it exists. NULL: errno says why not. */
const char *place_resolve(struct client *c, const char *path, bool follow);
/* The absolute path, by its text alone. NULL: errno says why not. */
const char *place_absolute(struct client *c, const char *path);

/* Whether a path of the tree is `top` or below it. */
bool place_is_within(const char *path, const char *top);
/* "a/b" of "a" and "b". Either may be "". The caller frees it. */
char *place_join(const char *dir, const char *name);

/* Appends all that can be read from a descriptor. 0 or an errno. */
int place_read_all(int fd, struct buf *out);
/* Opens a file for reading. -1: errno says why not. */
int place_open(struct client *c, const char *dir, const char *name);
/* Whether a restart of the member can cause this errno, on a mount that stays. */
bool place_has_restarted(int error);
/* Reads a whole file, once more if a restart has come between. 0 or an errno. */
int place_load(struct client *c, const char *dir, const char *name, struct buf *out);
/* The text of a file, without its last newline. NULL: errno says why not. */
const char *place_read(struct client *c, const char *dir, const char *name);
/* Writes a line to a control file. 0 or an errno. */
int place_write(struct client *c, const char *dir, const char *name, const char *line);
/* Sets c->reason after a write to that control file has failed, if the member tells one. */
void place_ask_why(struct client *c, const char *file);
/* The names in a directory of control files, and then NULL. NULL: errno says why not. */
const char *const *place_list(struct client *c, const char *dir);
/* rmdir of the directory of a member or lease, by its path below .quorum. 0 or an errno. */
int place_remove(struct client *c, const char *dir);
/* The command that gives a setting of the cluster a value, for messages. */
const char *place_how_to_set(struct client *c, const char *name, const char *value);
/* A number of .quorum/status. */
int place_status(struct client *c, const char *field, int64_t *out);
/* Says that the member lacks what this command needs. */
int place_too_old(struct client *c);

#endif
