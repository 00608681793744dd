#include "fs/cmd/files/spare.h"

#include <errno.h>
#include <string.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/endpoint/pattern.h"

static int has_lease(struct comparison *k, struct side *s, const char *path, bool *leased,
                     bool *is_closed)
{
    struct side_entry e;
    struct stat st;
    int error = side_stat(s, path, &e, &st);

    if (error)
        return compare_unreadable(k, s, path, error);
    error = side_has_lease(&e, leased);
    if (error == EACCES)
        *is_closed = true;
    else if (error)
        return compare_unreadable(k, s, path, error);
    return 0;
}

/* publish writes what SRC has, so only its removals count. */
static int touches_lease(struct comparison *k, const struct change *x, struct side *now,
                         bool *leased)
{
    const bool rolls_back = now != NULL;
    bool is_closed = false;
    int status = 0;

    if (x->kind == CHANGE_REMOVED)
        status = has_lease(k, k->old, x->path, leased, &is_closed);
    else if (rolls_back && x->kind == CHANGE_CHANGED)
        status = has_lease(k, now, x->path, leased, &is_closed);
    if (!status && !*leased && rolls_back && x->kind != CHANGE_REMOVED)
        status = has_lease(k, k->new, x->path, leased, &is_closed);
    if (is_closed && !*leased && !k->is_quiet)
        client_warn("you may not read \"%s\", so it counts as a file without a lease", x->path);
    return status;
}

/* A CI job writes its token into the checkout. All who read DEST could then change it. */
static void spare_token(struct comparison *k, const char *top)
{
    struct stat token, st;
    struct side_entry e;

    if (!k->c->option[CLIENT_TOKEN_FILE] || stat(k->c->option[CLIENT_TOKEN_FILE], &token))
        return;
    for (size_t i = 0; i < k->changes.n; i++) {
        struct change *x = &k->changes.list[i];

        if (x->kind == CHANGE_REMOVED || x->type != S_IFREG || !strcmp(x->path, top) ||
            side_stat(k->new, x->path, &e, &st) || st.st_dev != token.st_dev ||
            st.st_ino != token.st_ino)
            continue;
        x->spared = true;
        client_warn("\"%s\" is left out, because it is the token of this command%s", x->path,
                    x->kind == CHANGE_CHANGED
                        ? "; if the tree's file of that name is a token, remove it, and end its "
                          "secret with quorumfs token rotate NAME --grace 0s"
                        : "");
    }
}

/* The list is read from its end, so a directory comes after what is in it. */
int spare_changes(struct comparison *k, const char *top, struct side *now,
                  const struct changes *undone, size_t *leased)
{
    const char *stays = NULL; /* the last name of the old side that was spared */
    const char *added = NULL; /* the last name that is added */
    int status = 0;

    if (!now)
        spare_token(k, top);
    for (size_t i = k->changes.n; !status && i-- > 0;) {
        struct change *x = &k->changes.list[i];

        x->spared = x->spared || (!*top && path_is_within(x->path, STORE_PARTS));
        if (!x->spared && !x->same && x->type == S_IFREG && !k->c->option[CLIENT_LEASED] &&
            strcmp(x->path, top) != 0) {
            status = touches_lease(k, x, now, &x->spared);
            x->spared = x->spared && !changes_have(undone, x->path);
            *leased += x->spared;
        }
        if (undone && x->kind == CHANGE_REMOVED && x->type == S_IFDIR &&
            !changes_have(undone, x->path))
            x->spared = true;
        if (x->kind == CHANGE_ADDED && !x->spared)
            added = x->path;
        if (x->kind != CHANGE_REMOVED)
            continue;
        if (x->spared)
            stays = x->path;
        x->spared = stays && path_is_within(stays, x->path);
        if (x->spared && added && !strcmp(added, x->path))
            status = client_fail(k->c,
                                 "nothing was changed: \"%s\" is to change its type, but \"%s\" is "
                                 "excluded or has a lease (see --leased)",
                                 x->path, stays);
    }
    changes_drop_spared(&k->changes);
    return status;
}

