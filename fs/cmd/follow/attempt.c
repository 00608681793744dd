/* Finds what a revision would change in the good copy. */
#include <errno.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/endpoint/listed.h"
#include "fs/cmd/files/save.h"
#include "fs/cmd/follow/built.h"
#include "fs/cmd/follow/finished.h"
#include "fs/cmd/follow/follower.h"

bool attempt_keeps_built(const struct follower *f)
{
    return !f->plain.c && f->opt.reload.command && built_exists(&f->mirror);
}

/* ---- Unfinished files. The copy keeps the content that it has of them. ---- */

/* A side in .quorum/at knows nothing of writers, so the member is asked. */
static int find_unfinished(struct follower *f, int64_t rev, const struct path_listing *names,
                           struct attempt *a)
{
    struct side asked = {.root = -1, .top = ""};
    const int error =
        a->new.listing || !names->n
            ? 0
            : listed_open_names(f->c, names, 0, &(struct revision_query){.rev = rev}, &asked);

    for (size_t i = 0; !error && i < names->n; i++) {
        const struct path_entry *e =
            path_listing_find(a->new.listing ? a->new.listing : asked.listing, names->list[i].path);

        if (!e || !e->unfinished_ns)
            continue;
        client_memory(path_listing_put(
            &a->unfinished,
            &(struct path_entry){.path = e->path, .unfinished_ns = e->unfinished_ns}));
        source_note_unfinished(f->source, e->path, e->unfinished_ns);
    }
    side_close(&asked);
    return error ? compare_unreadable(&a->k, &a->new, f->source->path, error) : 0;
}

static bool brings_file(const struct change *x)
{
    return x->type == S_IFREG && x->kind != CHANGE_REMOVED;
}

static int skip_unfinished(struct follower *f, int64_t rev, struct attempt *a, bool needs_stand_ins)
{
    struct changes *changes = &a->k.changes;
    struct path_listing names = {0};
    int status;

    for (size_t i = 0; !a->one_file.n && i < changes->n; i++)
        if (brings_file(&changes->list[i]))
            client_memory(
                path_listing_add(&names, &(struct path_entry){.path = changes->list[i].path}));
    status = find_unfinished(f, rev, &names, a);
    path_listing_fini(&names);
    if (!status && needs_stand_ins)
        status = finished_find_stand_ins(f, rev, a);
    for (struct change *x = changes->list; a->unfinished.n && x < changes->list + changes->n; x++)
        x->spared = x->spared || a->one_file.n ||
                    (brings_file(x) && path_listing_find(&a->unfinished, x->path));
    changes_drop_spared(changes);
    return status;
}

/* ---- Comparing ---- */

/* Makes the new side a directory that has only this file. */
static int wrap_file(struct follower *f, struct attempt *a, const struct side_entry *e,
                     const struct stat *st, const char *name)
{
    struct buf *content = &a->k.new_bytes;
    const int error = side_content(e, st->st_mode, content);
    const struct path_entry dir = {.path = client_format(f->c, "%s", f->source->path),
                                   .mode = S_IFDIR | 0755};
    const struct path_entry file = {.path = client_keep(f->c, path_concat(dir.path, name)),
                                    .mode = st->st_mode,
                                    .uid = st->st_uid,
                                    .gid = st->st_gid,
                                    .size = content->len,
                                    .hash = listing_hash(content->data, content->len),
                                    .content = content->data};

    if (error)
        return compare_unreadable(&a->k, &a->new, dir.path, error);
    client_memory(path_listing_add(&a->one_file, &dir));
    client_memory(path_listing_add(&a->one_file, &file));
    side_close(&a->new);
    a->new.listing = &a->one_file;
    return 0;
}

