/* The member unpacks an archive much quicker than it takes single files. It also leaves a file
 * alone if its content is the same. */
#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/endpoint/events.h"
#include "fs/cmd/endpoint/mount/control.h"
#include "fs/cmd/endpoint/mount/txn.h"
#include "fs/common/libarchive.h"

enum { BLOCK_BYTES = 128 << 10 };

int mount_explain_refusal(struct update *u, int error)
{
    static const char conflict[] = "conflict ", failed[] = "failed ", archive[] = "tree.tar: ";
    struct client *c = u->c;
    const char *said = mount_read(c, u->txn->dir, "status");

    u->has_conflict = said && !strncmp(said, conflict, strlen(conflict));
    if (u->has_conflict)
        return client_fail(c, "nothing was changed: \"%s\" has changed meanwhile; try again",
                           said + strlen(conflict));
    if (said && !strncmp(said, failed, strlen(failed))) {
        said += strlen(failed);
        said += strncmp(said, archive, strlen(archive)) ? 0 : strlen(archive);
        return client_fail(c, "nothing was changed: %s", said);
    }
    return client_fail(c, "nothing was changed: %s", client_strerror(error));
}

/* ---- The archive ---- */

struct packing {
    struct update *u;
    struct comparison *k;
    struct archive *archive;
    struct archive_entry *entry;
    const char *top;
    struct update_source source;
};

/* tree.tar decodes %HH in the name of an attribute, after libarchive has undone its own coding. */
static void add_xattr(struct archive_entry *entry, const struct side_xattr *x)
{
    char name[3 * XATTR_NAME_MAX + 1], *to = name;

    for (const char *p = x->name; *p && p < x->name + XATTR_NAME_MAX; p++) {
        *to++ = *p;
        if (*p == '%')
            to = stpcpy(to, "25");
    }
    *to = 0;
    libarchive.archive_entry_xattr_add_entry(entry, name, x->value, x->len);
}

static void describe(struct packing *p, const char *path, const struct stat *st)
{
    struct side_xattr x;

    libarchive.archive_entry_clear(p->entry);
    libarchive.archive_entry_copy_pathname(p->entry, path);
    libarchive.archive_entry_set_mode(p->entry, st->st_mode);
    libarchive.archive_entry_set_uid(p->entry, st->st_uid);
    libarchive.archive_entry_set_gid(p->entry, st->st_gid);
    libarchive.archive_entry_set_mtime(p->entry, st->st_mtim.tv_sec, st->st_mtim.tv_nsec);

    libarchive.archive_entry_set_size(p->entry,
                                      S_ISREG(st->st_mode) ? (la_int64_t)p->source.content.len : 0);
    if (S_ISLNK(st->st_mode))
        libarchive.archive_entry_copy_symlink(p->entry, buf_cstr(&p->source.content));
    for (size_t at = 0; side_next_xattr(&p->source.xattrs, &at, &x);)
        add_xattr(p->entry, &x);
}

/* The commit then fails if somebody else changes that name, as it does for those in the archive. */
static int look_at(struct update *u, const char *path)
{
    struct side_entry e;
    struct stat st;
    const int error = side_stat(&u->tree, path, &e, &st);

    return error ? update_fail(u, "look at", path, error) : 0;
}

/* A SRC from `mktemp -d` has the mode 0700 without being a secret. Another user's DEST keeps its
 * mode and group anyway. The archive gets these, so tree.tar takes nothing below for private. */
static void keep_foreign_mode(struct update *u, const char *path, struct stat *st)
{
    struct side_entry e;
    struct stat dest;

    if (geteuid() != 0 && !side_stat(&u->tree, path, &e, &dest) && S_ISDIR(dest.st_mode) &&
        dest.st_uid != geteuid()) {
        st->st_mode = dest.st_mode;
        st->st_gid = dest.st_gid;
    }
}

