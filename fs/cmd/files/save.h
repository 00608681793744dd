/* What a person sees as one save is several revisions. vim renames the file away and writes a new
 * one, sed -i and rsync rename a temporary file, and install removes the file first. The states in
 * between must not come back by a rollback.
 *
 * These functions tell the steps of a save by the log alone. They get the revisions newest first,
 * each by its last event. Two writes of one file are always two saves, unless a program has made
 * them that does only one job. */
#ifndef QFS_FS_CMD_FILES_SAVE_H
#define QFS_FS_CMD_FILES_SAVE_H

#include "fs/cmd/endpoint/events.h"

enum { SAVE_SCRIPT_PAUSE_S = 10 }; /* between two programs of one script */

/* With a token, the log names the command that has made a transaction. On a mount it names the
 * process, so `put` and `rm` call theirs like this, with their own name behind it. */
#define SAVE_BY_MOUNT "quorumfs-"

struct save {              /* it borrows the strings of its events */
    struct event last;     /* its newest step */
    const char *file;      /* that is saved */
    const char *temporary; /* that was renamed to it; NULL: none */
    bool has_content;      /* the step that gave `file` its content has been found */
    int64_t other_pid;     /* the second process of rsync; 0: none has been found */
};

enum save_step {
    SAVE_STEP,      /* the revision belongs to the save */
    SAVE_PENDING,   /* it does if an earlier one does */
    SAVE_UNCERTAIN, /* the same, but otherwise it cannot be told */
    SAVE_FOREIGN,   /* another process has made it */
    SAVE_BEFORE,    /* the save has begun after it */
};

/* False: this revision is complete in itself, as a transaction is. */
bool save_begin(struct save *s, const struct event *last);
enum save_step save_judge(struct save *s, const struct event *earlier);
/* For a save of which earlier steps may be forgotten: whether it is a run over several files, and
 * whether the save of `file`, which may be NULL, can begin with such a step. */
bool save_is_of_many(const struct event *first, const struct event *last);
bool save_begins_with(const struct event *first, const struct event *last, const char *file);
/* Whether both are known to be plain calls of one process. */
bool save_has_same_writer(const struct event *a, const struct event *b);
bool save_is_by_shell(const struct event *e); /* which runs many commands itself */
/* Whether they may be steps of one command: they are by one process, or one user has made
 * them on one machine without a longer pause. A writer that the log hides may be anybody. */
bool save_may_share_command(const struct event *earlier, const struct event *later);

/* Whether the name is that of an editor's own file, which is no part of a save: a swap file, the
 * undo file of vim, or the lock or auto-save file of Emacs. */
bool save_is_swap_file(const char *path);
/* Whether it is a write behind which the writer has gone on (unfinished.h). */
bool save_goes_on(const struct event *e);
/* Whether `announce` has made a directory for its file. On a mount that takes a revision of its
 * own, but it counts as a change no more than the file does. Other commands use transactions. */
bool save_is_for_announcement(const struct event *e);

#endif
