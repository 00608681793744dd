/* What becomes of locks without a command of this mount: grants to requests that wait, and a
 * session that lapses.
 *
 * Replica calls hooks on its own threads. They leave notes, and locks_look follows these on the
 * FUSE loop. If notes were missed (out of memory, or another database was installed), it begins a
 * comparison with the store. */
#include "fs/mount/locks/client_parts.h"

#include <stdlib.h>
#include <string.h>

#include "fs/mount/wait/pending.h"

/* ---- Hooks ---- */

static bool wants_event(const struct lock_client *c, const struct store_lock_event *e,
                        uint64_t session)
{
    if (e->kind == STORE_LOCK_CHANGED)
        return atomic_load(&c->watched);
    return session != 0 && e->session == session;
}

/* Call with c->lock held. */
static int note_add(struct lock_client *c, const struct store_lock_event *e)
{
    struct lock_note *n;

    if (ARRAY_RESERVE(c->notes, c->cap_notes, c->n_notes + 1))
        return QE_NOMEM;
    n = &c->notes[c->n_notes];
    *n = (struct lock_note){.kind = e->kind, .request = e->request};
    if (e->kind == STORE_LOCK_CHANGED) {
        n->name = strndup(e->name.data, e->name.len);
        if (!n->name)
            return QE_NOMEM;
    }
    c->n_notes++;
    return 0;
}

static void locks_posted(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                         void *data)
{
    (void)req, (void)err, (void)rev, (void)ino, (void)data;
    locks_look(fs);
}

static void hook_end(struct fs *fs)
{
    if (!atomic_exchange(&fs->lock_client->has_mail, true))
        pending_post(fs, locks_posted, NULL); /* out of memory: the next request looks */
}

void locks_changed(struct fs *fs, const struct store_lock_event *events, size_t n, uint64_t session)
{
    struct lock_client *c = fs->lock_client;
    bool any = false;

    if (!events) { /* another database has taken the place of ours */
        locks_installed(fs);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        if (!wants_event(c, &events[i], session))
            continue;
        pthread_mutex_lock(&c->lock);
        c->missed = note_add(c, &events[i]) != 0 || c->missed;
        pthread_mutex_unlock(&c->lock);
        any = true;
    }
    if (any)
        hook_end(fs);
}

void locks_lapsed(struct fs *fs)
{
    atomic_store(&fs->lock_client->lapsed, true);
    hook_end(fs);
}

void locks_stalled(struct fs *fs, bool is_stalled)
{
    atomic_store(&fs->lock_client->is_stalled, is_stalled);
    hook_end(fs);
}

void locks_installed(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;

    pthread_mutex_lock(&c->lock);
    c->missed = true;
    pthread_mutex_unlock(&c->lock);
    hook_end(fs);
}

void locks_set_watch(struct fs *fs, locks_watch_cb changed)
{
    fs->lock_client->watch = changed;
    atomic_store(&fs->lock_client->watched, changed != NULL);
}

void locks_set_lapse(struct fs *fs, locks_lapse_cb lapsed)
{
    fs->lock_client->lapse = lapsed;
}

/* ---- Looking ---- */

/* The store does not have the request any more. If it waited, it is asked for anew. */
static void lock_taken(struct lock *l)
{
    if (l->state == LOCK_ASKED || l->state == LOCK_QUEUED || l->state == LOCK_GRANTED) {
        lock__ask(l);
    } else if (l->state == LOCK_LEAVING) {
        lock__number(l, 0);
        lock__fail(l, QE_INTR); /* which is what its owner wants */
    }
}

static void note_follow(struct fs *fs, const struct lock_note *n)
{
    struct lock_client *c = fs->lock_client;
    struct lock *l = n->kind == STORE_LOCK_CHANGED ? NULL : lock__find(c, n->request);

    if (n->kind == STORE_LOCK_CHANGED && c->watch)
        c->watch(fs, n->name);
    else if (n->kind == STORE_LOCK_GRANTED && l)
        lock__grant(l);
    else if (n->kind == STORE_LOCK_LOST && l)
        lock_taken(l);
}

/* Gives the request back whether it waits or was granted. A record of its own takes the number. */
static void withdraw(struct lock *l)
{
    const uint64_t request = l->request;
    const locks_settle_cb settle = l->settle;
    struct lock *giving = lock__new(l->fs, &l->want);

    if (!giving)
        return;
    l->settle = NULL;
    l->undecided = false;
    if (settle)
        settle(l->fs, l->settle_data, QE_STALE);
    else if (lock__is_open(l) && l->want.class == STORE_LOCK_RANGE && l->calls.withdrawn)
        l->calls.withdrawn(l->fs, l->data);
    giving->want.instead_of = NULL;
    lock__number(l, 0);
    if (lock__number(giving, request))
        lock__give(giving);
    else
        lock__free(giving);
    lock_taken(l);
}

/* A member that applies nothing cannot see its grants, and would hold up all who wait behind it. A
 * withdrawal can end other records, so the numbers are collected first. */
static void withdraw_undecided(struct lock_client *c)
{
    struct buf list = {0};
    size_t n;

    for (const struct lock *l = c->by_request; l; l = l->hh.next)
        if (lock__is_open(l) || l->undecided)
            (void)buf_append(&list, &l->request, sizeof l->request);
    n = list.len / sizeof(uint64_t);
    if (n)
        log_info("lock",
                 "this machine has applied nothing for session-ttl, so it gives up its places in "
                 "the queues of locks requests=%zu",
                 n);
    for (size_t i = 0; i < n; i++) {
        struct lock *l = lock__find(c, ((const uint64_t *)list.data)[i]);

        if (l)
            withdraw(l);
    }
    buf_fini(&list);
}

static void begin_doubt(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;

    c->in_doubt = true;
    for (const struct lock *l = c->resting; l; l = l->next)
        if (l->state == LOCK_HELD && l->calls.doubted)
            l->calls.doubted(fs, l->data);
    if (c->lapse)
        c->lapse(fs);
}

static void look_at(struct fs *fs, struct lock_note *notes, size_t n, bool missed)
{
    const bool lapsed = atomic_exchange(&fs->lock_client->lapsed, false);
    bool lost = false;

    if (lapsed)
        begin_doubt(fs);
    for (size_t i = 0; i < n; i++)
        lost = lost || notes[i].kind == STORE_LOCK_LOST;
    if (lost)
        lock__lapse(fs);
    for (size_t i = 0; i < n; i++) {
        note_follow(fs, &notes[i]);
        free(notes[i].name);
    }
    if (missed || lapsed)
        lock__compare_now(fs);
    if (missed && fs->lock_client->watch)
        fs->lock_client->watch(fs, NULL);
}

void locks_look(struct fs *fs)
{
    struct lock_client *c = fs->lock_client;
    struct lock_note *notes;
    bool missed;
    size_t n;

    if (!c || fs->stage == FS_STOPPED || c->running)
        return;
    if (atomic_load(&c->has_mail) && atomic_exchange(&c->has_mail, false)) {
        pthread_mutex_lock(&c->lock);
        notes = c->notes;
        n = c->n_notes;
        missed = c->missed;
        c->notes = NULL;
        c->n_notes = c->cap_notes = 0;
        c->missed = false;
        pthread_mutex_unlock(&c->lock);
        look_at(fs, notes, n, missed);
        free(notes);
        if (atomic_load(&c->is_stalled) && fs->stage == FS_SERVING) {
            lock__run_due(fs);
            withdraw_undecided(c);
        }
    }
    lock__run_due(fs);
}
