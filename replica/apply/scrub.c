#include "replica/apply/scrub.h"

#include <stdlib.h>

#include "replica/dir/segment.h"
#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/log.h"
#include "store/base/units.h"

enum { REST_FACTOR = 100 }; /* it rests at least so many times as long as a pass takes */
static const int64_t FIRST_NS =
    1000 * MS;                          /* after the start, and after a pass that was cut short */
static const int64_t STEP_NS = 30 * MS; /* between two steps: 8 MiB a second */
static const int64_t REST_NS = 600000 * MS; /* between two passes, at least */

static bool rest(struct scrub *s, int64_t ns)
{
    const int64_t until = clock_boottime_ns() + ns;

    pthread_mutex_lock(&s->lock);
    while (!atomic_load(&s->stop) && cond_wait_until(&s->wake, &s->lock, until))
        ;
    pthread_mutex_unlock(&s->lock);
    return !atomic_load(&s->stop);
}

static bool go_on(void *data, bool may_pause)
{
    struct scrub *s = data;

    return may_pause ? rest(s, STEP_NS) : !atomic_load(&s->stop);
}

static int64_t rest_after(int64_t pass_ns)
{
    const int64_t test_ms = TEST_NUMBER("QUORUMFS_TEST_SCRUB_MS", 0);

    if (test_ms)
        return test_ms * MS;
    return pass_ns > REST_NS / REST_FACTOR ? pass_ns * REST_FACTOR : REST_NS;
}

static bool is_unsound(struct replica *r, const struct segment_file *file, uint64_t *at)
{
    struct segment_scan scan;
    const int err = segment_scan(r->dir.raft, file, NULL, &scan);

    *at = scan.used_bytes;
    if (err) /* it has been removed, or memory is short */
        return false;
    return scan.tail == SEGMENT_DAMAGED || scan.tail == SEGMENT_TORN;
}

/* A file that is just being written looks unsound too, but not twice at the same place. */
static void scrub_log(struct replica *r)
{
    struct segment_file *files = NULL;
    struct buf why = {0};
    size_t n = 0;

    if (segment_list(r->dir.raft, &files, &n, &why))
        n = 0;
    for (size_t i = 0; i < n && files[i].kind != SEGMENT_SNAPSHOT_META && go_on(&r->scrub, true);
         i++) {
        uint64_t at = 0, again = 0, upto;

        if (!is_unsound(r, &files[i], &at) || !rest(&r->scrub, SECOND) ||
            !is_unsound(r, &files[i], &again) || at != again)
            continue;
        upto = files[i].kind == SEGMENT_CLOSED ? files[i].last : atomic_load(&r->raft_applied);
        if (!atomic_exchange(&r->scrub.bad_log, upto))
            log_error("replica",
                      "\"%s/raft/%s\" is damaged: this member drops that part of its raft log; "
                      "check its disk",
                      r->dir.pin.name, files[i].name);
    }
    free(files);
    buf_fini(&why);
}

static void *scrub_main(void *arg)
{
    struct replica *r = arg;

    pthread_setname_np(pthread_self(), "qfs-scrub");
    for (int64_t rest_ns = FIRST_NS; rest(&r->scrub, rest_ns);) {
        const int64_t start = clock_boottime_ns();
        int err;

        rest_ns = FIRST_NS;
        if (store_damage(r->store) == STORE_UNREADABLE || store_is_blank(r->store))
            continue;
        err = store_scrub(r->store, go_on, &r->scrub);
        if (!err && !r->id.is_reader)
            scrub_log(r);
        atomic_fetch_add(&r->scrub.passes, !err);
        if (err != QE_AGAIN)
            rest_ns = rest_after(clock_boottime_ns() - start);
    }
    return NULL;
}

int scrub_start(struct replica *r)
{
    struct scrub *s = &r->scrub;

    pthread_mutex_init(&s->lock, NULL);
    cond_init(&s->wake);
    s->started = pthread_create(&s->thread, NULL, scrub_main, r) == 0;
    return s->started ? 0 : QE_NOMEM;
}

void scrub_stop(struct replica *r)
{
    struct scrub *s = &r->scrub;

    if (!s->started)
        return;
    pthread_mutex_lock(&s->lock);
    atomic_store(&s->stop, true);
    pthread_cond_signal(&s->wake);
    pthread_mutex_unlock(&s->lock);
    pthread_join(s->thread, NULL);
    pthread_cond_destroy(&s->wake);
    pthread_mutex_destroy(&s->lock);
    s->started = false;
}
