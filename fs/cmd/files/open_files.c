#include "fs/cmd/files/open_files.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "fs/cmd/endpoint/unfinished.h"
#include "fs/cmd/files/save.h"

struct version {
    struct side_entry entry;
    struct stat st;
};

/* NULL: it is no file there, or the side knows nothing of writers. */
static const struct path_entry *find(struct side *s, const char *path, struct version *out)
{
    return side_stat(s, path, &out->entry, &out->st) || !S_ISREG(out->st.st_mode)
               ? NULL
               : out->entry.listed;
}

static bool has_same_content(const struct path_entry *a, const struct path_entry *b)
{
    return a->size == b->size && a->hash == b->hash;
}

/* The size has to do for a file that the user may not read. 0 or an errno. */
static int has_only_grown(const struct version *then, const struct version *now, bool *out)
{
    struct buf was = {0}, is = {0};
    int error;

    *out = then->st.st_mode == now->st.st_mode && then->st.st_uid == now->st.st_uid &&
           then->st.st_gid == now->st.st_gid && then->st.st_size < now->st.st_size;
    if (!*out)
        return 0;
    error = side_content(&then->entry, S_IFREG, &was);
    if (!error)
        error = side_content(&now->entry, S_IFREG, &is);
    if (!error && was.len)
        *out = !memcmp(was.data, is.data, was.len);
    buf_fini(&was);
    buf_fini(&is);
    return error == EACCES ? 0 : error;
}

static int judge(struct copy *p, struct change *x)
{
    struct version old, new;
    const struct path_entry *now = find(&p->txn.tree, x->path, &new), *then;
    int error = 0;

    if (!now || !now->unfinished_ns)
        return 0;
    then = find(&p->source, x->path, &old);
    if (then && has_same_content(then, now))
        return 0;
    if (p->undoes)
        x->spared = !changes_have(&p->undoes->k.changes, x->path);
    else if (then && (then->unfinished_ns || then->was_finished_later))
        error = has_only_grown(&old, &new, &x->spared);
    if (error)
        return compare_unreadable(&p->k, &p->source, x->path, error);
    if (x->spared)
        client_warn("\"%s\" is left alone, because it is still being written", x->path);
    if (x->spared || p->undoes || p->c->words[1])
        return 0;
    return client_fail(p->c,
                       "nothing was changed: \"%s\" is still being written, and it is not clear "
                       "whether it is to go back: name the file that you mean, or for all files "
                       "the revision %" PRId64,
                       x->path, p->source_rev);
}

static int check_old_version(struct copy *p, const struct change *x)
{
    struct version old, new;
    const struct path_entry *then = find(&p->source, x->path, &old);
    const struct path_entry *now =
        then && then->unfinished_ns ? find(&p->txn.tree, x->path, &new) : NULL;

    if (!now || p->undoes || has_same_content(then, now))
        return 0;
    if (p->c->words[1]) {
        client_warn("\"%s\" was unfinished at revision %" PRId64 ", and goes back to that", x->path,
                    p->source_rev);
        return 0;
    }
    return client_fail(p->c,
                       "nothing was changed: \"%s\" was unfinished at revision %" PRId64
                       ", so name the revision to go back to, which quorumfs log shows",
                       x->path, p->source_rev);
}

int open_files_spare(struct copy *p)
{
    int status = 0;

    for (size_t i = 0; !status && i < p->k.changes.n; i++) {
        struct change *x = &p->k.changes.list[i];

        if (x->type != S_IFREG || x->kind == CHANGE_ADDED || x->spared ||
            save_is_swap_file(x->path))
            continue;
        if (strcmp(x->path, p->path) != 0)
            status = judge(p, x);
        if (!status && !x->spared)
            status = check_old_version(p, x);
    }
    return status;
}

static bool stays_unfinished(struct copy *p, const struct change *x)
{
    struct version in_tree, in_source;
    const struct path_entry *now = find(p->k.old, x->path, &in_tree);
    bool is_same = false;

    return x->kind == CHANGE_CHANGED && now && now->unfinished_ns && !save_is_swap_file(x->path) &&
           !side_stat(&p->source, x->path, &in_source.entry, &in_source.st) &&
           !side_content(&in_source.entry, S_IFREG, &p->k.new_bytes) &&
           !side_has_content(&in_tree.entry, &in_tree.st, &p->k.new_bytes, &is_same) && is_same;
}

int open_files_check_deliverable(struct copy *p)
{
    struct comparison both = {.c = p->c,
                              .old = p->k.old,
                              .new = &p->source,
                              .names_only = true,
                              .lenient = true,
                              .is_quiet = true};
    int status =
        both.old->listing && unfinished_last(both.old->listing) ? compare(&both, p->path, true) : 0;

    for (size_t i = 0; !status && i < both.changes.n; i++)
        if (stays_unfinished(p, &both.changes.list[i]))
            status = client_fail(p->c,
                                 "nothing was changed: \"%s\" is still being written, so followers "
                                 "would not take it: let its writer close it, or use --exclude",
                                 both.changes.list[i].path);
    compare_fini(&both);
    return status;
}
