#include "fs/mount/control/told.h"

void told_note(struct told_sizes *all, pid_t tgid, uint64_t ino, int64_t bytes)
{
    all->ring[all->next++ % TOLD_KEPT] = (struct told_size){tgid, ino, bytes};
}

void told_take(struct told_sizes *all, pid_t tgid, uint64_t ino, int64_t bytes,
               struct told_stops *out)
{
    size_t n = 0;

    *out = (struct told_stops){0};
    for (size_t age = 1; age <= TOLD_KEPT; age++) {
        struct told_size *t = &all->ring[(all->next - age) % TOLD_KEPT];

        if (!t->bytes || t->tgid != tgid || t->ino != ino)
            continue;
        if (n < TOLD_STOPS)
            out->at[n++] = t->bytes < bytes ? t->bytes : 0;
        t->bytes = 0;
    }
}

bool told_too_little(const struct told_stops *s)
{
    for (size_t i = 0; i < TOLD_STOPS; i++)
        if (s->at[i])
            return true;
    return false;
}

size_t told_read(struct told_stops *s, off_t off, size_t size)
{
    size_t len = size;

    for (size_t i = 0; i < TOLD_STOPS; i++) {
        const int64_t left = s->at[i] - off;

        if (left == 1 && size == 1)
            return 0;
        if (left > 0 && left <= (int64_t)len)
            len = left == 1 ? 1 : (size_t)left - 1;
    }
    s->reached = off + (int64_t)len;
    return len;
}

bool told_stopped(const struct told_stops *s)
{
    for (size_t i = 0; i < TOLD_STOPS; i++)
        if (s->at[i] && s->at[i] == s->reached)
            return true;
    return false;
}
