/* The records of a file are named by a hash of its path. HASH.local is an empty file with the local
 * permissions. HASH.given is a symbolic link whose text describes those that the follower gave.
 * HASH.staged is the same for a file that is about to be renamed into place, so that after a crash
 * either file is recognized. HASH.narrowed exists while the local permissions apply only in part.
 */
#include "fs/cmd/follow/preserved.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/base/symlinks.h"
#include "fs/cmd/follow/attrs.h"
#include "fs/cmd/follow/clone.h"
#include "fs/cmd/follow/state_dir.h"

#define LOCAL "local"
#define NARROWED "narrowed"
#define GIVEN "given"
#define STAGED "staged"

static const char *records_dir(struct install *in)
{
    return client_format(in->p->c, "%s/" STATE_DIR_PERMISSIONS, in->p->state);
}

static const char *record_path(struct install *in, const char *path, const char *kind)
{
    return client_format(in->p->c, "%s/" STATE_DIR_PERMISSIONS "/%016" PRIx64 ".%s", in->p->state,
                         listing_hash(path, strlen(path)), kind);
}

static const char *describe(struct install *in, const struct stat *st, uint64_t acl_hash)
{
    return client_format(in->p->c, "%o %u:%u %" PRIx64, st->st_mode & 0777, st->st_uid, st->st_gid,
                         acl_hash);
}

