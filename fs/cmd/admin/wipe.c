/* `quorumfs wipe`. */
#include "fs/cmd/admin/wipe.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/base/show.h"
#include "fs/cmd/base/terminal.h"
#include "fs/cmd/endpoint/events.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/cmd/endpoint/wipe.h"
#include "fs/common/progress.h"

void wipe_say_how_to_wait(struct client *c)
{
    if (!fflush(stdout))
        client_warn("to wait until all members are done: quorumfs status %s --wait",
                    (char *)client_keep(c, show_for_shell(endpoint_name(c))));
}

static const char *plural(int64_t n)
{
    return n == 1 ? "" : "s";
}

static int64_t count_versions(const struct wipe_findings *all)
{
    int64_t n = 0;

    for (const struct store_wipe_finding *f = all->list; f < all->list + all->n; f++)
        n += f->n_contents;
    return n;
}

static void print_finding(const struct store_wipe_finding *f, bool is_done)
{
    static const struct {
        const char *word, *reason;
    } texts[] = {
        [STORE_WIPE_REMOVES] = {"wipe"},
        [STORE_WIPE_KEEPS] = {"stays", "its present content"},
        [STORE_WIPE_MISSES] = {"copy", "it has or had one of these contents, and keeps it"},
        [STORE_WIPE_IS_LINK] = {"link", "it is or was a symbolic link, whose target is not wiped"}};

    printf("%-9s", f->effect == STORE_WIPE_REMOVES && is_done ? "wiped" : texts[f->effect].word);
    show_name("", f->path, "");
    if (f->effect == STORE_WIPE_REMOVES)
        printf(": %" PRId64 " old version%s\n", f->n_contents, plural(f->n_contents));
    else
        printf(": %s\n", texts[f->effect].reason);
}

static void print_findings(const struct wipe_findings *all, bool is_done)
{
    for (const struct store_wipe_finding *f = all->list; f < all->list + all->n; f++)
        if (f->effect <= STORE_WIPE_IS_LINK)
            print_finding(f, is_done);
}

/* A link on the way may have led elsewhere when the secret was written. */
static int refuse_links(struct client *c, const char *path)
{
    const char *typed = path_absolute(c, c->words[0]), *end = client_format(c, "/%s", path);

    if (typed && strlen(typed) >= strlen(end) && !strcmp(typed + strlen(typed) - strlen(end), end))
        return 0;
    return client_usage(c,
                        "\"%s\" leads through a symbolic link, today to \"%s\" in the tree: name "
                        "the path without links that had the secret",
                        c->words[0], path);
}

/* A directory that was moved away from the path is not found once that move is forgotten. */
static int warn_of_gaps(struct client *c, const char *path)
{
    int64_t oldest = 0, forgotten = 0;
    int status = events_oldest(c, path, &oldest);

    if (!status)
        status = events_forgotten(c, &forgotten);
    if (!status && oldest > forgotten && oldest > 1)
        client_warn("the history of \"%s\" is incomplete before revision %" PRId64
                    ", so older contents may stay under other names: to remove those too, run "
                    "quorumfs compact %" PRId64 ", and wipe again",
                    path, oldest, oldest);
    return status;
}

static int fail_without_versions(struct client *c, const char *path)
{
    return client_fail(c,
                       "no old content of \"%s\" was found: check the path, and remove or "
                       "overwrite the file first",
                       path);
}

static int survey(struct client *c, const char *path, bool is_dry_run, struct wipe_findings *out)
{
    struct progress progress = {.doing = is_dry_run ? "searching the history" : "wiping"};
    int status;

    progress_begin(&progress);
    status = wipe_request(c, path, is_dry_run, out);
    progress_end(&progress);
    return status;
}

static int show_dry_run(struct client *c, const char *path)
{
    struct wipe_findings all;
    int64_t n;
    const int status = survey(c, path, true, &all);

    if (status)
        return status;
    print_findings(&all, false);
    n = count_versions(&all);
    printf("%s%" PRId64 " old version%s to wipe%s", c->option[CLIENT_DRY_RUN] ? "dry run: " : "", n,
           plural(n), c->option[CLIENT_DRY_RUN] ? "\n" : ", for good. ");
    return n || !c->option[CLIENT_DRY_RUN] ? 0 : fail_without_versions(c, path);
}

/* It runs even if this member finds nothing, since others may have kept older versions. */
static int wipe(struct client *c, const char *path, bool has_shown)
{
    struct wipe_findings all;
    int64_t n;
    const int status = survey(c, path, false, &all);

    if (status)
        return status;
    if (!has_shown)
        print_findings(&all, true);
    n = count_versions(&all);
    printf("revision %" PRId64 ": %" PRId64 " old version%s wiped\n", all.rev, n, plural(n));
    wipe_say_how_to_wait(c);
    return n ? 0 : fail_without_versions(c, path);
}

int client_wipe(struct client *c)
{
    const bool asks = !c->option[CLIENT_DRY_RUN] && terminal_can_ask();
    const char *path = "";
    int status = *c->words[0] ? endpoint_open_member_path(c, c->words[0], false, &path)
                              : client_missing(c, "PATH");

    if (!status && !*path)
        status = client_usage(c,
                              "\"%s\" is the whole tree: name a path in it, or forget all history "
                              "with quorumfs compact --wipe",
                              c->words[0]);
    if (!status)
        status = refuse_links(c, path);
    if (!status)
        status = warn_of_gaps(c, path);
    if (!status && (asks || c->option[CLIENT_DRY_RUN]))
        status = show_dry_run(c, path);
    if (!status && asks)
        status = endpoint_confirm(c);
    return status || c->option[CLIENT_DRY_RUN] ? status : wipe(c, path, asks);
}
