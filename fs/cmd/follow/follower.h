/* What the rounds of follow.c share with attempt.c, hold.c, take.c and modes.c. */
#ifndef QFS_FS_CMD_FOLLOW_FOLLOWER_H
#define QFS_FS_CMD_FOLLOW_FOLLOWER_H

#include "fs/cmd/follow/hold.h"
#include "fs/cmd/follow/options.h"
#include "fs/cmd/follow/plain.h"
#include "fs/cmd/follow/source.h"

struct follower {
    struct client *c;
    struct source *source;
    struct mirror mirror;
    struct plain plain; /* all zeros without --plain */
    struct follow_options opt;
    const char *name; /* in its reports */

    int64_t newest;       /* the last change of the path, or a later revision */
    int64_t changed_ns;   /* when that was made, by clock_boottime_ns */
    bool is_removal;      /* as in source_news */
    int64_t hurried;      /* a revision with --now that is still to be tried; 0: none */
    int64_t equal_rev;    /* the last such revision that the good copy was found to equal */
    int64_t next_ns;      /* when `newest` is to be tried; NEVER: it runs, or is refused for good */
    struct buf refusal;   /* empty: none */
    int64_t refused_rev;  /* `newest`, or one that could not wait for that */
    uint64_t refused_sum; /* of the changes that are refused for good; 0: there are none */
    bool owes_reload;     /* the good copy is back, and its reload has failed */
    bool awaits_writer;   /* `next_ns` is when the wait for an unfinished file ends */
    const char *lacked;   /* for --once: a file whose last finished version cannot be had */
    uint64_t said_held;   /* a hash of the last unfinished file that the log has named */
    int64_t reported_ns;
    int64_t started_ns;
    int64_t owed_ns;     /* since when it owes that */
    bool awaits_service; /* its first reload has failed */
    struct hold hold;
    struct buf held_refusal; /* of the last held revision, while changes wait */
    struct manifest changed; /* only its names count: what has changed since the last good reload */
    struct buf warning;      /* about the good copy, for its reports */
};

/* ---- attempt.c ---- */

struct attempt {
    struct side old, new;
    struct comparison k;
    struct path_listing one_file;
    struct path_listing unfinished; /* the files whose newest contents were left out */
    struct path_listing stand_ins;  /* see finished.h */
};

enum attempt_kind {
    ATTEMPT_TO_TAKE,
    ATTEMPT_FINISHED, /* the same, with the last finished version of each unfinished file */
    ATTEMPT_TO_HOLD,  /* what the reload has built differs too */
    ATTEMPT_HELD,     /* the revision comes from the held copy */
};

/* Compares a revision with the good copy. 0 or an exit status; attempt_fini in every case. The
 * watch of --plain stays on only if installing just these changes is enough. */
int attempt_compare(struct follower *f, int64_t rev, enum attempt_kind kind, struct attempt *a);
void attempt_fini(struct attempt *a);
/* Finds out which of the files that `rev` removes give way to their local originals. */
void attempt_find_taken_back(struct follower *f, const struct comparison *k, int64_t rev);
/* Whether the good copy has something that the reload has built. */
bool attempt_keeps_built(const struct follower *f);

/* ---- take.c ---- */

/* Takes the changes of `k`, or leaves the good copy in use. 0 or an exit status. `for_good`: the
 * revision is not to be tried again. */
int take_revision(struct follower *f, struct comparison *k, int64_t rev, bool *for_good);
/* With --plain, it first makes DIR equal to the good copy, as far as it can, and reloads if that
 * has changed a name. */
int take_good(struct follower *f, bool must_reload);
/* True: the good copy is in use and reloaded. The first failure stays in c->why. */
bool take_go_back(struct follower *f, const struct comparison *k);
/* The latest second that clone_outdate has noted since the last call, or 0. */
int64_t take_restored_second(struct follower *f);
void take_note_all_changed(struct follower *f); /* for the next reload */

/* ---- modes.c ---- */

/* The copy lacks the directories above PATH. So this makes `top`, which is PATH's, keep out all
 * users whom those keep out. 0 or an errno. */
int modes_narrow(const struct follower *f, const struct side *tree, struct stat *top);
/* Sets f->warning if a directory of the good copy shuts out users whom --mode lets read. */
void modes_check_directories(struct follower *f, bool may_log);

#endif
