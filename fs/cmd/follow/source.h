/* Where a follower gets its revisions: from a mount (mounted.c), or from a member by a token
 * (remote.c). Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_FOLLOW_SOURCE_H
#define QFS_FS_CMD_FOLLOW_SOURCE_H

#include <signal.h>
#include <string.h>

#include "fs/cmd/endpoint/compare.h"
#include "fs/cmd/endpoint/unfinished.h"
#include "fs/cmd/files/patch.h"
#include "fs/cmd/files/reports.h"
#include "fs/cmd/files/save.h"

struct source_news {
    int64_t rev;     /* the last change of the path, or a later revision; 0: there is no news */
    int64_t age_ns;  /* how long ago that was made */
    bool is_removal; /* it has only removed one name, as each step of `rm -r` does */
    bool has_others; /* some change before or at it has done something else */
    int64_t hurried; /* the last one that was published with --now; 0: none */
    bool has_moved;  /* revisions that were named as `hurried` before cannot be opened any more */
};

struct source {
    const struct source_kind *kind;
    struct client *c;
    const char *path;                    /* in the tree; NULL before `begin` has found it */
    const char *links;                   /* as in a report */
    int64_t seen;                        /* all changes are known up to here */
    struct patch touched;                /* since the good copy */
    size_t n_touched;                    /* SOURCE_TOUCHED_MAX: all has to be compared */
    struct unfinished unfinished;        /* files whose writer's end is news */
    struct path_listing lately;          /* those that were unfinished since the last good round */
    int64_t retry_ns;                    /* the pause after a failure, before the next `begin` */
    const volatile sig_atomic_t *ending; /* not 0: a signal has asked for the end */
    int wake_fd;                         /* readable if that signal comes during `await` */
    const char *vanished;                /* a path whose last copy is kept; NULL: there is none */
    bool opens_only_newest;              /* each news has `has_moved` */
    bool is_refused;  /* `begin` has failed, and will until somebody changes the token */
    bool is_hopeless; /* `begin` has failed by the arguments, so no later one can work */
};

enum { SOURCE_TOUCHED_MAX = 100000, SOURCE_LATELY_MAX = 10000 };

struct source_kind {
    /* Finds the path, at the start and after each failure. `runs`: the revision of the good copy.
     */
    int (*begin)(struct source *s, int64_t runs, struct source_news *news);
    /* Waits until the path changes, until that time, or until a signal comes. */
    int (*await)(struct source *s, int64_t until_ns, struct source_news *news);
    /* Opens `seen`, or a revision that was named as `hurried`. `whole`: all of it will be read. */
    int (*open)(struct source *s, int64_t rev, bool whole, struct side *out);
    /* Leaves out the removal of a vanished path, and sets `vanished`; may be NULL. */
    void (*keep_vanished)(struct source *s, const struct side *tree, struct changes *changes);
    void (*report)(struct source *s, const struct follower_report *r);
    void (*close)(struct source *s);
    /* Whether it has a new token, so that a pause may end; may be NULL. */
    bool (*is_renewed)(struct source *s);
    /* A revision with --now after `runs` that no news has named; 0: none. May be NULL. */
    int64_t (*find_hurried)(struct source *s, int64_t runs);
    /* Adds to `out` what the revisions behind `after`, up to `last`, have done to a path. False: it
     * cannot tell. */
    bool (*find_rollbacks)(struct source *s, const char *path, int64_t after, int64_t last,
                           struct store_rollbacks *out);
    /* Lets the client's endpoint be used, until the next `await`; NULL: it always can be. */
    void (*prepare_requests)(struct source *s);
};

struct source *source_of_mount(struct client *c, const int64_t *delay_ns); /* that may change */
struct mirror;
int source_of_token(struct client *c, const struct mirror *mirror, struct source **out);

static inline bool source_compares_all(const struct source *s)
{
    return s->n_touched >= SOURCE_TOUCHED_MAX;
}

/* A directory with a new mode may show what it has hidden, so all below the name is compared. */
static inline void source_touch(struct source *s, const char *path, const char *old_path)
{
    if (!source_compares_all(s) && ++s->n_touched < SOURCE_TOUCHED_MAX)
        patch_touch(&s->touched,
                    &(struct event){.what = "put", .path = path, .old_path = old_path});
}

/* `began_ns` counts for a file that is new here. NULL: such a file is not awaited. */
static inline struct path_entry *source_note_unfinished(struct source *s, const char *path,
                                                        int64_t began_ns)
{
    struct path_entry *file = save_is_swap_file(path) && strcmp(path, s->path) != 0
                                  ? NULL
                                  : unfinished_add(&s->unfinished, path);

    if (file && !file->unfinished_ns)
        file->unfinished_ns = began_ns;
    if (file && s->lately.n < SOURCE_LATELY_MAX)
        client_memory(path_listing_put(&s->lately, file));
    return file;
}

static inline void source_forget_lately(struct source *s)
{
    path_listing_fini(&s->lately);
    for (size_t i = 0; i < s->unfinished.files.n; i++)
        client_memory(path_listing_add(&s->lately, &s->unfinished.files.list[i]));
}

static inline void source_forget_touched(struct source *s, bool compares_all)
{
    patch_clear(&s->touched);
    s->touched.path = s->path;
    s->n_touched = compares_all ? SOURCE_TOUCHED_MAX : 0;
}

#endif
