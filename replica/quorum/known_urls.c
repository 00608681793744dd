#include "replica/quorum/known_urls.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "replica/dir/dir.h"
#include "store/base/log.h"

enum { FILE_MAX = GUARD_MEMBERS_MAX * (REPLICA_URLS_SIZE + 16) };

static void take_line(struct standing *s, const char *line, const char *end)
{
    struct standing_member *m = &s->members[s->n];
    char *rest;
    const unsigned long id = strtoul(line, &rest, 10);

    if (id == 0 || id > STORE_MEMBER_ID_MAX || rest >= end || *rest++ != ' ' ||
        end - rest >= REPLICA_URLS_SIZE)
        return;
    for (const char *c = rest; c < end; c++)
        if (*c < ' ' || *c > '~')
            return;
    *m = (struct standing_member){.id = (uint32_t)id, .role = -1};
    memcpy(m->urls, rest, (size_t)(end - rest));
    s->n++;
}

void known_urls_read(struct standing *s, const char *dir)
{
    struct buf text = {0};
    const int err = dir_read_file(dir, DIR_URLS, FILE_MAX, &text);
    const char *line = err ? "" : buf_cstr(&text), *end;

    assert(s->n == 0);
    if (err && err != QE_NOENT)
        log_warn("replica", "cannot read the URLs of the other members: %s", qfs_strerror(err));
    for (; s->n < GUARD_MEMBERS_MAX && (end = strchr(line, '\n')); line = end + 1)
        take_line(s, line, end);
    buf_fini(&text);
}

void known_urls_write(struct standing *s, const char *dir)
{
    struct buf text = {0}, why = {0};
    int err = 0;

    pthread_mutex_lock(&s->lock);
    for (unsigned i = 0; !err && i < s->n; i++)
        if (*s->members[i].urls)
            err = buf_printf(&text, "%" PRIu32 " %s\n", s->members[i].id, s->members[i].urls);
    pthread_mutex_unlock(&s->lock);
    if (!err)
        err = dir_write_file(dir, DIR_URLS, text.data, text.len, &why);
    if (err)
        log_warn("replica", "cannot note the URLs of the other members: %s", qfs_strerror(err));
    buf_fini(&text);
    buf_fini(&why);
}