static int open_tree(struct follower *f, int64_t rev, enum attempt_kind kind,
                     const struct path_listing *stand_ins, struct attempt *a)
{
    struct source *s = f->source;
    int status = s->kind->open(s, rev, source_compares_all(s), &a->new), error;
    const char *name = NULL;
    struct side_entry e;
    struct stat st;

    if (status)
        return status;
    if (kind == ATTEMPT_FINISHED || stand_ins)
        finished_substitute(s, kind == ATTEMPT_FINISHED ? rev : 0, stand_ins, &a->new);
    error = side_stat(&a->new, s->path, &e, &st);
    if (error && error != ENOENT)
        return compare_unreadable(&a->k, &a->new, s->path, error);
    if (error || !(S_ISDIR(st.st_mode) || (f->plain.c && S_ISREG(st.st_mode))))
        return client_fail(
            f->c, "there is no %s \"%s\" in the tree%s",
            f->plain.c ? "file or directory" : "directory", *s->path ? s->path : f->c->words[0],
            !error && S_ISREG(st.st_mode)
                ? "; to follow a single file, give --plain. If the destination is meant as a file "
                  "name, first rmdir the empty directory of that name"
                : "");
    error = f->opt.file_mode ? 0 : modes_narrow(f, &a->new, &st);
    if (error)
        return compare_unreadable(&a->k, &a->new, s->path, error);
    if (S_ISDIR(st.st_mode)) {
        a->new.narrowed = s->path;
        a->new.narrow.mode = st.st_mode;
        a->new.narrow.owner = (struct owner){st.st_uid, st.st_gid};
    }
    status = f->plain.c ? plain_find_root(&f->plain, S_ISREG(st.st_mode), &name) : 0;
    if (!status && S_ISREG(st.st_mode))
        status = find_unfinished(
            f, rev,
            &(struct path_listing){
                .list = &(struct path_entry){.path = client_format(f->c, "%s", s->path)}, .n = 1},
            a);
    if (status || !S_ISREG(st.st_mode))
        return status;
    /* An entry lasts only until the next lookup. */
    error = side_stat(&a->new, s->path, &e, &(struct stat){0});
    return error ? compare_unreadable(&a->k, &a->new, s->path, error)
                 : wrap_file(f, a, &e, &st, name);
}

/* One that an earlier release has delivered goes at its next change. */
static void skip_swap_files(struct changes *changes)
{
    for (size_t i = 0; i < changes->n; i++) {
        struct change *x = &changes->list[i];

        if (x->type == S_IFDIR || !save_is_swap_file(x->path))
            continue;
        x->spared = x->kind == CHANGE_ADDED;
        x->kind = CHANGE_REMOVED;
    }
    changes_drop_spared(changes);
}

/* Whether DIR has no local edits, and only a few files change. */
static bool is_small(struct plain *p, const struct changes *changes)
{
    enum { FEW = 1000 };

    for (size_t i = 0; i < changes->n; i++)
        if (i == FEW || changes->list[i].type == S_IFDIR)
            return false;
    return dir_watch_read(&p->watch, &p->manifest) && !p->watch.touched.entries;
}

/* A user's files get the group of a setgid DIR, which was chosen as one of --owner is. */
static bool narrows_group(const struct follower *f)
{
    struct stat st;

    return f->opt.has_default_group && !f->opt.file_mode &&
           (geteuid() == 0 || stat(f->c->words[1], &st) || !(st.st_mode & S_ISGID));
}

