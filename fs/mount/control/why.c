/* The file .quorum/why. It shows each user why his last failed write to a file of .quorum has
 * failed: write(2) returns only an errno, and only root can read the log. */
#include <stdlib.h>

#include "fs/mount/control/state.h"
#include "fs/mount/control/tree.h"

enum { USERS_MAX = 1000 }; /* beyond that, the oldest reason is dropped */

struct refusal {
    uid_t uid; /* hash key */
    struct buf text;
    UT_hash_handle hh;
};

static void forget(struct control *c, struct refusal *r)
{
    HASH_DEL(c->refusals, r);
    buf_fini(&r->text);
    free(r);
}

void control__refused(struct fs *fs, uid_t uid, const char *file, const char *reason)
{
    log_warn("control", "a write was refused file=\"%s\" uid=%u: %s", file, (unsigned)uid, reason);
    control__failed(fs, uid, file, reason);
}

void control__failed(struct fs *fs, uid_t uid, const char *file, const char *reason)
{
    struct control *c = fs->control;
    struct refusal *r;

    HASH_FIND(hh, c->refusals, &uid, sizeof uid, r);
    if (r)
        forget(c, r);
    else if (HASH_COUNT(c->refusals) >= USERS_MAX)
        forget(c, c->refusals);
    r = calloc(1, sizeof *r);
    if (!r)
        return;
    r->uid = uid;
    if (!buf_printf(&r->text, "%s", file))
        control__append_line(&r->text, ": ", reason);
    HASH_ADD(hh, c->refusals, uid, sizeof r->uid, r);
    if (!r->hh.tbl) {
        buf_fini(&r->text);
        free(r);
    }
}

void control__forget_refusals(struct control *c)
{
    while (c->refusals)
        forget(c, c->refusals);
}

int control__read_why(struct fs *fs, uid_t uid, struct buf *out)
{
    const struct refusal *r;

    HASH_FIND(hh, fs->control->refusals, &uid, sizeof uid, r);
    return r ? buf_append(out, r->text.data, r->text.len) : 0;
}
