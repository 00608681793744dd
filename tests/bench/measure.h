/* What the load generators measure: the times of operations, and processor time. */
#ifndef TESTS_BENCH_MEASURE_H
#define TESTS_BENCH_MEASURE_H

#include <stdint.h>

enum { PER_OCTAVE = 64, BUCKETS = PER_OCTAVE * 40, VALUE_BYTES = 256, WARM_UP_MS = 200 };
enum { PAUSE_SECONDS = 1 };        /* before each put of the cases `pause` and `pause6k` */
enum { LARGE_VALUE_BYTES = 6000 }; /* of `pause6k`: more than a block of the log */
enum { BURST_FILES = 1000 };       /* in one commit of burst.c, and of etcdload's case `burst` */
enum { BURST_GAP_MS = 100 };       /* before the next one */

struct times {
    uint64_t buckets[BUCKETS]; /* how many operations took that long, in steps of 1.6 % */
    uint64_t n, failed;
    uint64_t warm_up; /* operations before those, which were not timed */
    int64_t max_ns;
};

struct cpu {            /* seconds so far */
    double self;        /* this process, and the children that it has waited for */
    double servers;     /* the processes in $BENCH_PIDS (PID,PID,...), and their descendants */
    double busy, total; /* the whole machine */
};

int64_t now_ns(void);
void times_add(struct times *times, int64_t ns, bool failed);
void times_merge(struct times *all, const struct times *part);
struct cpu cpu_now(void);

/* Prints one line: for people, or as a JSON object if $BENCH_JSON is set. */
void print_result(const char *name, int clients, double seconds, const struct times *times,
                  struct cpu before, struct cpu after);

#endif
