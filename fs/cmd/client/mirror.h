/* The local directory of `quorumfs follow`. It has the layout of a Kubernetes ConfigMap volume:
 *
 *   ..1043.aB3dEf/   a copy of PATH at revision 1043; it never changes once it is made
 *   ..data           a link to the copy that is in use
 *   NAME             a link to ..data/NAME, for each name at the top of that copy
 *   ..0.xY7zQw/      a draft of the next copy, if the good one is large; nothing leads to it
 *   ..back           a link to the last good copy, from before a switch until it is confirmed
 *
 * A switch renames a link over ..data. Confirming removes ..back, and going back renames it over
 * ..data. So neither needs room on the disk, and the next start knows whether it has to go back.
 * Links at the top are made before either rename, and removed after it.
 *
 * A copy needs a hard link for each file. The draft gets these links while the follower is idle, so
 * that a change waits only for its own files. An old copy is never used again, although that would
 * save the links: a program may still work in it or watch it, and would meet unchecked files there.
 *
 * Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CLIENT_MIRROR_H
#define QFS_FS_CLIENT_MIRROR_H

#include "fs/cmd/client/compare.h"

enum { MIRROR_NAME_SIZE = 32 };

struct mirror {
    struct client *c;
    const char *dir;              /* absolute */
    int fd;                       /* of `dir`; it is locked */
    char good[MIRROR_NAME_SIZE];  /* the last copy that was confirmed; "": there is none */
    char next[MIRROR_NAME_SIZE];  /* the copy that is being tried; "": there is none */
    char draft[MIRROR_NAME_SIZE]; /* it is as `good` was made; "": there is none */
    bool draft_tried;             /* for this good copy */
    bool links_differ;            /* a switch to `next` has to make or remove links at the top */
};

/* Makes and locks the directory. `interrupted`: the last switch was not confirmed, and the caller
 * has to call mirror_go_back. */
int mirror_open(struct client *c, const char *dir, struct mirror *m, bool *interrupted);
void mirror_close(struct mirror *m);
/* The revision of the good copy; 0: there is none. */
int64_t mirror_revision(const struct mirror *m);
/* What the next copy is made from, as a side that stands for `path`: the draft, or else the good
 * copy. Without either, the side has no such path. */
struct side mirror_side(const struct mirror *m, const char *path);

/* Makes a draft, if that is worth it. Without room for one, mirror_prepare has to do that work. */
void mirror_make_draft(struct mirror *m);
/* The next sweep removes it. */
void mirror_drop_draft(struct mirror *m);

/* Makes m->next from mirror_side and k->changes, and writes it to the disk. */
int mirror_prepare(struct mirror *m, struct comparison *k, int64_t rev);
int mirror_switch(struct mirror *m);
int mirror_confirm(struct mirror *m);
/* Undoes a switch. Without a good copy, the new one stays in use, and is not confirmed. */
int mirror_go_back(struct mirror *m);
/* Removes all copies but the good one, its draft and the one in use. */
void mirror_sweep(struct mirror *m);

#endif
