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

#define COPY "copy"
#define RECORD "record"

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
    const char *text =
        client_format(f->c, "%s %s %d %u %u %o %o", f->c->words[0], f->mirror.good, o->keeps_owners,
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

/* Leaving out a name that has gone back to an earlier waiting state could split the change that had
 * brought this state. So a newer revision is held instead, but only once, for the sake of the
 * bound. Returns whether it is. */
static bool renew(struct follower *f)
{
    if (f->hold.record.renewals > 0)
        return false;
    restart(f, f->hold.record.since_ns, 1);
    return true;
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

/* Finds the changes that are reverted, by whichever command. Returns whether one of these names
 * still differs from the good copy. */
static bool update_standing(struct follower *f, struct comparison *k)
{
    struct hold *h = &f->hold;
    const bool continues = h->record.rev && h->states.entries;
    struct manifest now = {0};
    bool has_gone_back = false;

    for (size_t i = 0; i < k->changes.n; i++) {
        const char *path = k->changes.list[i].path;
        const struct manifest_entry *held = manifest_find(&h->standing, path);
        const int64_t seen = first_seen(f, k, &k->changes.list[i]);

        if (!continues)
            manifest_add(&now, path)->seen = seen;
        else if (held && seen >= held->seen)
            manifest_add(&now, path)->seen = held->seen;
    }
    for (size_t i = 0; continues && i < k->changes.n; i++)
        has_gone_back = has_gone_back || (manifest_find(&h->standing, k->changes.list[i].path) &&
                                          !manifest_find(&now, k->changes.list[i].path));
    manifest_fini(&h->standing);
    h->standing = now;
    return has_gone_back;
}

void hold_note_waiting(struct follower *f, struct comparison *k)
{
    struct hold *h = &f->hold;

    if (!h->is_loaded)
        load(f);
    if (h->record.key != key_of(f) || h->record.rev > f->source->seen) {
        hold_fini(h);
        restart(f, f->changed_ns, 0);
    } else if (!h->is_loaded) {
        save(f);
    }
    h->is_loaded = true;
    if (update_standing(f, k))
        (void)renew(f);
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

/* It counts as rolled back if the source cannot tell. */
static bool is_rolled_back(struct follower *f, const char *path)
{
    struct source *s = f->source;
    struct store_rollbacks found = {0};

    return !s->kind->find_rollbacks(s, path, f->hold.record.rev, s->seen, &found) ||
           (found.first_to && found.first_to < f->hold.record.rev);
}

/* Spares what is reverted, also if it has been changed again since. Returns whether the log had to
 * tell that of some name. A directory's log has all that is in it, so it must not keep back the
 * directory, or a mode that protects it. */
static bool spare_rolled_back(struct follower *f, struct changes *changes)
{
    const bool has_rollback = is_rolled_back(f, f->source->path);
    bool has_found = false;

    for (size_t i = 0; i < changes->n; i++) {
        struct change *x = &changes->list[i];

        x->spared = !manifest_find(&f->hold.standing, x->path);
        if (!x->spared && has_rollback && (x->type != S_IFDIR || x->kind == CHANGE_REMOVED) &&
            is_rolled_back(f, x->path))
            x->spared = has_found = true;
    }
    return has_found;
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

    if (spare_rolled_back(f, &k->changes) && renew(f)) {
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
