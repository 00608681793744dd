/* The file .quorum/delays, which any user may read. A worker takes out of the answer to its status
 * poll (readers.c) the paths that this user could not find. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/control/today.h"
#include "fs/mount/control/tree.h"
#include "fs/mount/wait/work.h"
#include "store/base/text.h"

struct opening {
    fuse_ino_t node;
    struct fuse_file_info fi;
    struct perm who;
    struct buf all, shown;
    bool is_partial; /* a line of the present follower is left out */
};

static bool allows(const struct perm *who, const struct store_attr *dir, unsigned want)
{
    return perm_allows(who, dir->mode, dir->uid, dir->gid, want);
}

/* How many bytes of an escaped path the user gets. It is cut at a directory that they may not list,
 * and behind a name that is missing. QE_ACCES: it leads into a directory that they may not enter.
 */
static int visible_length(struct store_reader *reader, const struct perm *who, const char *path,
                          size_t len, size_t *out)
{
    char name[3 * STORE_NAME_MAX + 1];
    struct store_attr a;
    bool is_listed = true;
    int err = store_getattr(reader, STORE_HEAD, STORE_ROOT_INO, &a);

    *out = 0;
    for (size_t at = 0; !err && S_ISDIR(a.mode);) {
        size_t n;

        if (!allows(who, &a, PERM_SEARCH))
            return QE_ACCES;
        if (at >= len)
            break;
        n = strcspn(path + at, "/\t");
        is_listed = is_listed && allows(who, &a, PERM_READ);
        *out = is_listed ? at + n : *out;
        if (n >= sizeof name)
            break;
        memcpy(name, path + at, n);
        name[n] = 0;
        text_unescape(name);
        err = store_lookup(reader, STORE_HEAD, a.ino, name, strlen(name), &a);
        at += n + 1;
    }
    return err == QE_NOENT || err == QE_NAMETOOLONG || err == QE_INVAL ? 0 : err;
}

static int show_line(struct opening *o, struct store_reader *reader, const char *line)
{
    enum { PATH = 6 };
    const char *path = line;
    size_t len, visible;
    int err;

    for (int i = 0; i < PATH; i++) {
        path = strchr(path, '\t');
        if (!path) /* a machine is away */
            return buf_printf(&o->shown, "%s\n", line);
        path++;
    }
    len = strcspn(path, "\t");
    err = visible_length(reader, &o->who, path, len, &visible);
    o->is_partial = o->is_partial || err == QE_ACCES;
    if (err)
        return err == QE_ACCES ? 0 : err;
    return buf_printf(&o->shown, "%.*s%s\n", (int)((size_t)(path - line) + visible), line,
                      path + len);
}

/* Takes the lines that have the same first field. The last one that is shown says if any is not. */
static int show_follower(struct opening *o, struct store_reader *reader, char **rest)
{
    const char *first = *rest;
    const size_t before = o->shown.len, len = strcspn(first, "\t\n") + 1;
    int err = 0;

    o->is_partial = false;
    while (!err && *rest && !strncmp(*rest, first, len))
        err = show_line(o, reader, strsep(rest, "\n"));
    if (err || !o->is_partial || o->shown.len == before)
        return err;
    o->shown.len--;
    return buf_printf(&o->shown, "\t\t\tpartial\n");
}

static int make_text(struct fs *fs, struct store_reader *reader, void *data)
{
    struct opening *o = data;
    int err = buf_append(&o->all, "", 1);

    for (char *rest = (char *)o->all.data; !err && rest && *rest;)
        err = work_stopping(fs) ? QE_SHUTDOWN : show_follower(o, reader, &rest);
    return err;
}

static void opened(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct opening *o = data;

    (void)fs, (void)rev, (void)ino;
    if (req && err)
        fuse_reply_err(req, fs_errno(err));
    else if (req)
        control__reply_text(req, o->node, &o->fi, &o->shown);
    buf_fini(&o->all);
    buf_fini(&o->shown);
    perm_fini(&o->who);
    free(o);
}

/* A mount whose kernel checks no permissions shows all, as its tree does. */
void control__reply_delays(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi,
                           struct buf *text)
{
    struct fs *fs = fs_of(req);
    struct opening *o = calloc(1, sizeof *o);
    int err;

    if (!o) {
        buf_fini(text);
        fuse_reply_err(req, ENOMEM);
        return;
    }
    o->node = node;
    o->fi = *fi;
    buf_move(&o->all, text);
    err = fs->opt->default_permissions ? perm_of(req, &o->who) : 0;
    if (err)
        opened(fs, req, err, 0, 0, o);
    else
        work_start_long(fs, make_text, req, opened, o);
}
