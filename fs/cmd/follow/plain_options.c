/* The way back has to install the good copy as it was installed before, although a restart or
 * SIGHUP may have changed the options since. So a symbolic link in the state directory records
 * "COPY HAS_MODE PRESERVES". Another one, beside each folder of saved originals, has the revision
 * that replaced them. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/base/symlinks.h"
#include "fs/cmd/follow/clone.h"
#include "fs/cmd/follow/plain_internal.h"
#include "fs/cmd/follow/state_dir.h"
#include "fs/cmd/follow/walk.h"

static const char *record_path(const struct plain *p)
{
    return client_format(p->c, "%s/" STATE_DIR_OPTIONS, p->state);
}

const char *plain_saved_path(struct install *in, int64_t saved, const char *path)
{
    return client_format(in->p->c, "%s/saved/%" PRId64 "/%s", in->p->state, saved, path);
}

static const char *replaced_path(const struct plain *p, int64_t saved)
{
    return client_format(p->c, "%s/saved/.%" PRId64 ".revision", p->state, saved);
}

void plain_note_replaced(struct install *in, int64_t saved)
{
    const char *path = replaced_path(in->p, saved);

    (void)unlink(path);
    if (symlink(client_format(in->p->c, "%" PRId64, in->rev), path))
        client_warn("cannot write to \"%s\": %s", in->p->state, strerror(errno));
}

int64_t plain_replaced_at(const struct plain *p, int64_t saved)
{
    const char *text = symlinks_read(p->c, replaced_path(p, saved));

    return text ? strtoll(text, NULL, 10) : 0;
}

static int find_other_mode(struct walk *w, const char *name, mode_t type)
{
    const struct plain *p = w->data;
    struct stat st;

    if (!S_ISREG(type))
        return 0;
    if (fstatat(w->at.fd, name, &st, AT_SYMLINK_NOFOLLOW))
        return errno;
    return (st.st_mode ^ p->opt->file_mode) & (S_IRWXG | S_IRWXO) ? ECANCELED : 0;
}

/* Release 0.6.0 or a crash may have left no record for this copy. Then --mode counts only if all
 * files of the copy have that mode. */
void plain_load_options(struct plain *p, const struct mirror *m)
{
    const char *record = symlinks_read(p->c, record_path(p));
    const size_t len = strlen(m->good);

    if (record && strlen(record) == len + strlen(" 0 0") && !strncmp(record, m->good, len)) {
        p->good_has_mode = record[len + 1] == '1';
        p->good_preserves = record[len + 3] == '1';
        return;
    }
    p->good_preserves = false;
    p->good_has_mode = p->opt->file_mode && *m->good &&
                       !walk(&(struct walk){.enter = find_other_mode, .data = p},
                             mirror_side(m, "").root, m->good);
}

bool plain_has_new_options(const struct plain *p)
{
    return p->c &&
           (p->good_preserves != p->opt->preserves || p->good_has_mode != (p->opt->file_mode != 0));
}

void plain_save_options(struct plain *p, const struct mirror *m)
{
    const char *path, *old, *record;

    if (!p->c)
        return;
    p->good_has_mode = p->opt->file_mode != 0;
    p->good_preserves = p->opt->preserves;
    path = record_path(p);
    old = symlinks_read(p->c, path);
    record = client_format(p->c, "%s %d %d", m->good, p->good_has_mode, p->good_preserves);
    if (old && !strcmp(old, record))
        return;
    if ((old && unlink(path)) || symlink(record, path))
        client_warn("cannot write to \"%s\": %s", p->state, strerror(errno));
    if (!p->good_preserves)
        (void)clone_remove(AT_FDCWD, client_format(p->c, "%s/" STATE_DIR_PERMISSIONS, p->state));
}
