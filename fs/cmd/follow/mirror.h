/* The local directory of `quorumfs follow`. It has the layout of a Kubernetes ConfigMap volume:
 *
 *   ..1043.aB3dEf/   the copy in use, of PATH at revision 1043; only the reload changes it
 *   ..data           a link to it
 *   NAME             a link to ..data/NAME, for each name at the top of that copy
 *
 * All else lies on its shelf (shelf.h):
 *
 *   ..1044.cD5eFg/   the next copy until the switch, and the last good one after it
 *   ..0.xY7zQw/      a draft of the next copy, if the good one is large
 *   ..back           a link with the name of the last good copy. It is there from before a switch
 *                    until the service has loaded one of the two.
 *   ..tried          a link with the name of the other one
 *
 * A switch moves a copy in, renames a link over ..data, and moves the other copy out. Going back
 * does the same, and needs no room on the disk. ..back tells the next start that it has to go back.
 * Links at the top are made before the rename, and removed after it.
 *
 * A copy needs a hard link for each file. The draft gets these links while the follower is idle, so
 * that a change waits only for its own files. An old copy is never used again, although that would
 * save the links: a program may still work in it or watch it, and would meet unchecked files there.
 * The hidden copies of --plain are the exception, if no check runs in them. They also have no links
 * at the top.
 *
 * Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_FOLLOW_MIRROR_H
#define QFS_FS_CMD_FOLLOW_MIRROR_H

#include "fs/cmd/endpoint/compare.h"
#include "fs/cmd/follow/shelf.h"

#define MIRROR_DATA "..data"
#define MIRROR_NEW_LINK "..data_tmp" /* any link, before it is renamed into its place */
#define MIRROR_MEMBERS "..members"   /* remote.c keeps this file on the shelf */
#define MIRROR_BUILT "..built"       /* and built.c this one */
#define MIRROR_HELD "..held"         /* hold.h */

enum { MIRROR_NAME_SIZE = 32 };

struct mirror {
    struct client *c;
    const char *dir; /* absolute */
    int fd;          /* of `dir`; it is locked */
    struct shelf shelf;
    char good[MIRROR_NAME_SIZE];  /* the last copy that was confirmed; "": there is none */
    char next[MIRROR_NAME_SIZE];  /* the copy that is being tried; "": there is none */
    char draft[MIRROR_NAME_SIZE]; /* it is as `good` was made; "": there is none */
    bool draft_tried;             /* for this good copy */
    bool links_differ;            /* the next switch has to make or remove links at the top */
    uint64_t good_sum, next_sum;  /* edits.h */
    int64_t restored_s;           /* see clone_outdate */
};

/* Makes and locks the directory. `interrupted`: the last switch was not confirmed, and the caller
 * has to call mirror_go_back. */
int mirror_open(struct client *c, const char *dir, struct mirror *m, bool *interrupted);
void mirror_close(struct mirror *m);
/* False: somebody has removed or replaced the directory or its shelf. It has to be opened anew. */
bool mirror_is_in_place(const struct mirror *m, const char *dir);
/* The revision of the good copy; 0: there is none. */
int64_t mirror_revision(const struct mirror *m);
int64_t mirror_revision_of(const char *copy); /* by its name, which may be "" */
/* What the next copy is made from, as a side that stands for `path`: the draft, or else the good
 * copy. Without either, the side has no such path. */
struct side mirror_side(const struct mirror *m, const char *path);

/* To be called before all of the good copy is compared. It drops the draft. */
void mirror_begin_anew(struct mirror *m);
/* Whether somebody else has changed the good copy since then. */
bool mirror_is_edited(struct mirror *m);

/* Makes a draft, if that is worth it. Without room for one, mirror_prepare has to do that work. */
void mirror_make_draft(struct mirror *m);
/* The next sweep removes it. */
void mirror_drop_draft(struct mirror *m);

/* Makes m->next from mirror_side and k->changes, and writes it to the disk. */
int mirror_prepare(struct mirror *m, struct comparison *k, int64_t rev);
int mirror_switch(struct mirror *m, const struct comparison *k);
/* Unless `reuse` is NULL, the old copy gets these changes too, and becomes the draft. They must
 * name no directory. */
int mirror_confirm(struct mirror *m, const struct comparison *reuse);
bool mirror_has_switched(const struct mirror *m); /* the copy in use is not the good one */
/* Undoes the switch that `k` has led to; NULL: that is not known. Without a good copy, the new one
 * stays in use, and is not confirmed. */
int mirror_go_back(struct mirror *m, const struct comparison *k);
/* The service was told of the way back, so the next start need not tell it. */
void mirror_has_gone_back(struct mirror *m);
/* Removes all copies but the good one, its draft and the one in use. */
void mirror_sweep(struct mirror *m);

#endif
