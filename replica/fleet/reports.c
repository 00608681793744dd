/* What the followers of this machine have last said of themselves. It is kept in memory only, and
 * leaves the machine as a part of its answer to a roll call. A follower repeats its report every
 * few seconds, so a restart loses nothing for long. Any thread. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "replica/fleet/fleet.h"
#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { ROOM_OF_USERS = 32 }; /* the other places are for root */

static const int64_t KEPT_NS = 600 * SECOND;

static void drop(struct fleet_reports *all, size_t i)
{
    free(all->list[i].line);
    all->list[i] = all->list[--all->n];
}

static void drop_old(struct fleet_reports *all, int64_t now_ns)
{
    for (size_t i = all->n; i-- > 0;)
        if (now_ns - all->list[i].at_ns > KEPT_NS)
            drop(all, i);
}

int replica_report(struct replica *r, uint32_t uid, const char *line)
{
    struct fleet_reports *all = &r->fleet.reports;
    const size_t name_len = strcspn(line, "\t");
    const int64_t now_ns = clock_boottime_ns();
    size_t room = uid == 0 ? FLEET_REPORTS_MAX : ROOM_OF_USERS;
    char *copy = strdup(line);
    int err = 0;

    if (!copy)
        return QE_NOMEM;
    pthread_mutex_lock(&r->fleet.lock);
    drop_old(all, now_ns);
    for (size_t i = all->n; i-- > 0;) {
        if (all->list[i].uid == uid && !strncmp(all->list[i].line, line, name_len) &&
            all->list[i].line[name_len] == '\t') {
            drop(all, i);
            room = FLEET_REPORTS_MAX;
        }
    }
    if (line[name_len] && all->n < room) {
        all->list[all->n++] = (struct fleet_report){.uid = uid, .at_ns = now_ns, .line = copy};
        copy = NULL;
    } else if (line[name_len]) {
        err = QE_NOSPC;
    }
    pthread_mutex_unlock(&r->fleet.lock);
    free(copy);
    return err;
}

int replica_own_reports(struct replica *r, struct buf *out)
{
    struct fleet_reports *all = &r->fleet.reports;
    const int64_t now_ns = clock_boottime_ns();
    int err = 0;

    pthread_mutex_lock(&r->fleet.lock);
    drop_old(all, now_ns);
    for (const struct fleet_report *x = all->list; !err && x < all->list + all->n; x++)
        err = buf_printf(out, "%" PRIu32 "\t%" PRId64 "\t%s\n", x->uid,
                         (now_ns - x->at_ns) / SECOND, x->line);
    pthread_mutex_unlock(&r->fleet.lock);
    return err;
}

void reports_fini(struct replica *r)
{
    while (r->fleet.reports.n > 0)
        drop(&r->fleet.reports, 0);
}
