#include "replica/apply/pause.h"

#include "replica/apply/aside.h"
#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/log.h"

static const int64_t MOMENT_NS = 100000000;

static bool has_to_end(struct replica *r)
{
    bool ends;

    pthread_mutex_lock(&r->applier.lock);
    ends = r->applier.dead || r->applier.stop;
    pthread_mutex_unlock(&r->applier.lock);
    return ends || atomic_load(&r->stopping) || member_failed(r);
}

/* Under the lock. Returns whether the item was a switch. */
static bool take_out(struct applier *a, struct applier_item *item)
{
    const enum applier_kind kind = item->kind;

    if (kind == APPLIER_EXPORT) {
        item->sync->err = QE_BUSY;
        item->sync->done = true;
        pthread_cond_broadcast(&a->done);
    }
    if (kind == APPLIER_REWRITE)
        atomic_store(&a->rewrites, false);
    if (kind == APPLIER_EXPORT || kind == APPLIER_REWRITE || kind == APPLIER_SWITCH)
        item->kind = APPLIER_UPKEEP;
    return kind == APPLIER_SWITCH;
}

static void discard(struct replica *r)
{
    struct buf why = {0};

    atomic_store(&r->applier.broken, true);
    if (aside_save_current(r, NULL, NULL, &why))
        member_fail(r, "cannot keep the old database: %s; fix that, and start the daemon again",
                    buf_cstr(&why));
    else
        store_discard(r->store);
    buf_fini(&why);
}

/* Reads wait for a database until their timeout. Room may never come, and a cluster of one gets no
 * other database, so they fail at once then. */
static void wait_a_moment(struct replica *r, int err)
{
    const int64_t until = clock_boottime_ns() + MOMENT_NS;
    struct applier *a = &r->applier;
    struct request_list reads = {0};
    const bool is_hopeless = err == QE_DISKFULL || (atomic_load(&a->broken) && !r->id.is_reader &&
                                                    member_table_count(&r->members) == 1);
    bool switches = false;

    pthread_mutex_lock(&a->lock);
    while (!a->dead && cond_wait_until(&a->more, &a->lock, until))
        ;
    for (size_t i = 0; i < a->n; i++) {
        struct applier_item *item = &a->items[(a->head + i) % a->cap];

        if (is_hopeless)
            request_join(&reads, &item->barriers);
        else
            request_take_late(&item->barriers, until, &reads);
        switches = take_out(a, item) || switches;
    }
    pthread_mutex_unlock(&a->lock);
    request_answer_all(&reads, err);
    if (switches) {
        install_switch(r);
    } else if (atomic_load(&a->discards)) {
        discard(r);
        atomic_store(&a->discards, false);
    }
}

void pause_if_asked(struct replica *r)
{
    struct applier *a = &r->applier;

    while (!r->id.is_reader &&
           (atomic_load(&a->broken) || atomic_load(&a->held) || atomic_load(&a->discards)) &&
           !has_to_end(r))
        wait_a_moment(r, QE_IO);
}

bool pause_for_damage(struct replica *r, const char *what)
{
    if (!r->id.is_reader)
        store_note_damage(r->store, STORE_DAMAGED, what);
    if (!atomic_exchange(&r->applier.broken, true) && r->id.is_reader)
        log_error("replica", "the database in \"%s\" is damaged: this reader fetches another one",
                  r->dir.pin.name);
    return true;
}

/* The ballast goes first. */
static bool wait_for_room(struct replica *r)
{
    store_shrink_wal(r->store);
    if (dir_ballast_release(&r->dir)) {
        log_warn("replica",
                 "the disk of \"%s\" is nearly full: the daemon has released its reserved space "
                 "for the database; free some disk space",
                 r->dir.pin.name);
        atomic_store(&r->disk_full, true);
        return true;
    }
    if (has_to_end(r))
        return false;
    atomic_store(&r->applier.needs_room, true);
    wait_a_moment(r, QE_DISKFULL);
    wait_a_moment(r, QE_DISKFULL);
    return true;
}

bool pause_after(struct replica *r, int err)
{
    bool repeats = false;

    if (err == QE_DISKFULL)
        repeats = wait_for_room(r);
    else
        atomic_store(&r->applier.needs_room, false);
    if (err == QE_CORRUPT && !r->id.is_reader)
        repeats = pause_for_damage(r, store_errmsg(r->store));
    if (repeats)
        pause_if_asked(r);
    return repeats && !atomic_load(&r->applier.broken) && !member_failed(r);
}
