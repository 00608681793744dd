/* `quorumfs diff`. The log between the two revisions says where to look. */
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "fs/cmd/base/nudge.h"
#include "fs/cmd/base/pager.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/old_path.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/cmd/endpoint/revision.h"
#include "fs/cmd/endpoint/update.h"
#include "fs/cmd/files/last_change.h"
#include "fs/cmd/files/link_target.h"
#include "fs/cmd/files/patch.h"

struct diff_words {
    const char *old_rev; /* NULL: the revision before the last change of the path */
    const char *new_rev; /* NULL: the newest */
    const char *path;    /* NULL: the whole tree */
};

/* Takes REV or REV..REV, and says whether the word begins with a revision. */
static bool take_range(struct client *c, const char *word, struct diff_words *out)
{
    const char *dots = strstr(word, "..");

    out->old_rev = dots ? client_format(c, "%.*s", (int)(dots - word), word) : word;
    out->new_rev = dots && dots[2] ? dots + 2 : NULL;
    return revision_is_spelled(c, out->old_rev);
}

/* A first word that can be a revision is one. */
static int take_words(struct client *c, struct diff_words *out)
{
    const char *const *words = c->words;
    struct diff_words swapped = {.path = words[0]};

    *out = (struct diff_words){.path = c->n_words > 1 ? words[c->n_words - 1] : NULL};
    if (!take_range(c, words[0], out) && *words[0] &&
        (!words[1] || take_range(c, words[1], &swapped)))
        *out = swapped;
    if (c->n_words == 2 && out->old_rev && !revision_is_spelled(c, out->old_rev) &&
        nudge_exists(words[0]))
        return client_usage(c,
                            "bad revision \"%s\": to compare it with the tree, use quorumfs "
                            "publish SRC DEST --dry-run --patch",
                            words[0]);
    if (c->n_words < 3)
        return 0;
    if (out->new_rev)
        return client_usage(c, "one argument too many: \"%s\"; see quorumfs help diff", words[2]);
    out->new_rev = words[out->path == words[0] ? 2 : 1];
    return 0;
}

/* A word that names nothing in the tree may be a mistyped revision, or a path that is forgotten. */
static int explain_no_change(struct client *c, const char *typed, const char *path)
{
    const bool exists = !revision_knows_path(c, path, 0);
    const char *lost = events_say_oldest(c, path);
    int64_t oldest = 0, forgotten = 0;
    const bool by_traffic = lost && !events_oldest(c, path, &oldest) &&
                            !events_forgotten(c, &forgotten) && oldest > forgotten;

    buf_clear(c->why);
    if (lost && (exists || by_traffic))
        return client_fail(c, "no change is left to show: %s", lost);
    return client_usage(c,
                        "bad revision \"%s\", and the history has no change of such a path "
                        "either; %s",
                        typed, lost ? lost : "see quorumfs help diff");
}

static int find_range(struct client *c, const struct diff_words *w, const char *path,
                      int64_t *old_rev, int64_t *new_rev)
{
    struct last_change last = {0};
    const int status = w->old_rev ? revision_find(c, w->old_rev, true, old_rev)
                                  : last_change_find(c, path, &last, NULL);

    if (!w->old_rev)
        *old_rev = last.before;
    if (!status && !*old_rev)
        return explain_no_change(c, w->path, path);
    return status ? status : revision_find(c, w->new_rev ? w->new_rev : "head", true, new_rev);
}

/* The log hides the changes in directories that are closed to the user. */
static bool may_meet_closed(struct client *c)
{
    struct update_caller caller;

    return endpoint_rules(c)->knows_local_users &&
           (update_ask_caller(c, &caller) || !caller.is_root);
}

/* Names each such directory, and counts it as unread. No content is read. That of the tokens'
 * rights is closed in every tree, and holds none of the user's files. */
static int find_closed(struct patch *p, int64_t old_rev, int64_t new_rev)
{
    const struct revision_scope all = {p->path, REVISION_DEEP};
    struct revision_query was = {.rev = old_rev, .scopes = &all, .n_scopes = 1}, is = was;
    struct side old = {.root = -1, .top = ""}, new = old;
    struct comparison k = {.c = p->c,
                           .old = &old,
                           .new = &new,
                           .names_only = true,
                           .lenient = true,
                           .skips_tokens = true};
    int status = revision_open_some(p->c, &was, &old);

    is.rev = new_rev;
    if (!status)
        status = revision_open_some(p->c, &is, &new);
    if (!status)
        status = compare(&k, p->path, true);
    p->unread += k.unread;
    compare_fini(&k);
    side_close(&old);
    side_close(&new);
    return status;
}

int client_diff(struct client *c)
{
    struct patch p = {.c = c, .path = ""};
    struct diff_words w;
    int64_t old_rev = 0, new_rev = 0;
    int status = take_words(c, &w);
    const bool has_path_last = w.path && w.path == c->words[1];
    bool may_hide;

    p.skips_swap_files = !w.old_rev;
    if (!status)
        status = endpoint_open_through_links(c, &w.path, &p.path);
    if (!status && !w.old_rev)
        link_target_warn(c, w.path, p.path, 0, 0);
    if (!status)
        status = find_range(c, &w, p.path, &old_rev, &new_rev);
    if (!status)
        status = old_path_find_common(c, w.path, p.path, old_rev, new_rev, &p.path);
    if (!status)
        status = patch_touch_between(&p, old_rev, new_rev);
    if (!status && !p.touched && (status = revision_knows_path(c, p.path, old_rev)) &&
        has_path_last && !w.new_rev && revision_is_spelled(c, w.path)) {
        /* `diff 40 43`: there is no file of that name, so it is the second revision. */
        buf_clear(c->why);
        p.path = "";
        status = revision_find(c, w.path, true, &new_rev);
        if (!status)
            status = patch_touch_between(&p, old_rev, new_rev);
    }
    may_hide = !status && w.old_rev && old_rev != new_rev && may_meet_closed(c);
    if (may_hide && c->option[CLIENT_EXIT_CODE])
        patch_touch(&p, &(struct event){.what = "put", .path = p.path, .cause = ""});
    if (!status)
        status = pager_begin(c);
    if (!status && w.old_rev)
        link_target_warn(c, w.path, p.path, MIN(old_rev, new_rev), MAX(old_rev, new_rev));
    if (!status)
        status = patch_print(&p, old_rev, new_rev);
    if (!status && may_hide && !p.unread && !c->option[CLIENT_EXIT_CODE])
        status = find_closed(&p, old_rev, new_rev);
    patch_clear(&p);
    return status ? status : p.unread ? OPTS_EXIT_FAILED : 0;
}
