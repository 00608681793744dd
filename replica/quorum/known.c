#include "replica/quorum/known.h"

#include <assert.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "replica/dir/dir.h"
#include "store/base/log.h"

enum { FILE_MAX = GUARD_MEMBERS_MAX * (REPLICA_URLS_SIZE + 16) };

static const struct fact {
    const char *file, *what;
    size_t offset, size; /* of its text in struct standing_member */
    char lowest;         /* of the characters that it may have */
} facts[KNOWN_FACTS] = {
    [KNOWN_URLS] = {DIR_URLS, "URLs", offsetof(struct standing_member, urls), REPLICA_URLS_SIZE,
                    ' '},
    [KNOWN_HOSTS] = {DIR_HOSTS, "host names", offsetof(struct standing_member, about.host),
                     REPLICA_HOST_SIZE, '!'},
};

static char *text_of(struct standing_member *m, const struct fact *f)
{
    return (char *)m + f->offset;
}

static void take_line(struct standing *s, const struct fact *f, const char *line, const char *end)
{
    char *rest;
    const unsigned long id = strtoul(line, &rest, 10);
    unsigned i = 0;

    if (id == 0 || id > STORE_MEMBER_ID_MAX || rest >= end || *rest++ != ' ' ||
        (size_t)(end - rest) >= f->size)
        return;
    for (const char *c = rest; c < end; c++)
        if (*c < f->lowest || *c > '~')
            return;
    while (i < s->n && s->members[i].id != id)
        i++;
    if (i == GUARD_MEMBERS_MAX)
        return;
    if (i == s->n)
        s->members[s->n++] = (struct standing_member){.id = (uint32_t)id, .role = -1};
    memcpy(text_of(&s->members[i], f), rest, (size_t)(end - rest));
    text_of(&s->members[i], f)[end - rest] = 0;
}

static void read_fact(struct standing *s, const struct fact *f, const char *dir)
{
    struct buf text = {0};
    const int err = dir_read_file(dir, f->file, FILE_MAX, &text);
    const char *line = err ? "" : buf_cstr(&text), *end;

    if (err && err != QE_NOENT)
        log_warn("replica",
                 "cannot read the %s of the other members: %s; they are learned again when those "
                 "members connect",
                 f->what, qfs_strerror(err));
    for (; (end = strchr(line, '\n')); line = end + 1)
        take_line(s, f, line, end);
    buf_fini(&text);
}

void known_read(struct standing *s, const char *dir)
{
    assert(s->n == 0);
    for (const struct fact *f = facts; f < facts + KNOWN_FACTS; f++)
        read_fact(s, f, dir);
}

void known_write(struct standing *s, enum known_fact which, const char *dir)
{
    const struct fact *f = &facts[which];
    struct buf text = {0}, why = {0};
    int err = 0;

    pthread_mutex_lock(&s->lock);
    for (struct standing_member *m = s->members; !err && m < s->members + s->n; m++)
        if (*text_of(m, f))
            err = buf_printf(&text, "%" PRIu32 " %s\n", m->id, text_of(m, f));
    pthread_mutex_unlock(&s->lock);
    if (!err)
        err = dir_write_file(dir, f->file, text.data, text.len, &why);
    if (err)
        log_warn(
            "replica",
            "cannot save the %s of the other members: %s; check the disk of the data directory",
            f->what, qfs_strerror(err));
    buf_fini(&text);
    buf_fini(&why);
}
