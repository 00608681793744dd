/* Notices what others write to the new side. A key has the revision of its last write, and the move
 * knows the revisions of its own. */
#include <stdlib.h>

#include "fs/cmd/migrate/migrate_parts.h"

struct own_span {
    int64_t first, last;
};

void foreign_note_own(struct move *m, int64_t revision)
{
    struct own_writes *own = &m->own;
    struct own_span *newest = own->n ? &own->spans[own->n - 1] : NULL;

    if (newest && revision <= newest->last + 1) {
        newest->last = revision > newest->last ? revision : newest->last;
        return;
    }
    client_memory(ARRAY_RESERVE(own->spans, own->cap, own->n + 1) ? NULL : own);
    own->spans[own->n++] = (struct own_span){revision, revision};
}

static int by_span(const void *revision, const void *span)
{
    const int64_t r = *(const int64_t *)revision;
    const struct own_span *s = span;

    return (r > s->last) - (r < s->first);
}

bool foreign_has_written(const struct move *m, const Etcdserverpb__KeyValue *kv)
{
    const struct own_writes *own = &m->own;

    return kv->mod_revision > own->began &&
           !(own->n && bsearch(&kv->mod_revision, own->spans, own->n, sizeof *own->spans, by_span));
}

int foreign_fail(struct move *m, ProtobufCBinaryData key, const char *what)
{
    return client_fail(m->c,
                       "somebody else writes to the new cluster: \"%s\" %s; stop that client, "
                       "save what you need, and repeat the move with --replace",
                       remote_key_text(m->c, key), what);
}
