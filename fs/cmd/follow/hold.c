#include "fs/cmd/follow/hold.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "fs/cmd/base/symlinks.h"
#include "fs/cmd/follow/clone.h"
#include "fs/cmd/follow/edits.h"
#include "fs/cmd/follow/follower.h"
#include "fs/cmd/follow/survey.h"
#include "store/base/clock.h"
#include "store/base/units.h"

#define COPY "copy"
#define RECORD "record"

static const int64_t ROUND_MAX_NS = 5 * SECOND; /* by which a follower that runs may be late */

static const char *place_of(const struct follower *f, const char *name)
{
    return client_format(f->c, "%s/" MIRROR_HELD "/%s", f->mirror.shelf.path, name);
}

static int cannot_write(const struct follower *f, int error)
{
    return client_fail(f->c, "cannot write to \"%s\": %s", f->mirror.shelf.path, strerror(error));
}

/* ---- The record ---- */

static int64_t key_of(const struct follower *f)
{
    const struct follow_options *o = &f->opt;
    const char *text = client_format(f->c, "%s %s %d %d %u %u %o %o", f->c->words[0],
                                     f->mirror.good, o->keeps_owners, o->has_default_group,
                                     o->owner.uid, o->owner.gid, o->file_mode, o->dir_mode);

    return (int64_t)(listing_hash(text, strlen(text)) | 1);
}

static void load(struct follower *f)
{
    struct hold_record *r = &f->hold.record;
    int64_t *const fields[] = {&r->key, &r->since_ns, &r->rev, &r->held_ns, &r->sum, &r->renewals};
    const char *saved = symlinks_read(f->c, place_of(f, RECORD));
    char *text = client_format(f->c, "%s", saved ? saved : "");

    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        *fields[i] = strtoll(text, &text, 10);
    r->since_ns = MIN(r->since_ns, clock_boottime_ns());
    r->held_ns = MIN(r->held_ns, clock_boottime_ns());
}

/* Without the record, the next start begins the wait anew. */
static void save(struct follower *f)
{
    const struct hold_record *r = &f->hold.record;
    const char *text =
        client_format(f->c, "%" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64,
                      r->key, r->since_ns, r->rev, r->held_ns, r->sum, r->renewals);

    (void)mkdir(place_of(f, ""), 0700);
    (void)unlink(place_of(f, RECORD));
    if (symlink(text, place_of(f, RECORD)))
        client_warn("cannot write to \"%s\": %s", f->mirror.shelf.path, strerror(errno));
}

/* The wait goes on without a held revision. */
static void restart(struct follower *f, int64_t since_ns, int64_t renewals)
{
    f->hold.record =
        (struct hold_record){.key = key_of(f), .since_ns = since_ns, .renewals = renewals};
    save(f);
    (void)clone_remove(AT_FDCWD, place_of(f, COPY)); /* hold_fill tries again, and reports */
}

void hold_fini(struct hold *h)
{
    manifest_fini(&h->states);
    manifest_fini(&h->standing);
}

void hold_clear(struct follower *f)
{
    if (!f->hold.is_loaded || f->hold.record.key)
        (void)clone_remove(f->mirror.shelf.fd, MIRROR_HELD); /* its key fits no later copy */
    hold_fini(&f->hold);
    f->hold = (struct hold){.is_loaded = true};
}

/* ---- Waiting ---- */

/* The oldest revision to which the name has been rolled back since the hold, if that takes a held
 * change back. 0: there is none; -1: the source cannot tell. */
static int64_t rolled_back_to(struct follower *f, const char *path)
{
    struct source *s = f->source;
    struct store_rollbacks found = {0};

    if (!s->kind->find_rollbacks(s, path, f->hold.record.rev, s->seen, &found))
        return -1;
    return found.first_to < f->hold.record.rev ? found.first_to : 0;
}

/* Holds a newer revision in place of one with a change that is reverted. On a path where names come
 * and go, each has one soon. So without a rollback, this is done only once. */
static void renew(struct follower *f)
{
    if (f->hold.record.renewals == 0 || rolled_back_to(f, f->source->path))
        restart(f, f->hold.record.since_ns, 1);
}

/* The revision at which the name was first seen as it is now. */
static int64_t first_seen(struct follower *f, struct comparison *k, const struct change *x)
{
    char hash[sizeof "0123456789abcdef"];
    struct manifest_entry *state;

    snprintf(hash, sizeof hash, "%016" PRIx64, survey_hash(k, x, x->path));
    state = manifest_add(&f->hold.states, hash);
    state->seen = state->seen ? state->seen : f->newest;
    return state->seen;
}