void spare_warn_of_leases(const struct changes *changes, struct side *before)
{
    int error = 0;

    for (size_t i = 0; (!error || error == EACCES) && i < changes->n; i++) {
        const struct change *x = &changes->list[i];
        struct side_entry e;
        struct stat st;
        bool leased = false;

        if (x->kind != CHANGE_CHANGED || x->type != S_IFREG)
            continue;
        error = side_stat(before, x->path, &e, &st);
        if (!error)
            error = side_has_lease(&e, &leased);
        if (leased)
            client_warn("\"%s\" keeps its lease, and is removed when that ends; quorumfs put "
                        "makes a file permanent",
                        x->path);
    }
}

/* Whether `dir` is the source's path, or the last names of it. */
static bool names_source(struct client *c, const char *dir, const char *source)
{
    const char *whole = path_absolute(c, source), *local = path_absolute(c, dir);
    const char *ending = path_absolute(c, client_format(c, "/%s", dir));

    if (!whole || !local || !strcmp(ending, "/"))
        return false;
    return !strcmp(local, whole) || (strlen(ending) <= strlen(whole) &&
                                     !strcmp(whole + strlen(whole) - strlen(ending), ending));
}

/* The first change below the top of the source that the pattern matches; NULL: there is none. */
static const char *first_match(const struct comparison *k, const char *pattern)
{
    for (size_t i = 0; i < k->changes.n; i++) {
        const struct change *x = &k->changes.list[i];

        if (path_is_within(x->path, k->new->top) && strcmp(x->path, k->new->top) != 0 &&
            pattern_matches(pattern, side_below(k->new, x->path), x->type == S_IFDIR))
            return x->path;
    }
    return NULL;
}

/* The rest of a pattern that begins with the source's path, from the first slash behind `after` at
 * which that may end. NULL: there is none. */
static const char *behind_source(struct client *c, const char *pattern, const char *after,
                                 const char *source)
{
    for (const char *rest = strchr(after + 1, '/'); rest && rest[1]; rest = strchr(rest + 1, '/'))
        if (names_source(c, client_format(c, "%.*s", (int)(rest - pattern), pattern), source) &&
            !pattern_fault(rest))
            return rest;
    return NULL;
}

static int refuse_pattern(struct client *c, const char *pattern, const char *source,
                          const char *fault)
{
    const char *meant = *pattern ? behind_source(c, pattern, pattern, source) : NULL;

    if (!meant && !strncmp(pattern, "./", 2) && !pattern_fault(pattern + 1))
        meant = pattern + 1;
    return client_usage(c, "bad --exclude \"%.*s\": %s%s", (int)strcspn(pattern, "\r\n"), pattern,
                        fault, meant ? client_format(c, "; did you mean \"%s\"?", meant) : "");
}

int spare_check_spelling(struct client *c, const char *source)
{
    bool is_first = true;

    for (size_t i = 0; i < c->n_repeated; i++) {
        const char *pattern = c->repeated[i].value, *fault;

        if (c->repeated[i].option != CLIENT_EXCLUDE)
            continue;
        fault = pattern_fault(pattern);
        if (!fault && is_first && pattern_is_negated(pattern))
            fault = "\"!\" takes back an earlier pattern, and there is none: to match that "
                    "character, write \"\\!\"";
        if (fault)
            return refuse_pattern(c, pattern, source, fault);
        is_first = false;
    }
    return 0;
}

int spare_check_patterns(const struct comparison *k)
{
    struct client *c = k->c;
    const char *source = k->new->said;

    for (size_t i = 0; i < c->n_repeated; i++) {
        const char *pattern = c->repeated[i].value;

        if (c->repeated[i].option != CLIENT_EXCLUDE || c->repeated[i].is_settled)
            continue;
        for (const char *rest = pattern; (rest = behind_source(c, pattern, rest, source));) {
            const char *meant = first_match(k, rest);

            if (meant)
                return client_usage(c,
                                    "nothing was changed: --exclude \"%s\" does not match \"%s\", "
                                    "because a pattern starts inside \"%s\": did you mean \"%s\"?",
                                    pattern, meant, source, rest);
        }
    }
    return 0;
}
