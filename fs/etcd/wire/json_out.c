/* Responses in JSON: the names of the .proto, 64-bit numbers as strings, nothing that is zero. */
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "fs/etcd/wire/json.h"
#include "fs/etcd/wire/unpack.h"
#include "store/base/err.h"
#include "store/base/utf8.h"

static int put(struct buf *out, const char *text)
{
    return buf_append(out, text, strlen(text));
}

int json_quote(const void *text, size_t len, struct buf *out)
{
    const uint8_t *bytes = text;
    int err = put(out, "\"");

    for (size_t i = 0; !err && i < len;) {
        uint32_t code;
        const size_t n = utf8_decode(bytes + i, len - i, &code);

        if (bytes[i] == '"' || bytes[i] == '\\')
            err = buf_printf(out, "\\%c", bytes[i]);
        else if (bytes[i] < ' ' || !n)
            err = buf_printf(out, "\\u%04x", n ? bytes[i] : 0xFFFD);
        else
            err = buf_append(out, bytes + i, n);
        i += n ? n : 1;
    }
    return err ? err : put(out, "\"");
}

static int put_base64(const uint8_t *data, size_t len, struct buf *out)
{
    if (len > INT32_MAX / 2 || buf_reserve(out, len / 3 * 4 + 8))
        return QE_NOMEM;
    out->data[out->len++] = '"';
    out->len += (size_t)EVP_EncodeBlock(out->data + out->len, data, (int)len);
    out->data[out->len++] = '"';
    return 0;
}

static int put_number(const ProtobufCFieldDescriptor *field, uint64_t value, struct buf *out)
{
    const ProtobufCEnumValue *named;
    char text[32];

    switch (field->type) {
    case PROTOBUF_C_TYPE_BOOL:
        return put(out, value ? "true" : "false");
    case PROTOBUF_C_TYPE_ENUM:
        named = protobuf_c_enum_descriptor_get_value(field->descriptor, (int)value);
        return named ? buf_printf(out, "\"%s\"", named->name) : buf_printf(out, "%d", (int)value);
    case PROTOBUF_C_TYPE_UINT32:
        return buf_printf(out, "%" PRIu32, (uint32_t)value);
    case PROTOBUF_C_TYPE_INT64:
        snprintf(text, sizeof text, "\"%" PRId64 "\"", (int64_t)value);
        return put(out, text);
    case PROTOBUF_C_TYPE_UINT64:
        snprintf(text, sizeof text, "\"%" PRIu64 "\"", value);
        return put(out, text);
    default:
        return QE_INVAL;
    }
}

/* No response has a packed field, or a number of a fixed size. */
static int put_value(const ProtobufCFieldDescriptor *field, const struct wire_field *value,
                     struct buf *out)
{
    if (value->type == PROTOBUF_C_WIRE_TYPE_VARINT)
        return put_number(field, value->value, out);
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return json_from_wire(field->descriptor, value->data, value->value, out);
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return put_base64(value->data, value->value, out);
    if (field->type == PROTOBUF_C_TYPE_STRING)
        return json_quote(value->data, value->value, out);
    return QE_INVAL;
}

static int put_name(const ProtobufCFieldDescriptor *field, struct buf *out)
{
    const bool first = out->data[out->len - 1] == '{';

    return put(out, first ? "\"" : ",\"") || put(out, field->name) || put(out, "\":") ? QE_NOMEM
                                                                                      : 0;
}

/* The values of one field may stand anywhere in the message. Of a single field the last counts. */
static int put_field(const ProtobufCFieldDescriptor *field, const uint8_t *at, const uint8_t *end,
                     struct buf *out)
{
    const bool repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
    struct wire_field value, last = {0};
    int err = 0;

    while (!err && at < end) {
        if (!unpack_field(&at, end, &value))
            return QE_INVAL;
        if (value.number != field->id)
            continue;
        if (repeated &&
            ((!last.number && put_name(field, out)) || put(out, last.number ? "," : "[")))
            return QE_NOMEM;
        err = repeated ? put_value(field, &value, out) : 0;
        last = value;
    }
    if (err || !last.number)
        return err;
    if (repeated)
        return put(out, "]");
    if (!last.value && field->type != PROTOBUF_C_TYPE_MESSAGE)
        return 0;
    return put_name(field, out) ? QE_NOMEM : put_value(field, &last, out);
}

int json_from_wire(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t len,
                   struct buf *out)
{
    int err = put(out, "{");

    for (unsigned i = 0; len && !err && i < type->n_fields; i++)
        err = put_field(&type->fields[i], data, data + len, out);
    return err ? err : put(out, "}");
}