/* Finds the changes that are reverted, by whichever command. Returns whether there is one. */
static bool update_standing(struct follower *f, struct comparison *k)
{
    struct hold *h = &f->hold;
    const bool continues = h->record.rev && h->states.entries;
    struct manifest now = {0};
    bool has_gone_back;

    for (size_t i = 0; i < k->changes.n; i++) {
        const char *path = k->changes.list[i].path;
        const struct manifest_entry *held = manifest_find(&h->standing, path);
        const int64_t seen = first_seen(f, k, &k->changes.list[i]);

        if (!continues)
            manifest_add(&now, path)->seen = seen;
        else if (held && seen >= held->seen)
            manifest_add(&now, path)->seen = held->seen;
    }
    has_gone_back = continues && HASH_COUNT(now.entries) < HASH_COUNT(h->standing.entries);
    manifest_fini(&h->standing);
    h->standing = now;
    return has_gone_back;
}

/* After a long stop or outage, the held revision may have what was revoked long ago. With --once,
 * each start follows such a stop. */
static bool is_overdue(const struct follower *f)
{
    const struct hold_record *r = &f->hold.record;

    return r->rev && !f->c->option[CLIENT_ONCE] &&
           (clock_boottime_ns() - r->held_ns - ROUND_MAX_NS) / 2 > f->opt.delay_ns;
}

void hold_note_waiting(struct follower *f, struct comparison *k)
{
    struct hold *h = &f->hold;

    if (!h->is_loaded)
        load(f);
    if (h->record.key != key_of(f) || h->record.rev > f->source->seen) {
        hold_fini(h);
        restart(f, f->changed_ns, 0);
    } else if (is_overdue(f)) {
        restart(f, h->record.since_ns, 0);
    } else if (!h->is_loaded) {
        save(f);
    }
    h->is_loaded = true;
    if (update_standing(f, k))
        renew(f);
}

/* If the newest revision is due soon enough, no state that it has replaced needs to arrive. */
int64_t hold_next_ns(const struct follower *f, int64_t newest_ns)
{
    const struct hold_record *r = &f->hold.record;
    const int64_t delay_ns = f->opt.delay_ns;

    if (!r->rev)
        return r->since_ns + delay_ns;
    return (newest_ns - r->since_ns) / 5 <= delay_ns / 2 ? newest_ns : r->held_ns + delay_ns;
}

/* ---- The copy ---- */

