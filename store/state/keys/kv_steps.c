/* The steps of a transaction on keys, as bytes. Numbers are little-endian.
 *
 * | bytes | what |
 * | --- | --- |
 * | 1, 1, 1, 1 | kind, flags, target, compare |
 * | 4, 4, 4 | the lengths of key, end and value; of a TXN: n_compares, n_then, n_else |
 * | 8 | number |
 * | the rest | key, end, value |
 */
#include <assert.h>

#include "store/base/le.h"
#include "store/state/keys/kv.h"

enum {
    HEAD = 24,
    ALL_FLAGS = STORE_STEP_SHOWS_OLD | STORE_STEP_KEEPS_VALUE | STORE_STEP_KEEPS_LEASE,
};

int store_step_encode(const struct store_step *step, struct buf *out)
{
    const struct store_bytes parts[] = {step->range.key, step->range.end, step->value};
    const uint32_t counts[] = {step->n_compares, step->n_then, step->n_else};
    uint8_t head[HEAD] = {(uint8_t)step->kind, (uint8_t)step->flags, (uint8_t)step->target,
                          (uint8_t)step->compare};
    int err;

    for (size_t i = 0; i < 3; i++) {
        assert(parts[i].len <= (step->kind == STORE_STEP_TXN ? 0 : UINT32_MAX));
        le32_put(head + 4 + 4 * i,
                 step->kind == STORE_STEP_TXN ? counts[i] : (uint32_t)parts[i].len);
    }
    le64_put(head + 16, (uint64_t)step->number);
    err = buf_append(out, head, HEAD);
    for (size_t i = 0; !err && i < 3; i++)
        err = buf_append(out, parts[i].data, parts[i].len);
    return err;
}

static bool take(struct store_bytes *from, size_t len, struct store_bytes *out)
{
    if (len > from->len)
        return false;
    *out = (struct store_bytes){from->data, len};
    *from = (struct store_bytes){(const uint8_t *)from->data + len, from->len - len};
    return true;
}

int kv_step_next(struct store_bytes *steps, struct store_step *out)
{
    struct store_bytes bytes;
    const uint8_t *head;

    if (!take(steps, HEAD, &bytes))
        return QE_INVAL;
    head = bytes.data;
    if (head[0] < STORE_STEP_TXN || head[0] > STORE_STEP_RANGE || head[1] & ~ALL_FLAGS ||
        head[2] > STORE_TARGET_LEASE || head[3] > STORE_GT)
        return QE_INVAL;
    *out = (struct store_step){.kind = (enum store_step_kind)head[0],
                               .flags = head[1],
                               .target = (enum store_step_target)head[2],
                               .compare = (enum store_compare)head[3],
                               .number = (int64_t)le64_get(head + 16)};
    if (out->kind == STORE_STEP_TXN) {
        out->n_compares = le32_get(head + 4);
        out->n_then = le32_get(head + 8);
        out->n_else = le32_get(head + 12);
        return 0;
    }
    if (!take(steps, le32_get(head + 4), &out->range.key) ||
        !take(steps, le32_get(head + 8), &out->range.end) ||
        !take(steps, le32_get(head + 12), &out->value) || out->range.key.len == 0)
        return QE_INVAL;
    return out->kind == STORE_STEP_PUT && out->range.end.len ? QE_INVAL : 0;
}
