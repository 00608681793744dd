/* What edits make of a content. The store applies a commit's edits to the content of the moment;
 * fs applies them to what an open file shows, so that a writer reads back what it wrote. Both
 * call store_edits_apply, so what is read back is what is committed.
 *
 * Bytes that a later truncation cuts off are not made at all: a long list of edits that grows
 * and cuts a content again and again would take for ever. So the content in memory is never
 * longer than the lowest of the truncations to come, and only grows. */
#include <assert.h>
#include <stdlib.h>

#include "store/store.h"

struct edited {
    struct buf *content;
    uint64_t len; /* of the content, if nothing were left out */
    uint64_t max; /* no edit may ask for more */
};

uint64_t store_edits_keep(const struct store_edit *edits, size_t n)
{
    uint64_t keep = UINT64_MAX;

    for (size_t i = 0; i < n; i++)
        if (edits[i].kind == STORE_EDIT_TRUNCATE && edits[i].off < keep)
            keep = edits[i].off;
    return keep;
}

/* `seen`: how many bytes the edits after this one leave. */
static int apply(struct edited *d, const struct store_edit *e, uint64_t seen)
{
    bool truncate = e->kind == STORE_EDIT_TRUNCATE;
    uint64_t off = e->kind == STORE_EDIT_APPEND ? d->len : e->off, len = truncate ? 0 : e->bytes.len, end;

    if (!truncate && len == 0)
        return 0;
    if (off > d->max || len > d->max - off)
        return QE_FBIG;
    end = off + len;
    d->len = truncate || end > d->len ? end : d->len;
    if (len && off < seen)
        return buf_write_at(d->content, off, e->bytes.data, (end < seen ? end : seen) - off);
    end = d->len < seen ? d->len : seen;
    return end > d->content->len ? buf_resize(d->content, end) : 0;
}

int store_edits_apply(const struct store_edit *edits, size_t n, uint64_t size, uint64_t max, struct buf *content)
{
    struct edited d = {.content = content, .len = size, .max = max};
    uint64_t *seen = malloc((n + 1) * sizeof *seen);
    int err = 0;

    if (!seen)
        return QE_NOMEM;
    seen[n] = UINT64_MAX;
    for (size_t i = n; i-- > 0;)
        seen[i] = edits[i].kind == STORE_EDIT_TRUNCATE && edits[i].off < seen[i + 1] ? edits[i].off : seen[i + 1];
    if (content->len > seen[0])
        err = buf_resize(content, seen[0]);
    for (size_t i = 0; !err && i < n; i++)
        err = apply(&d, &edits[i], seen[i + 1]);
    free(seen);
    assert(err || content->len == d.len);
    return err;
}
