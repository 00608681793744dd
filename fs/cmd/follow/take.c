/* Puts a revision into use: check, switch and reload, and the way back if one of them fails. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "fs/cmd/files/owner.h"
#include "fs/cmd/follow/built.h"
#include "fs/cmd/follow/clone.h"
#include "fs/cmd/follow/follower.h"
#include "fs/cmd/follow/survey.h"
#include "fs/cmd/follow/walk.h"
#include "store/base/clock.h"

static void add_names(struct manifest *names, const struct comparison *k)
{
    for (size_t i = 0; i < k->changes.n; i++)
        manifest_add(names, side_below(k->old, k->changes.list[i].path));
}

static int add_walked(struct walk *w, const char *name, mode_t type)
{
    (void)name, (void)type;
    manifest_add(w->data, buf_cstr(&w->path));
    return 0;
}

/* For when it is not known what the service has loaded. */
void take_note_all_changed(struct follower *f)
{
    struct walk w = {.enter = add_walked, .data = &f->changed};
    char copy[MIRROR_NAME_SIZE] = "";

    if (readlinkat(f->mirror.fd, MIRROR_DATA, copy, sizeof copy - 1) < 0 ||
        walk(&w, f->mirror.fd, copy))
        client_warn("cannot list the local copy, so QUORUMFS_CHANGES may lack some files for the "
                    "reload command");
}

static int check(struct follower *f, const struct comparison *k, int64_t rev)
{
    const char *dir = client_format(f->c, "%s/%s", f->mirror.shelf.path, f->mirror.next);
    struct manifest names = {0};
    int status;

    add_names(&names, k);
    status = hook_run(f->c, &f->opt.check, dir, rev, &names);
    manifest_fini(&names);
    return status;
}

/* A service that the way back has started again outlives a timeout, since nothing follows. */
static int reload(struct follower *f, int64_t rev)
{
    const char *root = f->plain.manifest.root;
    int status;

    f->opt.reload.spares_daemons = rev <= mirror_revision(&f->mirror);
    status = hook_run(f->c, &f->opt.reload, root ? root : f->mirror.dir, rev, &f->changed);
    if (!status)
        manifest_fini(&f->changed);
    return status;
}

int take_good(struct follower *f, bool must_reload)
{
    struct mirror *m = &f->mirror;
    const int status = plain_restore(&f->plain, m);

    if (must_reload || f->plain.needs_reload) {
        const bool has_failed = reload(f, mirror_revision(m)) != 0;

        f->owed_ns = f->owes_reload ? f->owed_ns : clock_boottime_ns();
        f->owes_reload = has_failed;
    }
    if (f->owes_reload)
        return OPTS_EXIT_FAILED;
    if (status)
        plain_note_reload(&f->plain);
    else
        plain_confirm(&f->plain, m);
    mirror_has_gone_back(m);
    return status;
}

/* There is no good copy. True: DIR is as it was before, and is reloaded. If that reload fails too,
 * the service may need the new files to start, so they stay unless they replace others. */
static bool go_back_to_originals(struct follower *f)
{
    bool has_changed, has_restored;

    if (!f->plain.c || plain_uninstall(&f->plain, &has_changed, &has_restored) || !has_changed)
        return false;
    if (!f->plain.needs_reload || !reload(f, 0)) {
        plain_note_reload(&f->plain);
        return true;
    }
    if (!has_restored)
        (void)plain_install(&f->plain, &f->mirror, NULL);
    return false;
}

bool take_go_back(struct follower *f, const struct comparison *k)
{
    struct mirror *m = &f->mirror;
    const bool needs_reload = !k || (!f->plain.c && mirror_has_switched(m));

    if (!*m->good)
        return go_back_to_originals(f);
    if (!k)
        take_note_all_changed(f);
    else if (needs_reload)
        add_names(&f->changed, k);
    if (mirror_go_back(m, k))
        return false;
    if (!k)
        take_note_all_changed(f);
    return !take_good(f, needs_reload);
}

int64_t take_restored_second(struct follower *f)
{
    const int64_t second = f->plain.c ? f->plain.restored_s : f->mirror.restored_s;

    f->plain.restored_s = f->mirror.restored_s = 0;
    return second;
}

/* A failed reload disturbs the service. So it is tried again only if the good copy could not be
 * reloaded either: then the revision is not to blame. */
int take_revision(struct follower *f, struct comparison *k, int64_t rev, bool *for_good)
{
    struct mirror *m = &f->mirror;
    int status;

    if (!f->plain.c && !f->refusal.len)
        owner_warn_of_readers(k, k->old, "--mode or --dir-mode sets another mode");
    clone_await_end_of_second(take_restored_second(f));
    status = mirror_prepare(m, k, rev);
    if (!status) {
        survey_warn_of_links(k);
        status = check(f, k, rev);
    }
    if (status)
        return status;
    attempt_find_taken_back(f, k, rev);
    status = mirror_switch(m, k);
    if (!status)
        status = plain_install(&f->plain, m, k);
    if (status) {
        (void)take_go_back(f, k);
        return status;
    }
    add_names(&f->changed, k);
    status = reload(f, rev);
    if (!status && f->opt.reload.command && !f->plain.c)
        built_record(m, k);
    if (!status)
        status = mirror_confirm(m, f->plain.watch.is_on ? k : NULL);
    if (status) {
        *for_good = take_go_back(f, k);
        f->awaits_service = !*m->good && !*for_good;
        return status;
    }
    plain_confirm(&f->plain, m);
    plain_save_options(&f->plain, &f->mirror);
    f->owes_reload = false;
    printf("revision %" PRId64 " is in use\n", rev);
    return 0;
}
