/* Warns of directories that let in other users than the files in them suggest. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "fs/cmd/follow/follower.h"
#include "fs/cmd/follow/walk.h"

/* The copy lacks the directories above PATH. */
void modes_warn_of_parent(struct follower *f, struct side *tree, mode_t mode)
{
    const char *path = f->source->path;

    for (const char *slash = strchr(path, '/');
         slash && !f->has_warned_of_parent && mode & (S_ISDIR(mode) ? S_IXOTH : S_IROTH);
         slash = strchr(slash + 1, '/')) {
        const char *above = client_format(f->c, "%.*s", (int)(slash - path), path);
        struct side_entry e;
        struct stat st;

        f->has_warned_of_parent = !side_stat(tree, above, &e, &st) && !(st.st_mode & S_IXOTH);
        if (f->has_warned_of_parent)
            client_warn("in the tree, \"%s\" keeps other users out of \"%s\", but the copy "
                        "lacks that directory: use --mode, or put \"%s\" into a private directory",
                        above, path, f->c->words[1]);
    }
}

/* Release 0.5.0 left the directories above a token's paths open in its copies. So an upgrade can
 * lock a service out, although nobody has changed the tree. */
void modes_warn_of_closing(struct attempt *a)
{
    for (size_t i = 0; i < a->k.changes.n; i++) {
        const struct change *x = &a->k.changes.list[i];
        struct side_entry e;
        struct stat was, now;

        if (x->type == S_IFDIR && !side_stat(&a->new, x->path, &e, &now) && e.listed &&
            e.listed->is_way && !(now.st_mode & S_IXOTH) &&
            !side_stat(&a->old, x->path, &e, &was) && was.st_mode & S_IXOTH)
            client_warn("the copy of \"%s\" now keeps other users out, as the tree does; if a "
                        "service needs the files below, give it chmod o+x in the tree",
                        *x->path ? x->path : ".");
    }
}

/* A directory that was there before the follower has its own mode, and no entry in the manifest. */
static int find_closed(struct walk *w, const char *name, mode_t type)
{
    struct follower *f = w->data;
    const mode_t needed =
        (f->opt.file_mode & S_IRGRP ? S_IXGRP : 0) | (f->opt.file_mode & S_IROTH ? S_IXOTH : 0);
    const char *path = buf_cstr(&w->path);
    struct stat st;

    if (!S_ISDIR(type) || (f->plain.c && !manifest_find(&f->plain.manifest, path)) ||
        fstatat(w->at.fd, name, &st, AT_SYMLINK_NOFOLLOW) || (st.st_mode & needed) == needed)
        return 0;
    buf_printf(&f->warning,
               "the directory \"%s/%s\" has the mode %03o, which shuts out users who may read its "
               "files: set --dir-mode (DIR_MODE)",
               f->plain.c ? f->plain.manifest.root : f->mirror.dir, path, st.st_mode & 0777);
    return ECANCELED;
}

void modes_check_directories(struct follower *f, bool may_log)
{
    const char *before = client_format(f->c, "%s", buf_cstr(&f->warning));

    buf_clear(&f->warning);
    if (f->opt.dir_mode || !(f->opt.file_mode & (S_IRGRP | S_IROTH)) || !*f->mirror.good)
        return;
    (void)walk(&(struct walk){.enter = find_closed, .data = f}, f->mirror.fd, f->mirror.good);
    if (may_log && f->warning.len && strcmp(before, buf_cstr(&f->warning)) != 0)
        client_warn("%s", buf_cstr(&f->warning));
}
