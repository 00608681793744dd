/* What a command has made for its own use. It is removed when the command ends, also by Ctrl-C,
 * SIGTERM or SIGHUP. */
#ifndef QFS_FS_CMD_BASE_CLEANUP_H
#define QFS_FS_CMD_BASE_CLEANUP_H

enum cleanup_kind {
    CLEANUP_CONTROL, /* a directory of .quorum, which rmdir ends */
    CLEANUP_FILE,
    CLEANUP_SCRATCH, /* a directory with files in it */
    CLEANUP_KINDS
};

/* There is one of each kind at most. `path` must live until it is removed or forgotten. */
void cleanup_note(enum cleanup_kind kind, const char *path);
void cleanup_forget(enum cleanup_kind kind);
void cleanup_remove(enum cleanup_kind kind);
void cleanup_all(void);
/* Removes the files in the directory that `fd` has just opened. */
void cleanup_files_in(int fd);

#endif
