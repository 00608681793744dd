#include "fs/common/progress.h"

#include <dirent.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/base/clock.h"
#include "store/base/units.h"

static const int64_t PERIOD_NS = 250000000;
enum { DOING_MAX = 68 }; /* a line that wraps could not be erased */

/* The size of the largest database file, which may be one that is still being written. */
static int64_t database_bytes(const char *dir)
{
    DIR *d = opendir(dir);
    const struct dirent *e;
    struct stat st;
    int64_t most = 0;

    while (d && (e = readdir(d)))
        if (strstr(e->d_name, ".db") && !fstatat(dirfd(d), e->d_name, &st, 0) && st.st_size > most)
            most = st.st_size;
    if (d)
        closedir(d);
    return most;
}

/* The cursor goes back to the first column, so a message replaces the line. */
static void show(struct progress *p, int64_t seconds)
{
    const int64_t done = p->database ? database_bytes(p->database) : p->done, total = p->total;
    const int shift = p->unit ? 0 : 20;
    char amount[96] = "", of[40] = "";

    if (total >= done)
        snprintf(of, sizeof of, " of %" PRId64, total >> shift);
    if (done > 0)
        snprintf(amount, sizeof amount, "%" PRId64 "%s %s, ", done >> shift, of,
                 p->unit ? p->unit : "MiB");
    dprintf(STDERR_FILENO, "%.*s: %s%" PRId64 " s\033[K\r", DOING_MAX, p->doing, amount, seconds);
    p->shown = true;
}

static void *progress_main(void *data)
{
    struct progress *p = data;
    const int64_t began_ns = clock_boottime_ns();
    int64_t next_ns = began_ns + PERIOD_NS;

    pthread_mutex_lock(&p->lock);
    while (!p->ending) {
        if (cond_wait_until(&p->wake, &p->lock, next_ns))
            continue;
        show(p, (clock_boottime_ns() - began_ns) / SECOND);
        next_ns = clock_boottime_ns() + PERIOD_NS;
    }
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

void progress_begin(struct progress *p)
{
    const char *terminal = getenv("TERM");
    sigset_t all, before;

    /* A job in the background must not write over the prompt. */
    if (tcgetpgrp(STDERR_FILENO) != getpgrp() || (terminal && !strcmp(terminal, "dumb")))
        return;
    p->ending = p->shown = false;
    pthread_mutex_init(&p->lock, NULL);
    cond_init(&p->wake);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    p->running = pthread_create(&p->thread, NULL, progress_main, p) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

void progress_end(struct progress *p)
{
    if (!p->running)
        return;
    pthread_mutex_lock(&p->lock);
    p->ending = true;
    pthread_cond_signal(&p->wake);
    pthread_mutex_unlock(&p->lock);
    pthread_join(p->thread, NULL);
    pthread_cond_destroy(&p->wake);
    pthread_mutex_destroy(&p->lock);
    p->running = false;
    if (p->shown)
        dprintf(STDERR_FILENO, "\033[K");
}
