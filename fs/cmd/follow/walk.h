/* Goes through all that is below a local directory. It follows no symbolic link, and it keeps one
 * descriptor open at any depth. All functions that return an int return 0 or an errno. */
#ifndef QFS_FS_CMD_FOLLOW_WALK_H
#define QFS_FS_CMD_FOLLOW_WALK_H

#include <dirent.h>
#include <sys/stat.h>

#include "store/base/buf.h"

struct stairs {
    int fd;           /* owned; the directory where it stands, opened with O_PATH */
    struct buf above; /* the identities of the directories that it has come from */
};

int stairs_begin(struct stairs *s, int dir);
int stairs_down(struct stairs *s, const char *name);
int stairs_up(struct stairs *s); /* ESTALE: somebody has moved the directory meanwhile */
void stairs_end(struct stairs *s);

/* In both functions `name` is in the directory at.fd. */
struct walk {
    int (*enter)(struct walk *w, const char *name, mode_t type);
    int (*leave)(struct walk *w, const char *name); /* a directory is done; may be NULL */
    void *data;
    struct stairs at;
    struct buf path; /* of `name`, from the top; the top itself has "" */
};

/* Begins with the directory `name` in `dir`, and ends at the first error. */
int walk(struct walk *w, int dir, const char *name);
/* Calls `each` for each entry of the directory `name` in `above`, until it returns an error. */
int walk_entries(int above, const char *name, int (*each)(void *data, int dir, const char *name),
                 void *data);

#endif
