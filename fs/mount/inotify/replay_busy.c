/* Keeps a busy directory from costing others: it is not told if nobody watches it, and its backlog
 * does not fill the queue. README.md has the reasons. */
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "fs/mount/inotify/replay_parts.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum {
    PRUNE_EVERY = 512,    /* items that are told, perhaps to nobody */
    PRUNE_MISSES_MAX = 3, /* each one doubles that */
    LONG_LINE = 1024,     /* items of a directory that is far behind */
    FILL_EVENTS = 512,    /* of the history, that are read at once */
};
#define CLOSING_NS (2 * MS)     /* workers need so long to leave a directory */
#define FORGETTING_NS (20 * MS) /* and the kernel so long to forget it */

/* ---- Whether anybody watches ---- */

/* Only root may remount, and the kernel never forgets the root. */
void replay__prune_count(struct replay *r, const struct replay_item *told)
{
    struct replay_prune *p = &r->prune;

    if (told->parent <= STORE_ROOT_INO || told->row || p->dir ||
        ++p->n_told < (size_t)PRUNE_EVERY << p->misses || geteuid() != 0)
        return;
    *p = (struct replay_prune){.dir = told->parent,
                               .next_ns = clock_boottime_ns() + CLOSING_NS,
                               .misses = MIN(p->misses + 1, PRUNE_MISSES_MAX)};
}

void replay__prune_step(struct replay *r, int64_t now_ns)
{
    struct replay_prune *p = &r->prune;

    if (!p->dir || now_ns < p->next_ns)
        return;
    if (p->is_asked) {
        p->dir = 0;
        return;
    }
    replay__crew_prune(r);
    p->is_asked = true;
    p->next_ns = now_ns + FORGETTING_NS;
}

/* ---- Gaps ---- */

/* The gap at the end of a directory's line, or NULL. */
static struct replay_item *last_gap(struct replay *r, uint64_t dir)
{
    const struct replay_link *last = replay_queue_last(&r->queue, dir);

    return last && last->item->kind == REPLAY_GAP && !last->item->is_ended ? last->item : NULL;
}

void replay__end_gap(struct replay *r, uint64_t dir)
{
    struct replay_item *gap = last_gap(r, dir);

    if (gap)
        gap->is_ended = true;
}

/* Whether history tells all about the change, and no other directory depends on it. */
static bool may_leave_out(const struct replay_mail *m)
{
    return m->state == MAIL_REMOTE && !m->name_only && !m->is_unfinished &&
           m->made != STORE_MADE_NAME && store_ino_kind(m->ino) == STORE_FILE &&
           (m->op == STORE_EV_PUT || m->op == STORE_EV_DELETE || m->op == STORE_EV_ATTRIB);
}

static bool is_far_behind(struct replay *r, uint64_t dir)
{
    const struct replay_link *line = (int64_t)r->queue.bytes > replay__bytes_max() / 4
                                         ? replay_queue_line(&r->queue, dir)
                                         : NULL;

    return line && line->key->n >= LONG_LINE && !r->fs->opt->no_inotify;
}

struct replay_mail *replay__leave_out(struct replay *r, struct replay_mail *first)
{
    struct replay_item *gap = last_gap(r, first->parent);
    struct replay_mail *last = NULL;

    if (!gap && !is_far_behind(r, first->parent))
        return NULL;
    for (struct replay_mail *m = first; m && m->rev == first->rev; last = m, m = m->next)
        if (m->parent != first->parent || !may_leave_out(m))
            return NULL;
    if (!gap) {
        const struct replay_item from = {.kind = REPLAY_GAP,
                                         .rev = first->rev,
                                         .applied_ns = first->applied_ns,
                                         .parent = first->parent};

        gap = replay_item_new(&from, "", 0, "", 0);
        if (!gap || replay_queue_add(&r->queue, gap)) {
            replay_item_free(gap);
            return NULL;
        }
    }
    gap->last_rev = first->rev;
    return last;
}

struct filling {
    const struct replay_item *gap;
    struct replay_item *found; /* the newest first, by next_ready */
    int64_t rev;               /* of the last event that was read */
    size_t n;
    bool is_out_of_memory;
};

static bool fill_event(void *data, const struct store_event *e)
{
    struct filling *f = data;
    struct replay_item from = {.kind = e->made ? REPLAY_FILE : REPLAY_CONTENT,
                               .rev = e->rev,
                               .applied_ns = f->gap->applied_ns,
                               .ino = e->ino,
                               .parent = e->parent};
    struct replay_item *item;

    f->rev = e->rev;
    if (e->op != STORE_EV_PUT)
        from.kind = e->op == STORE_EV_DELETE ? REPLAY_UNLINK : REPLAY_ATTRIB;
    if (e->rev <= f->gap->last_rev && e->parent == f->gap->parent) {
        item = replay_item_new(&from, e->name.data, e->name.len, "", 0);
        if (item) {
            item->next_ready = f->found;
            f->found = item;
        }
        f->is_out_of_memory = f->is_out_of_memory || !item;
    }
    return ++f->n < FILL_EVENTS && e->rev < f->gap->last_rev;
}

bool replay__fill_gap(struct replay *r, struct replay_item *gap)
{
    struct filling f = {.gap = gap, .rev = gap->last_rev};
    bool is_lost = store_events(r->fs->reader, gap->rev - 1, fill_event, &f) || f.is_out_of_memory;

    for (struct replay_item *item = f.found, *next; item; item = next) {
        next = item->next_ready;
        r->stats.reread++;
        if (replay_queue_add_first(&r->queue, item)) {
            replay_item_free(item);
            is_lost = true;
        }
    }
    if (is_lost)
        replay__mail_lost(r, gap->rev - 1);
    gap->rev = f.rev + 1;
    return !is_lost && gap->rev <= gap->last_rev;
}