/* Without `stand_ins` it looks for those that are needed. */
static int compare_revision(struct follower *f, int64_t rev, enum attempt_kind kind,
                            const struct path_listing *stand_ins, struct attempt *a)
{
    struct source *s = f->source;
    struct side_entry e;
    struct stat st;
    int status;

    if (source_compares_all(s)) {
        dir_watch_stop(&f->plain.watch);
        mirror_begin_anew(&f->mirror);
    }
    *a = (struct attempt){.old = mirror_side(&f->mirror, s->path),
                          .new = {.root = -1,
                                  .top = "",
                                  .owner = f->opt.keeps_owners ? NULL : &f->opt.owner,
                                  .narrows_group = narrows_group(f),
                                  .file_mode = f->opt.file_mode,
                                  .dir_mode = f->opt.dir_mode,
                                  .is_open_to_owner = geteuid() != 0}};
    a->k = (struct comparison){
        .c = f->c, .old = &a->old, .new = &a->new, .owners = true, .plain = true};
    if (!source_compares_all(s) && side_stat(&a->old, s->path, &e, &st)) {
        source_forget_touched(s, true);
        return compare_revision(f, rev, kind, stand_ins, a);
    }
    status = kind == ATTEMPT_HELD ? hold_open(f, &a->new) : open_tree(f, rev, kind, stand_ins, a);
    if (!status)
        status = source_compares_all(s) ? compare(&a->k, s->path, true)
                                        : patch_compare(&s->touched, &a->k);
    if (!status && kind != ATTEMPT_HELD && !a->one_file.n)
        skip_swap_files(&a->k.changes);
    if (!status && kind != ATTEMPT_HELD)
        status = skip_unfinished(f, rev, a, !stand_ins);
    if (!status && kind != ATTEMPT_HELD && s->kind->keep_vanished)
        s->kind->keep_vanished(s, &a->new, &a->k.changes);
    if (!status && kind != ATTEMPT_TO_HOLD && source_compares_all(s) && attempt_keeps_built(f))
        built_filter(&f->mirror, &a->k);
    /* New options take the way of a new revision, so that a failed reload undoes them. */
    if (!status && a->k.changes.n == 0 && plain_has_new_options(&f->plain))
        changes_add(&a->k.changes, s->path, CHANGE_CHANGED, S_IFDIR);
    changes_prefetch(&a->new, &a->k.changes);
    return status;
}

/* Only a listing can take stand-ins, and that has all of the path. */
static int compare_finished(struct follower *f, int64_t rev, enum attempt_kind kind,
                            struct attempt *a)
{
    int status = compare_revision(f, rev, kind, NULL, a);
    struct path_listing stand_ins = a->stand_ins, unfinished = a->unfinished;

    if (status || !stand_ins.n)
        return status;
    a->stand_ins = a->unfinished = (struct path_listing){0};
    attempt_fini(a);
    source_forget_touched(f->source, true);
    status = compare_revision(f, rev, kind, &stand_ins, a);
    path_listing_fini(&stand_ins);
    path_listing_fini(&a->unfinished);
    a->unfinished = unfinished;
    return status;
}

/* While DIR is watched, the rounds do not look for edits of the hidden copy. That has to be made up
 * for before all of that copy is installed. */
int attempt_compare(struct follower *f, int64_t rev, enum attempt_kind kind, struct attempt *a)
{
    const int status = compare_finished(f, rev, kind, a);

    if (status || !f->plain.watch.is_on || is_small(&f->plain, &a->k.changes))
        return status;
    dir_watch_stop(&f->plain.watch);
    if (!mirror_is_edited(&f->mirror))
        return 0;
    attempt_fini(a);
    source_forget_touched(f->source, true);
    return compare_finished(f, rev, kind, a);
}

/* The tree is the same after a removal and after the rollback of a new file. So the log has to say
 * that the last change of the name went back behind the revision that replaced the original. */
void attempt_find_taken_back(struct follower *f, const struct comparison *k, int64_t rev)
{
    struct source *s = f->source;

    for (size_t i = 0; i < k->changes.n; i++) {
        const struct change *x = &k->changes.list[i];
        struct manifest_entry *known =
            manifest_find(&f->plain.manifest, side_below(k->old, x->path));
        struct store_rollbacks found = {0};

        if (x->kind == CHANGE_REMOVED && known && known->saved)
            known->is_taken_back =
                s->kind->find_rollbacks(s, x->path, mirror_revision(&f->mirror), rev, &found) &&
                found.last_to && found.last_to < plain_replaced_at(&f->plain, known->saved);
    }
}

void attempt_fini(struct attempt *a)
{
    compare_fini(&a->k);
    side_forget(&a->old);
    side_close(&a->new);
    path_listing_fini(&a->one_file);
    path_listing_fini(&a->unfinished);
    path_listing_fini(&a->stand_ins);
}