/* Returns "" unless it is a regular file. */
static const char *permissions_of(struct install *in, const struct side_entry *e)
{
    struct stat st;

    if (fstatat(e->dir, e->name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISREG(st.st_mode))
        return "";
    return describe(in, &st, attrs_acl_hash(e));
}

/* ---- Reading ---- */

bool preserved_is_on(const struct install *in)
{
    return in->p->opt->preserves || in->p->good_preserves;
}

static bool record_says(struct install *in, const char *path, const char *kind, const char *text)
{
    const char *recorded = symlinks_read(in->p->c, record_path(in, path, kind));

    return recorded && !strcmp(recorded, text);
}

bool preserved_was_given(struct install *in, const char *path)
{
    return symlinks_read(in->p->c, record_path(in, path, GIVEN));
}

bool preserved_was_narrowed(struct install *in, const char *path)
{
    return symlinks_read(in->p->c, record_path(in, path, NARROWED));
}

const char *preserved_find_local(struct install *in, const char *path, struct stat *st)
{
    const char *record = record_path(in, path, LOCAL);

    if (!lstat(record, st))
        return record;
    record = client_format(in->p->c, "%s/" PLAIN_REMOVED "/%s", in->p->state, path);
    return in->is_way_back && !lstat(record, st) && S_ISREG(st->st_mode) ? record : NULL;
}

/* A file has no record if it was installed without --preserve, or by release 0.7.0. That release
 * may have preserved permissions that merely equal the tree's. So they count as given only if
 * everybody may read the file anyway. */
static bool is_like_good_copy(struct install *in, const char *path, const char *permissions)
{
    const struct manifest_entry *known = manifest_find(&in->p->manifest, path);
    struct side_entry e;
    struct stat good;

    if (!known || side_stat(&in->good, path, &e, &good))
        return false;
    if (in->p->good_preserves && (known->saved || !(good.st_mode & S_IROTH)))
        return false;
    return !strcmp(permissions, describe(in, &good, 0));
}

bool preserved_is_given(struct install *in, const char *path)
{
    struct side_entry e;
    struct stat local;
    const char *permissions = side_find(&in->target, path, &e) ? "" : permissions_of(in, &e);

    if (record_says(in, path, GIVEN, permissions) || record_says(in, path, STAGED, permissions))
        return true;
    if (preserved_was_given(in, path) || preserved_find_local(in, path, &local))
        return false;
    return is_like_good_copy(in, path, permissions);
}

/* ---- Writing ---- */

/* The way back has to work on a full disk too. */
static void warn_of_failure(struct install *in, int error)
{
    if (!in->has_warned_of_records)
        client_warn("cannot record permissions in \"%s\", so files may keep their present ones: %s",
                    records_dir(in), strerror(error));
    in->has_warned_of_records = true;
}

static void remove_record(struct install *in, const char *path, const char *kind)
{
    if (unlink(record_path(in, path, kind)) && errno != ENOENT)
        warn_of_failure(in, errno);
}

void preserved_note_staged(struct install *in, const char *path, const struct side_entry *file)
{
    const char *permissions;

    if (!preserved_is_on(in))
        return;
    permissions = permissions_of(in, file);
    if (record_says(in, path, STAGED, permissions))
        return;
    remove_record(in, path, STAGED);
    if (!*permissions || record_says(in, path, GIVEN, permissions))
        return;
    if (path_make_dir(records_dir(in), 0700) || symlink(permissions, record_path(in, path, STAGED)))
        warn_of_failure(in, errno);
    else
        in->has_unflushed_records = true;
}

void preserved_note_renamed(struct install *in, const char *path)
{
    if (preserved_is_on(in) &&
        rename(record_path(in, path, STAGED), record_path(in, path, GIVEN)) && errno != ENOENT)
        warn_of_failure(in, errno);
}

void preserved_forget_given(struct install *in, const char *path)
{
    if (!preserved_is_on(in))
        return;
    remove_record(in, path, STAGED);
    remove_record(in, path, GIVEN);
}

/* `flush` is fsync or syncfs. 0 or an errno. */
static int flush_records(struct install *in, int (*flush)(int fd))
{
    const int fd = open(records_dir(in), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int error = fd < 0 || flush(fd) ? errno : 0;

    if (fd >= 0)
        close(fd);
    in->has_unflushed_records = false;
    return error;
}

void preserved_flush(struct install *in)
{
    const int error = in->has_unflushed_records ? flush_records(in, fsync) : 0;

    if (error)
        warn_of_failure(in, error);
}

/* 0 or an errno. */
static int record_local(struct install *in, const char *path, const struct side_entry *file)
{
    const struct side_entry record = {.dir = AT_FDCWD, .name = record_path(in, path, LOCAL)};
    const struct side_entry temporary = {.dir = AT_FDCWD, .name = record_path(in, "", "new")};
    struct stat st;
    int error;

    if (!strcmp(permissions_of(in, file), permissions_of(in, &record)))
        return 0;
    error = plain_stat_original(file, &st);
    if (!error)
        error = path_make_dir(records_dir(in), 0700);
    if (!error)
        error = clone_put(&temporary, &st, &(struct buf){0});
    if (!error)
        error = attrs_copy_access(file, &temporary, compare_plain_mode(st.st_mode));
    if (error)
        return error;
    plain_keep_label(file, &temporary);
    in->has_unflushed_records = true;
    return rename(temporary.name, record.name) ? errno : 0;
}

/* `is_needed`: afterwards no file in DIR has these permissions. */
static int record_found(struct install *in, const char *path, bool is_needed)
{
    const bool is_given = preserved_is_given(in, path);
    struct side_entry e;
    struct stat st;
    int error;

    if (side_stat(&in->target, path, &e, &st) || !S_ISREG(st.st_mode))
        return 0;
    if (is_given) {
        preserved_note_staged(in, path, &e);
        preserved_note_renamed(in, path);
        return 0;
    }
    error = record_local(in, path, &e);
    if (error && is_needed && !in->is_way_back)
        return plain_fail(in, "save the permissions of", path, error);
    if (error) {
        warn_of_failure(in, error);
        return 0;
    }
    preserved_forget_given(in, path);
    remove_record(in, path, NARROWED);
    return 0;
}

/* The model may be a saved original, which is not looked at while the file is present. */
static int record_narrowed(struct install *in, const struct step *s)
{
    int error;

    if (!s->is_narrowed || preserved_was_narrowed(in, s->path))
        return 0;
    error = record_local(in, s->path, &(struct side_entry){.dir = AT_FDCWD, .name = s->model_path});
    if (!error && symlink("yes", record_path(in, s->path, NARROWED)))
        error = errno;
    in->has_unflushed_records = true;
    return error ? plain_fail(in, "save the permissions of", s->path, error) : 0;
}

int preserved_record_found(struct install *in)
{
    int status = 0, error;

    if (!preserved_is_on(in))
        return 0;
    for (size_t i = 0; !status && i < in->n_steps; i++)
        if (S_ISREG(in->steps[i].found))
            status = record_found(in, in->steps[i].path, in->steps[i].model != MODEL_FOUND);
    for (size_t i = 0; !status && i < in->n_steps; i++)
        status = record_narrowed(in, &in->steps[i]);
    for (const struct manifest_entry *x = plain_first_removable(in); !status && x; x = x->hh.next)
        if (!x->is_wanted)
            status = record_found(in, x->path, true);
    error = in->has_unflushed_records ? flush_records(in, syncfs) : 0;
    if (error && !in->is_way_back)
        return plain_fail(in, "save the permissions in", "", error);
    if (error)
        warn_of_failure(in, error);
    return status;
}
