/* What the batch under way did to locks, leases, sessions and readers, until its sink is told. */
#include <stdlib.h>

#include "store/internal.h"

int event_lock(struct store *s, const struct store_lock_event *e)
{
    struct events *ev = &s->events;
    struct store_bytes name = {(const void *)(uintptr_t)ev->names.len, e->name.len};
    int err = ARRAY_RESERVE(ev->locks, ev->cap_locks, ev->n_locks + 1);

    if (!err)
        err = buf_append(&ev->names, e->name.data, e->name.len);
    if (err)
        return err;
    ev->locks[ev->n_locks] = *e;
    ev->locks[ev->n_locks++].name = name;
    return 0;
}

int event_life(struct store *s, const struct store_life_event *e)
{
    struct events *ev = &s->events;
    int err = ARRAY_RESERVE(ev->lives, ev->cap_lives, ev->n_lives + 1);

    if (!err)
        ev->lives[ev->n_lives++] = *e;
    return err;
}

int event_fleet(struct store *s, uint32_t id)
{
    struct events *ev = &s->events;
    int err = ARRAY_RESERVE(ev->fleet, ev->cap_fleet, ev->n_fleet + 1);

    if (!err)
        ev->fleet[ev->n_fleet++] = id;
    return err;
}

void events_clear(struct events *e)
{
    e->n_locks = e->n_lives = e->n_fleet = e->names.len = 0;
}

void events_tell(struct events *e, const struct store_sink *sink)
{
    const uint8_t *names = e->names.data ? e->names.data : (const uint8_t *)"";

    for (size_t i = 0; i < e->n_locks; i++)
        e->locks[i].name.data = names + (uintptr_t)e->locks[i].name.data;
    for (size_t i = 0; sink->fleet && i < e->n_fleet; i++)
        sink->fleet(sink->data, e->fleet[i]);
    if (sink->locks && e->n_locks)
        sink->locks(sink->data, e->locks, e->n_locks);
    if (sink->lives && e->n_lives)
        sink->lives(sink->data, e->lives, e->n_lives);
}

void events_fini(struct events *e)
{
    free(e->locks);
    free(e->lives);
    free(e->fleet);
    buf_fini(&e->names);
    *e = (struct events){0};
}