static int pack_one(struct packing *p, const struct change *x)
{
    struct side_entry e;
    struct stat st;
    int status;

    if (x->same && !side_stat(p->k->new, x->path, &e, &st) &&
        ((st.st_mode & S_ISGID) || st.st_size > p->u->max_value))
        return look_at(p->u, x->path); /* the archive might take that bit away, or be refused */
    status = update_read_source(p->u, p->k, x, &p->source);
    if (status)
        return status;
    st = p->source.st;
    if (S_ISDIR(st.st_mode) && strcmp(x->path, p->top) == 0)
        keep_foreign_mode(p->u, x->path, &st);
    describe(p, x->path, &st);
    if (libarchive.archive_write_header(p->archive, p->entry) < ARCHIVE_WARN ||
        (S_ISREG(st.st_mode) && p->source.content.len > 0 &&
         libarchive.archive_write_data(p->archive, p->source.content.data, p->source.content.len) <
             0))
        return mount_explain_refusal(p->u, libarchive.archive_errno(p->archive));
    return 0;
}

/* An archive cannot change the root. */
static bool is_packed(const struct change *x)
{
    return x->kind != CHANGE_REMOVED && *x->path;
}

static int pack_all(struct packing *p, int fd)
{
    const struct changes *changes = &p->k->changes;
    int status = 0;

    if (libarchive.archive_write_set_format_pax(p->archive) ||
        libarchive.archive_write_set_options(p->archive,
                                             "hdrcharset=BINARY,xattrheader=LIBARCHIVE") ||
        libarchive.archive_write_set_bytes_per_block(p->archive, BLOCK_BYTES) ||
        libarchive.archive_write_set_bytes_in_last_block(p->archive, 1) ||
        libarchive.archive_write_open_fd(p->archive, fd))
        return client_fail(p->u->c, "cannot begin an archive: %s",
                           libarchive.archive_error_string(p->archive));
    for (size_t i = 0; !status && i < changes->n; i++) {
        status = is_packed(&changes->list[i]) ? pack_one(p, &changes->list[i]) : 0;
        p->k->progress->done += !changes->list[i].same;
    }
    if (!status && libarchive.archive_write_close(p->archive))
        status = mount_explain_refusal(p->u, libarchive.archive_errno(p->archive));
    return status;
}

static int send_archive(struct update *u, struct comparison *k, const char *top)
{
    struct packing p = {.u = u, .k = k, .top = top};
    const char *file = client_format(u->c, "%s/tree.tar", u->txn->dir);
    int fd, status, tries = 0;

    if (libarchive_load(u->c->why))
        return OPTS_EXIT_FAILED;
    do
        fd = open(file, O_WRONLY | O_CLOEXEC);
    while (fd < 0 && errno == EBUSY && mount_await_turn(&tries));
    if (fd < 0)
        return mount_explain_refusal(u, errno);
    p.archive = client_memory(libarchive.archive_write_new());
    p.entry = client_memory(libarchive.archive_entry_new());
    status = pack_all(&p, fd);
    libarchive.archive_entry_free(p.entry);
    libarchive.archive_write_free(p.archive); /* after a failure the transaction is not committed */
    buf_fini(&p.source.content);
    buf_fini(&p.source.xattrs);
    if (close(fd) && !status)
        status = mount_explain_refusal(u, errno);
    return status;
}

/* ---- Read-only directories ----
 *
 * Their owner may change what is in them, as with rsync. They are writable meanwhile, which nobody
 * sees outside the transaction. */

static bool is_own_and_read_only(const struct stat *st)
{
    return geteuid() != 0 && st->st_uid == geteuid() && !(st->st_mode & S_IWUSR);
}

static bool must_open(struct update *u, const struct change *x)
{
    struct side_entry e;
    struct stat st;

    return geteuid() != 0 && x->kind == CHANGE_CHANGED && x->type == S_IFDIR &&
           !side_stat(&u->tree, x->path, &e, &st) && is_own_and_read_only(&st);
}

/* Opening such a directory is a change, which must not be made if nothing in it differs. */
bool mount_needs_same(struct update *u, const struct changes *changes)
{
    for (size_t i = 0; i < changes->n; i++)
        if (must_open(u, &changes->list[i]))
            return true;
    return false;
}

