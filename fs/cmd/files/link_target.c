#include "fs/cmd/files/link_target.h"

#include <inttypes.h>
#include <sys/param.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/old_path.h"
#include "fs/cmd/endpoint/revision.h"
#include "fs/cmd/files/history.h"

/* Moves *rev on to the last change of the path, if that is later and not behind `last`. */
static int advance_to_change(struct client *c, const char *path, int64_t last, int64_t *rev)
{
    struct history h = {.c = c, .path = path, .cursor.unread = last};
    const int status = history_read(&h, 0, *rev);

    if (h.events.n > 0)
        *rev = h.events.list[0].rev;
    history_fini(&h);
    return status;
}

static int warn(struct client *c, const char *typed, const char *path, int64_t after, int64_t last)
{
    const char *root = endpoint_rules(c)->root;
    struct old_path target = {.rev = last, .follows_last = true};
    struct stat st = {0};
    int64_t oldest = 0, changed;
    int status = history_stat(&(struct history){.c = c}, path, last, &st);

    if (status || !S_ISLNK(st.st_mode))
        return status;
    status = old_path_find(c, typed, path, &target);
    if (!status)
        status = events_oldest(c, path, &oldest);
    after = MAX(after, oldest);
    if (!status)
        status = events_oldest(c, target.path, &oldest);
    after = MAX(after, oldest);
    if (!status)
        status = advance_to_change(c, path, last, &after);
    changed = after;
    if (!status)
        status = advance_to_change(c, target.path, last, &changed);
    if (!status && changed > after)
        client_warn("\"%s\" is a symbolic link, and %s does not follow it. Revision %" PRId64
                    " has changed its target: name \"%s\" for that",
                    typed, c->name, changed,
                    root ? (char *)client_keep(c, path_concat(root, target.path)) : target.path);
    return status;
}

void link_target_warn(struct client *c, const char *typed, const char *path, int64_t after,
                      int64_t last)
{
    if (*path && ((!last && revision_head(c, &last)) || warn(c, typed, path, after, last))) {
        buf_clear(c->why);
        c->outage = 0;
    }
}
