/* `quorumfs diff`. The log between the two revisions says where to look. */
#include <string.h>

#include "fs/cmd/client/patch.h"
#include "fs/cmd/client/place.h"
#include "fs/cmd/client/revision.h"

static int find_range(struct client *c, int64_t *old_rev, int64_t *new_rev)
{
    const char *text = c->words[0], *dots = strstr(text, "..");
    const char *first = dots ? client_format(c, "%.*s", (int)(dots - text), text) : text;
    int status = revision_find(c, first, true, old_rev);

    return status ? status : revision_find(c, dots && dots[2] ? dots + 2 : "head", true, new_rev);
}

int client_diff(struct client *c)
{
    struct patch p = {.c = c, .path = ""};
    int64_t old_rev = 0, new_rev = 0, at, last;
    int status = place_find_tree(c, c->words[1], false, &p.path);

    if (!status)
        status = find_range(c, &old_rev, &new_rev);
    at = old_rev < new_rev ? old_rev : new_rev;
    last = old_rev < new_rev ? new_rev : old_rev;
    while (!status && at < last) {
        struct events events = {0};

        status = events_read_some(c, p.path, &at, last, &events);
        for (size_t i = 0; i < events.n; i++)
            patch_touch(&p, &events.list[i]);
        events_free(&events);
    }
    if (!status && !p.touched)
        status = revision_knows_path(c, p.path, old_rev);
    if (!status)
        status = patch_print(&p, old_rev, new_rev);
    patch_clear(&p);
    return status ? status : p.unread ? OPTS_EXIT_FAILED : 0;
}
