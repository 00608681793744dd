/* Whom the directories of a copy let in, compared with those of the tree. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/follow/follower.h"
#include "fs/cmd/follow/walk.h"

/* Whether the owner of `top` is known to be in that group. */
static bool owner_is_in(const struct stat *top, gid_t gid)
{
    enum { GROUPS_MAX = 1024 };
    const struct passwd *user = top->st_gid == gid ? NULL : getpwuid(top->st_uid);
    gid_t groups[GROUPS_MAX];
    int n = GROUPS_MAX;

    if (!user || getgrouplist(user->pw_name, user->pw_gid, groups, &n) < 0)
        return top->st_gid == gid;
    while (n > 0 && groups[n - 1] != gid)
        n--;
    return n > 0;
}

/* A mode has room for one group. If the copy may have the owners of the tree, `top` gets the group
 * of `above`, with the rights that everybody had. */
static void narrow_to(const struct stat *above, bool keeps_owners, struct stat *top)
{
    const bool group_passes = above->st_mode & S_IXGRP, others_pass = above->st_mode & S_IXOTH;
    const bool has_group = above->st_gid == (top->st_gid == OWNER_ANY ? getegid() : top->st_gid);
    mode_t group = top->st_mode >> 3 & S_IRWXO, others = top->st_mode & S_IRWXO;

    /* Nobody means to keep out root's group alone: that is what chmod o+x leaves. */
    if (others_pass && (group_passes || (above->st_gid == 0 && !has_group)))
        return;
    if (keeps_owners && !others_pass && top->st_uid != above->st_uid &&
        !(group_passes && owner_is_in(top, above->st_gid)))
        top->st_uid = 0;
    if (!has_group)
        group = others = keeps_owners ? group & others : 0;
    top->st_mode &= ~(mode_t)(S_IRWXG | S_IRWXO);
    top->st_mode |= (group_passes ? group << 3 : 0) | (others_pass ? others : 0);
    if (!has_group && top->st_mode & (S_IRWXG | S_IRWXO))
        top->st_gid = above->st_gid;
}

int modes_narrow(const struct follower *f, const struct side *tree, struct stat *top)
{
    const char *path = f->source->path;
    struct side as_it_is = {
        .root = tree->root, .top = tree->top, .name = tree->name, .listing = tree->listing};
    int error = 0;

    for (const char *end = path; !error && end && *end; end = strchr(end + 1, '/')) {
        struct side_entry e;
        struct stat above;

        error =
            side_stat(&as_it_is, client_format(f->c, "%.*s", (int)(end - path), path), &e, &above);
        if (!error)
            narrow_to(&above, f->opt.keeps_owners, top);
    }
    side_forget(&as_it_is);
    return error;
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
