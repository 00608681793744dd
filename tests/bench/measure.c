#include "tests/bench/measure.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

int64_t now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

/* ---- Times ---- */

static int bucket_of(int64_t ns)
{
    const uint64_t x = ns < PER_OCTAVE ? PER_OCTAVE : (uint64_t)ns;
    const int octave = 63 - __builtin_clzll(x) - 6;
    const int i = octave * PER_OCTAVE + (int)(x >> octave) - PER_OCTAVE;

    return i < BUCKETS ? i : BUCKETS - 1;
}

static double bucket_us(int i)
{
    return (double)((uint64_t)(PER_OCTAVE + i % PER_OCTAVE) << (i / PER_OCTAVE)) * 1.008 / 1000;
}

void times_add(struct times *times, int64_t ns, bool failed)
{
    times->buckets[bucket_of(ns)]++;
    times->n++;
    times->failed += failed;
    if (ns > times->max_ns)
        times->max_ns = ns;
}

void times_merge(struct times *all, const struct times *part)
{
    for (int i = 0; i < BUCKETS; i++)
        all->buckets[i] += part->buckets[i];
    all->n += part->n;
    all->warm_up += part->warm_up;
    all->failed += part->failed;
    if (part->max_ns > all->max_ns)
        all->max_ns = part->max_ns;
}

static double quantile_us(const struct times *times, double q)
{
    const uint64_t want = (uint64_t)(q * (double)times->n);
    uint64_t seen = 0;

    for (int i = 0; i < BUCKETS; i++) {
        seen += times->buckets[i];
        if (seen > want)
            return bucket_us(i);
    }
    return (double)times->max_ns / 1000;
}

/* ---- Processor time ---- */

static double own_seconds(int who)
{
    struct rusage r;

    getrusage(who, &r);
    return (double)(r.ru_utime.tv_sec + r.ru_stime.tv_sec) +
           (double)(r.ru_utime.tv_usec + r.ru_stime.tv_usec) / 1e6;
}

/* Adds the time of a process and of its descendants, such as the replayer's processes. A daemon
 * forks those from its first thread. Returns false if there is no such process. */
static bool add_process_seconds(pid_t pid, double *sum)
{
    char path[64], child[16];
    struct timespec t;
    clockid_t clock;
    FILE *children;

    if (pid <= 0 || clock_getcpuclockid(pid, &clock) || clock_gettime(clock, &t))
        return false;
    *sum += (double)t.tv_sec + (double)t.tv_nsec / 1e9;
    snprintf(path, sizeof path, "/proc/%d/task/%d/children", pid, pid);
    children = fopen(path, "re");
    if (!children)
        return false;
    while (fscanf(children, "%15s", child) == 1)
        add_process_seconds((pid_t)strtol(child, NULL, 10), sum); /* it may have just ended */
    fclose(children);
    return true;
}

static double server_seconds(void)
{
    double sum = 0;

    for (char *next = getenv("BENCH_PIDS"); next && *next; next += *next == ',') {
        const char *pid = next;

        if (!add_process_seconds((pid_t)strtol(pid, &next, 10), &sum)) {
            fprintf(stderr, "BENCH_PIDS: cannot read the process at \"%s\" in /proc\n", pid);
            exit(1);
        }
    }
    return sum;
}

struct cpu cpu_now(void)
{
    enum { IDLE = 3, IO_WAIT = 4, COLUMNS = 8 };
    struct cpu cpu = {.self = own_seconds(RUSAGE_SELF) + own_seconds(RUSAGE_CHILDREN),
                      .servers = server_seconds()};
    FILE *stat = fopen("/proc/stat", "re");
    double ticks;

    for (int i = 0; stat && i < COLUMNS && fscanf(stat, i ? "%lf" : "cpu %lf", &ticks) == 1; i++) {
        const double seconds = ticks / (double)sysconf(_SC_CLK_TCK);

        cpu.total += seconds;
        if (i != IDLE && i != IO_WAIT)
            cpu.busy += seconds;
    }
    if (stat)
        fclose(stat);
    return cpu;
}

void print_result(const char *name, int clients, double seconds, const struct times *times,
                  struct cpu before, struct cpu after)
{
    const double n = (double)times->n, total = after.total - before.total;
    const double servers = after.servers - before.servers;
    const double others = after.busy - before.busy - (after.self - before.self) - servers;
    const double others_percent = total > 0 && others > 0 ? 100 * others / total : 0;

    if (getenv("BENCH_JSON"))
        printf("{\"cpu\": %.2f, \"operations\": %" PRIu64 ", ", n > 0 ? servers * 1e6 / n : 0,
               times->n + times->warm_up);
    else
        printf("%-12s %4d clients ", name, clients);
    printf(getenv("BENCH_JSON")
               ? "\"rate\": %.1f, \"p50\": %.1f, \"p99\": %.1f, \"max\": %.1f, \"failed\": %" PRIu64
                 ", \"others\": %.0f}\n"
               : "%9.0f /s   p50 %8.1f us   p99 %9.1f us   max %9.1f us   errors %" PRIu64
                 "   others' CPU %.0f %%\n",
           n / seconds, quantile_us(times, .5), quantile_us(times, .99),
           (double)times->max_ns / 1000, times->failed, others_percent);
}
