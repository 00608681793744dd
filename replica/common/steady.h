/* steady: the wall clock as a leader uses it, for the time of log entries and for the age of history.
 *
 * It is the median of the voters' clocks, if a majority of all voters agrees with that. Otherwise the time runs on from the last agreement.
 * If there was none since the start, it is the earliest clock of a majority that is not behind the store, or else the store's time: that ends
 * nothing early, and sets nothing back.
 *
 * A clock that jumps is often right again a moment later. So a jump counts only when it has lasted for STEADY_SETTLE_MS; until then the
 * time goes on as if there had been none. History is deleted for its age only when the clock has not jumped for STEADY_CALM_MS: what is
 * deleted does not come back. */
#ifndef QFS_REPLICA_STEADY_H
#define QFS_REPLICA_STEADY_H

#include <stdatomic.h>
#include <stdint.h>

enum {
    STEADY_SLACK_MS = 2000,               /* a smaller step is how clocks are kept right */
    STEADY_AGREE_MS = 60 * 1000,          /* clocks that are closer agree; the store sets its time back only for more */
    STEADY_REPORT_MS = 4000,              /* clocks have to differ for so long, since a late message shows an old time */
    STEADY_SETTLE_MS = 5 * 60 * 1000,
    STEADY_CALM_MS = 60 * 60 * 1000,
    STEADY_STOPPED_MS = 24 * 3600 * 1000, /* a cluster that was stopped for longer, or a clock that is wrong: who knows */
};

enum steady_source { STEADY_OWN, STEADY_MEDIAN, STEADY_NO_MEDIAN };

struct steady {
    /* Raft loop. */
    int64_t median_ns;         /* STEADY_MEDIAN: less the boot time */
    bool had_median, was_alone; /* since the start: there was a median; the own clock was the cluster's */
    int64_t wrong_ns;          /* since when the own clock is found to be off; 0: it is not */
    int64_t other_ns;          /* where a jump has led: the wall clock less the boot time */
    int64_t since_ns;          /* when it was first seen there; 0: there is no jump */
    bool is_reported;          /* that jump is in the log */

    /* Any thread may read. */
    _Atomic int64_t offset_ns; /* the same difference, as it counts */
    _Atomic enum steady_source source;
    _Atomic int64_t newest_ns; /* the time of the store; the store thread keeps it up to date */
    _Atomic int64_t error_ns;  /* how far the own clock is ahead of the median, or of a clock that disagrees; 0: by less than a minute */
    _Atomic int64_t wild_ns;   /* when the clock jumped last; INT64_MIN: never */
};

/* `newest_ns`: the newest time that the store knows. */
void steady_init(struct steady *s, int64_t newest_ns);
void steady_use_own(struct steady *s, bool votes); /* raft loop: there is no other clock to compare with */
/* Raft loop: the clocks, less the boot time, of the `n` voters that are heard. It sorts them. */
void steady_compare(struct steady *s, int64_t *offsets_ns, unsigned n, unsigned n_voters);
/* Any thread: the own clock, unless the other voters do not confirm it. */
int64_t steady_checked_ns(const struct steady *s);
bool steady_is_outvoted(const struct steady *s); /* any thread: that is so */
void steady_look(struct steady *s);             /* raft loop, now and then: has it jumped? */
int64_t steady_time_ns(const struct steady *s); /* any thread */
bool steady_is_calm(const struct steady *s);    /* any thread: history may go for its age */

#endif
