#include "replica/apply/aside.h"

#include <stdlib.h>

#include "replica/member.h"
#include "store/aside.h"
#include "store/base/failpoint.h"
#include "store/base/log.h"

static int save(struct replica *r, const char *old_dir, struct buf *why)
{
    unsigned number;
    const int err = store_set_aside(old_dir, r->dir.path, &number, why);

    if (err)
        return err;
    atomic_store(&r->applier.aside, number);
    log_warn("replica",
             "the old database differs from the cluster's, and is kept in \"%s/" STORE_ASIDE
             "%u\"; it may have writes that the cluster lacks: read it with quorumfs restore",
             r->dir.pin.name, number);
    return 0;
}

int aside_save_current(struct replica *r, const char *new_dir, const char *new_name,
                       struct buf *why)
{
    bool has_diverged = atomic_load(&r->applier.has_diverged);
    int err = 0;

    if (r->id.is_reader || FAILPOINT("replica.aside.off"))
        return 0;
    if (!has_diverged && new_dir)
        err = store_has_diverged(r->dir.path, new_dir, new_name, &has_diverged);
    if (!err && has_diverged)
        err = save(r, r->dir.path, why);
    if (has_diverged)
        r->install.was_set_aside = true;
    if (!err)
        atomic_store(&r->applier.has_diverged, false);
    return err;
}

int aside_save_replaced(struct replica *r, struct buf *why)
{
    char *old_dir = path_join(r->dir.path, DIR_REPLACED);
    bool has_diverged = false;
    int err = old_dir ? store_has_diverged(old_dir, r->dir.path, NULL, &has_diverged) : QE_NOMEM;

    if (err)
        buf_printf(why, "cannot compare its database with the new one: %s", qfs_strerror(err));
    else if (has_diverged)
        err = save(r, old_dir, why);
    free(old_dir);
    return err;
}

/* The store thread may set another one aside meanwhile. */
void aside_look(struct replica *r)
{
    unsigned known = atomic_load(&r->applier.aside);

    atomic_compare_exchange_strong(&r->applier.aside, &known, store_find_aside(r->dir.path));
}

int aside_warn(struct replica *r, struct buf *out)
{
    const unsigned number = atomic_load(&r->applier.aside);

    if (!number)
        return 0;
    return buf_printf(out,
                      "the database in \"" STORE_ASIDE "%u\" of the data directory may have writes "
                      "that the cluster lacks: read it with quorumfs restore, and then remove it\n",
                      number);
}