/* Whether a name in the directory at this index is added, changed or removed. */
static bool entries_differ(const struct changes *changes, size_t dir)
{
    const char *path = changes->list[dir].path;

    for (size_t i = dir + 1; i < changes->n && path_is_within(changes->list[i].path, path); i++) {
        const struct change *x = &changes->list[i];

        if (!x->same && !strchr(x->path + strlen(path) + 1, '/'))
            return true;
    }
    return false;
}

/* The archive has these directories, and gives them their modes at its end. */
static int open_directories(struct update *u, struct changes *changes)
{
    for (size_t i = 0; i < changes->n; i++) {
        struct change *x = &changes->list[i];
        struct side_entry e;
        struct stat st;
        int error;

        if (!must_open(u, x) || !entries_differ(changes, i))
            continue;
        error = side_stat(&u->tree, x->path, &e, &st);
        if (error || fchmodat(e.dir, e.name, (st.st_mode & 07777) | S_IWUSR, 0))
            return update_fail(u, "write to", x->path, error ? error : errno);
        x->same = false;
    }
    return 0;
}

/* The archive does not have a directory that is to be removed. So that is opened here, if
 * `may_open`. It is closed again, since it may stay for the sake of an excluded name. 0 or an
 * errno. */
static int remove_name(struct update *u, const struct change *x, bool may_open)
{
    const int flags = x->type == S_IFDIR ? AT_REMOVEDIR : 0;
    struct side_entry e;
    struct stat dir;
    int error = side_find(&u->tree, x->path, &e);

    if (!error && x->type == S_IFREG)
        (void)mount_note_lease(u, &e);
    if (error || !unlinkat(e.dir, e.name, flags))
        return error;
    error = errno;
    if (error != EACCES || !may_open || fstat(e.dir, &dir) || !is_own_and_read_only(&dir))
        return error;
    if (fchmodat(e.dir, ".", (dir.st_mode & 07777) | S_IWUSR, 0) ||
        unlinkat(e.dir, e.name, flags) || fchmodat(e.dir, ".", dir.st_mode & 07777, 0))
        return errno;
    return 0;
}

/* ---- Staging ---- */

int mount_stage(struct update *u, struct comparison *k)
{
    const char *top = u->path;
    bool sends = false;
    const int status = open_directories(u, &k->changes);

    if (status)
        return status;
    for (size_t i = k->changes.n; i-- > 0;) {
        const struct change *x = &k->changes.list[i];
        const bool is_below = path_is_within(x->path, top) && strcmp(x->path, top) != 0;
        const int error = x->kind == CHANGE_REMOVED ? remove_name(u, x, is_below) : 0;

        if (error)
            return update_fail(u, "remove", x->path, error);
        sends = sends || is_packed(x);
    }
    side_forget(&u->tree);
    return sends ? send_archive(u, k, top) : 0;
}

/* ---- After the commit ---- */

static int by_path(const void *a, const void *b)
{
    return strcmp(((const struct event *)a)->path, ((const struct event *)b)->path);
}

static bool has_happened(const struct change *x, const void *data)
{
    const struct events *events = data;
    const struct event key = {.path = x->path};

    return x->kind != CHANGE_CHANGED ||
           (events->n > 0 && bsearch(&key, events->list, events->n, sizeof key, by_path));
}

/* The commit is made, so the command does not fail here. */
void mount_drop_unchanged(struct update *u, int64_t rev, struct changes *changes)
{
    struct events events = {0};
    int64_t after = rev - 1;
    bool unsure = false;

    for (size_t i = 0; i < changes->n; i++)
        unsure = unsure || changes->list[i].kind == CHANGE_CHANGED;
    if (unsure && rev > u->seen && events_read_some(u->c, u->path, &after, rev, &events)) {
        client_warn("some files that are listed as changed may be unchanged, because the history "
                    "cannot be read: %s",
                    buf_cstr(u->c->why));
        buf_clear(u->c->why);
    } else {
        if (events.n > 0)
            qsort(events.list, events.n, sizeof *events.list, by_path);
        changes_sift(changes, has_happened, &events);
    }
    events_free(&events);
}
