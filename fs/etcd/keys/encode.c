#include "fs/etcd/keys/encode.h"

#include <assert.h>
#include <string.h>

#include "fs/etcd/base/varint.h"

enum { WIRE_VARINT = 0, WIRE_LENGTH = 2 };
enum { KV_FIELDS_MIN = 10 }; /* bytes of a KeyValue besides its key and value */

static void encode_tag_and(struct encoder *e, unsigned field, unsigned type, uint64_t number)
{
    assert(field < 16); /* the tag is one byte */
    if (!e->err)
        e->err = buf_reserve(&e->bytes, 1 + VARINT_MAX);
    if (e->err)
        return;
    e->bytes.data[e->bytes.len++] = (uint8_t)(field << 3 | type);
    e->bytes.len += varint_put(e->bytes.data + e->bytes.len, number);
}

void encode_raw(struct encoder *e, struct store_bytes fields)
{
    if (!e->err)
        e->err = buf_append(&e->bytes, fields.data, fields.len);
}

void encode_number(struct encoder *e, unsigned field, int64_t number)
{
    if (number)
        encode_tag_and(e, field, WIRE_VARINT, (uint64_t)number);
}

void encode_bytes(struct encoder *e, unsigned field, struct store_bytes bytes)
{
    if (bytes.len == 0)
        return;
    encode_tag_and(e, field, WIRE_LENGTH, bytes.len);
    encode_raw(e, bytes);
}

size_t encode_open(struct encoder *e, unsigned field)
{
    encode_tag_and(e, field, WIRE_LENGTH, 0);
    return e->bytes.len;
}

/* There is one byte for the length. If it needs more, the content moves. */
void encode_close(struct encoder *e, size_t opened)
{
    const size_t len = e->bytes.len - opened;
    uint8_t varint[VARINT_MAX];
    const size_t more = varint_put(varint, len) - 1;

    if (!e->err)
        e->err = buf_reserve(&e->bytes, more);
    if (e->err)
        return;
    if (more)
        memmove(e->bytes.data + opened + more, e->bytes.data + opened, len);
    memcpy(e->bytes.data + opened - 1, varint, more + 1);
    e->bytes.len += more;
}

void encode_header(struct encoder *e, struct api_server *server, int64_t rev)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    const size_t opened = encode_open(e, 1);

    if (server)
        api_header(server, rev, &header);
    encode_number(e, 1, (int64_t)header.cluster_id);
    encode_number(e, 2, (int64_t)header.member_id);
    encode_number(e, 3, rev);
    encode_number(e, 4, (int64_t)header.raft_term);
    encode_close(e, opened);
}

static void encode_value(struct encoder *e, int64_t seq, struct store_reader *reader)
{
    const size_t before = e->bytes.len, opened = encode_open(e, 5);

    if (!e->err)
        e->err = store_kv_value(reader, seq, &e->bytes);
    if (e->bytes.len == opened)
        e->bytes.len = before;
    else
        encode_close(e, opened);
}

static void measure_kv(struct encoder *e, const struct store_kv *kv, struct store_reader *reader)
{
    size_t size = reader ? kv->value.len : 0;

    if (!e->err && reader && !size && kv->seq)
        e->err = store_kv_value_size(reader, kv->seq, &size);
    e->measured += KV_FIELDS_MIN + kv->key.len + size;
}

void encode_kv(struct encoder *e, unsigned field, const struct store_kv *kv,
               struct store_reader *reader)
{
    size_t opened;

    if (e->measures_from && e->bytes.len >= e->measures_from) {
        measure_kv(e, kv, reader);
        return;
    }
    opened = encode_open(e, field);
    encode_bytes(e, 1, kv->key);
    encode_number(e, 2, kv->create_rev);
    encode_number(e, 3, kv->mod_rev);
    encode_number(e, 4, kv->version);
    if (reader && kv->value.len)
        encode_bytes(e, 5, kv->value);
    else if (reader && kv->seq)
        encode_value(e, kv->seq, reader);
    encode_number(e, 6, kv->lease);
    encode_close(e, opened);
}

void encode_event(struct encoder *e, const struct store_kv_event *event, bool with_old,
                  struct store_reader *reader)
{
    const size_t opened = encode_open(e, 11);

    if (event->now.seq == 0)
        encode_number(e, 1, ETCDSERVERPB__EVENT__EVENT_TYPE__DELETE);
    encode_kv(e, 2, &event->now, reader);
    if (with_old && event->was.seq)
        encode_kv(e, 3, &event->was, reader);
    encode_close(e, opened);
}

size_t encoded_event_len(const uint8_t *events)
{
    size_t at = 1, len = 0;
    unsigned shift = 0;

    do {
        len |= (size_t)(events[at] & 0x7f) << shift;
        shift += 7;
    } while (events[at++] & 0x80);
    return at + len;
}
