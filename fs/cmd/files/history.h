/* The log of a path, read backwards as far as it is needed, and the revisions in it that make up
 * one save (save.h). `rollback`, `diff` and `log` all take their saves from here.
 *
 * Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_FILES_HISTORY_H
#define QFS_FS_CMD_FILES_HISTORY_H

#include "fs/cmd/files/patch.h"

enum {
    HISTORY_FOREIGN_MAX = 1000, /* revisions of other processes between two steps of a save */
    HISTORY_PAUSE_MAX_S = 60,   /* between two such steps */
};

struct history {
    /* The caller sets these. */
    struct client *c;
    const char *path;
    int64_t oldest;              /* the log has the revisions behind this one */
    bool finds_oldest;           /* `oldest` may be too low, and rises when a read meets a gap */
    struct events_cursor cursor; /* it begins at the newest revision that counts */
    bool is_lenient; /* what the user may not read counts as a change, and is no error */
    bool skips_open; /* what a writer within the path has not finished yet is left out */

    struct events events; /* newest first */
    struct events swaps;  /* those of editors' swap files, which are not among them; likewise */
    struct patch settled; /* with `skips_open`: the names whose earlier writers are done */
    size_t *foreign;      /* owned; see struct extent */
    size_t foreign_cap;
    int64_t floor, floor_ns; /* the revision at the time that was asked for last */
};

struct extent { /* of a save, as indexes of events */
    size_t first, end;
    size_t uncertain_end; /* of what may belong to it too */
    size_t n_foreign; /* revisions in between that are none of its steps. Their indexes are in the
                         history, in rising order, until another save is looked for */
    bool is_mixed;    /* one of those is a change */
    bool is_cut;      /* its first steps may be forgotten */
    const char *file; /* that it has given a content; NULL: none */
    const char *temporary;      /* that it has renamed to `file`; NULL: none */
    bool brings_temporary_back; /* that file was written just before the save */
};

/* Reads until there is an event with that index, or all behind the revision `floor` is read. */
int history_read(struct history *h, size_t index, int64_t floor);
/* The same, but only for the time in which the step before `step` can lie. */
int history_read_step_before(struct history *h, size_t index, const struct event *step);
bool history_is_long_before(const struct event *e, const struct event *step);
/* Whether the step before `step` may be forgotten. The log has been read for that step. */
bool history_may_lack_step(struct history *h, const struct event *step);
void history_fini(struct history *h);

/* Finds the save whose last revision begins at that index. */
int history_find_save(struct history *h, size_t first, struct extent *x);
int64_t history_revision_before(const struct history *h, const struct extent *x);

/* An empty patch that leaves swap files out. */
struct patch history_patch(struct client *c, const char *path);
/* Whether a rollback would change what was touched. It clears the patch. `is_exact`: owners and
 * added attributes count. */
int history_differs(struct patch *p, int64_t old_rev, int64_t new_rev, bool is_exact, bool *out);
/* The same, exactly. What the user may not read differs, and is no error. */
int history_may_differ(struct patch *p, int64_t old_rev, int64_t new_rev, bool *out);
/* As history_differs, for the events from the index `first` up to `end`, taken together. */
int history_is_change(struct history *h, size_t first, size_t end, bool *out);
/* `st` gets the mode 0 if the path is missing. */
int history_stat(struct history *h, const char *path, int64_t rev, struct stat *st);

#endif