static int open_copy(struct follower *f, struct side *out)
{
    out->root = open(place_of(f, ""), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    out->top = f->source->path;
    out->name = COPY;
    out->said = place_of(f, COPY);
    return out->root < 0 ? errno : 0;
}

static int write_copy(struct follower *f, struct comparison *k)
{
    struct side copy = {.root = -1};
    int error = clone_remove(AT_FDCWD, place_of(f, COPY)), status = 0;

    (void)mkdir(place_of(f, ""), 0700);
    if (!error)
        error = mkdir(place_of(f, COPY), 0700) ? errno : open_copy(f, &copy);
    if (!error)
        error = clone_link(k->old->root, k->old->name, copy.root, COPY);
    if (!error)
        status = clone_change(k, &copy);
    side_forget(&copy);
    if (!error && !status)
        error = clone_flush(&k->changes, &copy);
    if (!error && !status)
        f->hold.record.sum = (int64_t)edits_sum(copy.root, COPY);
    side_close(&copy);
    return error ? cannot_write(f, error) : status;
}

int hold_fill(struct follower *f)
{
    struct hold_record *r = &f->hold.record;
    const int64_t now_ns = clock_boottime_ns();
    struct attempt a;
    int status;

    if (r->rev || now_ns < r->since_ns + f->opt.delay_ns)
        return 0;
    status = attempt_compare(f, f->source->seen, ATTEMPT_TO_HOLD, &a);
    if (!status)
        status = write_copy(f, &a.k);
    if (!status)
        (void)update_standing(f, &a.k);
    attempt_fini(&a);
    if (status) {
        restart(f, r->since_ns, r->renewals);
        return status;
    }
    r->rev = f->newest;
    r->held_ns = now_ns;
    save(f);
    return 0;
}

int hold_open(struct follower *f, struct side *out)
{
    const int error = open_copy(f, out);

    if (error || (int64_t)edits_sum(out->root, COPY) != f->hold.record.sum)
        return client_fail(f->c, "its copy in \"%s\" was changed or removed", out->said);
    return 0;
}

/* ---- Taking it ---- */

/* Whether the good copy lacks no change of the name up to that revision. */
static bool is_good_up_to(struct follower *f, const char *path, int64_t rev)
{
    struct store_rollbacks found = {0};

    return f->source->kind->find_rollbacks(f->source, path, mirror_revision(&f->mirror), rev,
                                           &found) &&
           !found.changed;
}

/* Repeats the rollbacks on the held changes, by sparing names. False: that would split a change,
 * since a name has gone back to a state that neither copy has. Nothing else is ever left out. A
 * directory's log has all that is in it, so it counts only for one that is reverted itself. */
static bool spare_rolled_back(struct follower *f, struct changes *changes)
{
    if (!rolled_back_to(f, f->source->path))
        return true;
    for (size_t i = 0; i < changes->n; i++) {
        struct change *x = &changes->list[i];
        const bool stands = manifest_find(&f->hold.standing, x->path);
        const int64_t to = stands && x->type == S_IFDIR && x->kind != CHANGE_REMOVED
                               ? 0
                               : rolled_back_to(f, x->path);

        if (to < 0 || (to > 0 && !is_good_up_to(f, x->path, to)))
            return false;
        x->spared = to > 0;
    }
    return true;
}

/* Whether a change that is to be taken has been reverted by other means than a rollback. */
static bool has_reverted(const struct follower *f, const struct changes *changes)
{
    for (size_t i = 0; i < changes->n; i++)
        if (!changes->list[i].spared && !manifest_find(&f->hold.standing, changes->list[i].path))
            return true;
    return false;
}

static char *cut_last_name(char *path)
{
    char *slash = strrchr(path, '/');

    *(slash ? slash : path) = 0;
    return path;
}

/* A directory stays with a name that stays in it. Nothing is added in the place of what stays, or
 * in a directory that does not come. */
static void spare_dependent(struct client *c, struct changes *changes)
{
    struct manifest needed = {0}, blocked = {0};

    for (size_t i = 0; i < changes->n; i++)
        if (changes->list[i].spared && changes->list[i].kind != CHANGE_CHANGED)
            for (char *p = client_format(c, "%s", changes->list[i].path); *p; cut_last_name(p))
                manifest_add(&needed, p);
    for (size_t i = 0; i < changes->n; i++) {
        struct change *x = &changes->list[i];

        if (x->kind == CHANGE_REMOVED && manifest_find(&needed, x->path))
            x->spared = true;
        if (x->kind == CHANGE_ADDED &&
            (manifest_find(&blocked, x->path) ||
             manifest_find(&blocked, cut_last_name(client_format(c, "%s", x->path)))))
            x->spared = true;
        if (x->spared && x->kind != CHANGE_CHANGED)
            manifest_add(&blocked, x->path);
    }
    manifest_fini(&needed);
    manifest_fini(&blocked);
}

/* Gives the held copy the spared names as the good copy has them. */
static int revert_spared(struct comparison *k)
{
    struct comparison back = {.c = k->c, .old = k->new, .new = k->old};
    int status;

    for (int puts = 0; puts < 2; puts++) {
        for (size_t i = 0; i < k->changes.n; i++) {
            const struct change *x = &k->changes.list[i];

            if (x->spared && puts == (x->kind != CHANGE_ADDED))
                changes_add(&back.changes, x->path, puts ? CHANGE_CHANGED : CHANGE_REMOVED,
                            x->type);
        }
    }
    status = clone_change(&back, k->new);
    side_forget(k->new);
    compare_fini(&back);
    return status;
}

int hold_sift(struct follower *f, struct comparison *k)
{
    int status;

    if (!spare_rolled_back(f, &k->changes))
        restart(f, f->hold.record.since_ns, f->hold.record.renewals);
    else if (has_reverted(f, &k->changes))
        renew(f);
    if (!f->hold.record.rev) {
        compare_fini(k);
        return 0;
    }
    spare_dependent(f->c, &k->changes);
    status = revert_spared(k);
    changes_drop_spared(&k->changes);
    return status;
}

void hold_release(struct follower *f)
{
    struct hold *h = &f->hold;

    if (!h->record.rev) /* it is renewed */
        return;
    for (struct manifest_entry *state = h->states.entries, *next; state; state = next) {
        next = state->hh.next;
        if (state->seen < h->record.rev)
            manifest_remove(&h->states, state);
    }
    restart(f, h->record.held_ns, 0);
}
