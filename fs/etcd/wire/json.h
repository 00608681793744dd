/* The JSON of etcd's gateway. It is converted to and from protobuf's wire format, by the
 * descriptors of the messages. */
#ifndef QFS_FS_ETCD_WIRE_JSON_H
#define QFS_FS_ETCD_WIRE_JSON_H

#include "fs/etcd/etcd.pb-c.h"
#include "store/base/buf.h"

enum {
    JSON_DEPTH_MAX = 64,
    JSON_VALUES_MAX = 40000, /* in one request: json-c takes up to 1 KiB for each */
};

/* Finds the objects in a body that comes piece by piece. {0} is the start of an object. */
struct json_split {
    size_t pos; /* so many bytes were looked at */
    size_t begin;
    unsigned depth, values;
    bool in_string, escaped;
};
/* `data` has all that has come since the start. 0: an object stands from `begin` up to `pos`.
 * QE_AGAIN: there is none yet; with `depth` 0 there were only blanks. QE_INVAL: something else
 * stands there. QE_LOOP: it is too deep. QE_2BIG: it has too many values. */
int json_split(struct json_split *split, const uint8_t *data, size_t len);

/* Appends the message for an object that json_split has found. QE_INVAL: `why` gets the reason.
 * QE_NOMEM. */
int json_to_wire(const ProtobufCMessageDescriptor *type, const uint8_t *text, size_t len,
                 struct buf *out, struct buf *why);
/* Appends the object for a message. QE_INVAL: it is malformed. QE_NOMEM. */
int json_from_wire(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t len,
                   struct buf *out);
/* Appends a text in quotes. A byte that is no UTF-8 becomes U+FFFD. 0 or QE_NOMEM. */
int json_quote(const void *text, size_t len, struct buf *out);

#endif
