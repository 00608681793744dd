/* How soon a watcher on another member hears of a transaction of BURST_FILES files in one
 * directory.
 *
 * The time begins with the write to the transaction's `commit`, and ends with IN_CLOSE_WRITE. There
 * are two lines of results (measure.h): for the first file, and for the last one. */
#include <err.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/bench/measure.h"

static const char USAGE[] = "usage: burst changed|new [-d SECONDS] -w WATCHED_MOUNT MOUNT";

enum { PATIENCE_MS = 60000, NAME_SIZE = 64 };

static struct {
    const char *mount, *watched_mount;
    bool makes_files; /* each commit has new names */
    double seconds;
} options = {.seconds = 2};

static char name[NAME_SIZE]; /* of the directory, and of the transaction */
static int inotify;
static int64_t first_ns, last_ns; /* the watcher's thread sets them */
static struct times first_times, last_times;

static void write_file(const char *path, int flags, const char *data, size_t len)
{
    const int fd = open(path, O_WRONLY | O_CLOEXEC | flags, 0644);

    if (fd < 0 || write(fd, data, len) != (ssize_t)len || close(fd))
        err(1, "%s", path);
}

static void stage(const char *txn, int round)
{
    char path[2 * PATH_MAX], value[VALUE_BYTES];

    memset(value, 'v', sizeof value);
    snprintf(value, sizeof value, "%d", round);
    for (int i = 0; i < BURST_FILES; i++) {
        const int file = options.makes_files ? round * BURST_FILES + i : i;

        snprintf(path, sizeof path, "%s/tree/%s/%032d", txn, name, file);
        write_file(path, O_CREAT | O_TRUNC, value, sizeof value);
    }
}

/* Waits for events, and returns how many have come. */
static int read_events(void)
{
    static alignas(struct inotify_event) char events[1 << 16];
    struct pollfd readable = {.fd = inotify, .events = POLLIN};
    ssize_t len;
    int n = 0;

    if (poll(&readable, 1, PATIENCE_MS) != 1)
        errx(1, "no event has come in %d ms", PATIENCE_MS);
    len = read(inotify, events, sizeof events);
    if (len < 0)
        err(1, "inotify");
    for (const char *at = events; at < events + len; n++) {
        const struct inotify_event *event = (const struct inotify_event *)(const void *)at;

        if (event->mask != IN_CLOSE_WRITE)
            errx(1, "an event has the mask %#x", event->mask);
        at += sizeof *event + event->len;
    }
    return n;
}

static void *watch(void *unused)
{
    int n = read_events();

    first_ns = now_ns();
    while (n < BURST_FILES)
        n += read_events();
    last_ns = now_ns();
    if (n != BURST_FILES)
        errx(1, "%d files have caused %d events", BURST_FILES, n);
    return unused;
}

static void commit_and_watch(int round)
{
    char txn[PATH_MAX], commit[2 * PATH_MAX];
    pthread_t watcher;
    int64_t start_ns;

    snprintf(txn, sizeof txn, "%s/.quorum/txn/%s", options.mount, name);
    snprintf(commit, sizeof commit, "%s/commit", txn);
    if (mkdir(txn, 0700))
        err(1, "%s", txn);
    stage(txn, round);
    if (pthread_create(&watcher, NULL, watch, NULL))
        errx(1, "cannot start a thread");
    usleep(BURST_GAP_MS * 1000);
    start_ns = now_ns();
    write_file(commit, 0, "\n", 1);
    pthread_join(watcher, NULL);
    times_add(&first_times, first_ns - start_ns, false);
    times_add(&last_times, last_ns - start_ns, false);
    if (rmdir(txn))
        err(1, "%s", txn);
}

static void make_watched_directory(void)
{
    char path[PATH_MAX];

    snprintf(name, sizeof name, "burst-%d", (int)getpid());
    snprintf(path, sizeof path, "%s/%s", options.mount, name);
    if (mkdir(path, 0755))
        err(1, "%s", path);
    snprintf(path, sizeof path, "%s/%s", options.watched_mount, name);
    inotify = inotify_init1(IN_CLOEXEC);
    if (inotify < 0 || inotify_add_watch(inotify, path, IN_CLOSE_WRITE) < 0)
        err(1, "%s", path);
}

/* The first round makes the files, and does not count. */
static void measure(void)
{
    struct cpu before, after;
    int64_t start_ns;
    double seconds;
    int round = 0;

    commit_and_watch(round++);
    first_times = last_times = (struct times){.warm_up = 1};
    before = cpu_now();
    start_ns = now_ns();
    do {
        commit_and_watch(round++);
        seconds = (double)(now_ns() - start_ns) / 1e9;
    } while (seconds < options.seconds);
    after = cpu_now();
    print_result("first", 1, seconds, &first_times, before, after);
    print_result("burst", 1, seconds, &last_times, before, after);
}

int main(int argc, char **argv)
{
    char *rest = "";
    int option;

    while ((option = getopt(argc, argv, "d:w:")) != -1) {
        if (option == 'd')
            options.seconds = strtod(optarg, &rest);
        else if (option == 'w')
            options.watched_mount = optarg;
        else
            errx(2, "%s", USAGE);
    }
    if (optind + 2 != argc || !options.watched_mount || *rest)
        errx(2, "%s", USAGE);
    options.makes_files = strcmp(argv[optind], "new") == 0;
    if (!options.makes_files && strcmp(argv[optind], "changed") != 0)
        errx(2, "there is no case \"%s\"\n%s", argv[optind], USAGE);
    options.mount = argv[optind + 1];
    make_watched_directory();
    measure();
    return 0;
}
