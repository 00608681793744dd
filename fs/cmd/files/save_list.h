/* The saves of a path, one after the other, by their last revisions and newest first. A transaction
 * is a save of its own. Saves of different processes may overlap.
 *
 * Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_FILES_SAVE_LIST_H
#define QFS_FS_CMD_FILES_SAVE_LIST_H

#include "fs/cmd/files/history.h"

struct listed_save {
    int64_t last_rev;    /* 0: there is no save, and nothing to free */
    int64_t undo_rev;    /* a rollback to this one undoes it; 0: none is known */
    const char *file;    /* that it has given a content, borrowed from `steps`; NULL: none */
    bool is_unchanged;   /* it has changed nothing, or only times */
    bool is_mixed;       /* others have changed the path between its steps */
    struct events steps; /* oldest first */
    struct events net;   /* what they have changed together; empty: the steps say that best */
};

struct save_list {
    struct history history;
    int64_t since;    /* only saves that end behind it are listed */
    size_t next;      /* the events before this index are given away */
    size_t next_swap; /* those of swap files before this one are newer than all that are left */

    struct listed_save *batch; /* owned; those from `n_given` on are ready to be given away */
    size_t n_batch, n_given;
    size_t batch_size; /* it doubles with each batch, so that the first saves come at once */
};

/* Lists what has happened up to the revision `last`. `finds_oldest` is as in history.h.
 * save_list_close follows, also after a failure. */
int save_list_open(struct client *c, const char *path, int64_t since, int64_t last,
                   bool finds_oldest, struct save_list *list);
/* A save that has changed nothing is listed too, so each call has little to do. */
int save_list_next(struct save_list *list, struct listed_save *out);
void save_list_close(struct save_list *list);

/* Finds the save that has begun at that revision, but has not ended. */
int save_list_find_around(struct client *c, const char *path, int64_t rev, struct listed_save *out);
void listed_save_fini(struct listed_save *save);

#endif
