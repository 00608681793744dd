/* Deletes of keys. A delete unlinks files, and never removes a directory.
 *
 * Root deletes a range *in bulk*: the rows that follow from other rows are written by one statement
 * for each table. The tables come out as after single deletes. */
#include <stdlib.h>
#include <string.h>

#include "store/state/keys/kv.h"

struct deletion {
    struct kv_command *command;
    struct kv_scan scan;
    struct buf keys;     /* of each key its length, and its bytes */
    struct kv_row *rows; /* owned */
    size_t n, cap;
    bool in_bulk;
};

static int collect_key(void *data, const struct store_kv *kv)
{
    struct deletion *d = data;
    struct buf *keys = &d->keys;
    const uint32_t len = (uint32_t)kv->key.len;
    int err = buf_append(keys, &len, sizeof len);

    if (!err)
        err = buf_append(keys, kv->key.data, len);
    if (!err && !(err = ARRAY_RESERVE(d->rows, d->cap, d->n + 1)))
        d->rows[d->n++] = d->scan.row;
    return err || keys->len <= 2 * (size_t)STORE_KV_BYTES_MAX ? err : QE_2BIG;
}

/* Does what STORE_OP_UNLINK does. A directory that loses many files is written only once. */
static int unlink_file(const struct deletion *d, int64_t seq)
{
    struct store *s = d->command->s;
    struct txn *t = d->command->t;
    struct node file, dir;
    int err;

    if (t->sub >= STORE_KV_ROWS_MAX)
        return QE_2BIG;
    node_clear(&dir, 0);
    err = node_load_of_version(s, seq, &file);
    if (!err && !file.live)
        err = QE_CORRUPT;
    if (!err)
        err = d->in_bulk ? node_end(s, t, &file) : node_delete(s, t, &file);
    if (!err && t->touched != file.parent && !(err = dir_load(s, file.parent, &dir)))
        err = node_touch(s, t, &dir, 0);
    node_fini(&dir);
    node_fini(&file);
    return err == QE_NOENT ? QE_CORRUPT : err;
}

static int delete_key(const struct deletion *d, struct store_bytes key, const struct kv_row *was)
{
    struct kv_command *c = d->command;
    struct store_attr file;
    int err = 0;

    if (c->user && !(err = kv_file(&c->s->conn, was->seq, &file)))
        err = kv_check_removal(c, &file);
    if (!err)
        err = kv_count_event(c->s, c->t, key);
    if (!err)
        err = unlink_file(d, was->seq);
    if (err)
        return err;
    if (!d->in_bulk || was == d->rows) /* the first event numbers the others */
        return kv_note(c->s, c->t, key, was, 0, 0);
    kv_count_deletion(c->s, c->t, key, was);
    return 0;
}

int kv_delete(struct kv_command *c, const struct store_step *step)
{
    struct deletion d = {.command = c, .scan = kv_command_scan(c, 0)};
    struct store_bytes first = {0}, key = {0};
    int err = kv_scan(&d.scan, &step->range, KV_TEXT(""), collect_key, &d);

    /* The range of another user than root may leave keys out. */
    d.in_bulk = d.n > 1 && !c->user && c->s->st.level >= STORE_KEYS_2_LEVEL;
    for (size_t i = 0, at = 0; !err && i < d.n; i++) {
        uint32_t len;

        memcpy(&len, d.keys.data + at, sizeof len);
        key = (struct store_bytes){d.keys.data + at + sizeof len, len};
        at += sizeof len + len;
        if (i == 0)
            first = key;
        err = delete_key(&d, key, &d.rows[i]);
    }
    if (!err && d.in_bulk)
        err = nodes_end_bindings(c->s, c->t, (int64_t)d.n);
    if (!err && d.in_bulk)
        err = kv_note_deletions(c->s, c->t, (int64_t)d.n - 1, first, key);
    buf_fini(&d.keys);
    free(d.rows);
    return err;
}
