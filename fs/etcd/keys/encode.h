/* Writes protobuf by hand, for the answers that may have many keys. A value goes from the store
 * straight into the answer. The numbers of the fields are those of etcd.proto. Any thread. */
#ifndef QFS_FS_ETCD_KEYS_ENCODE_H
#define QFS_FS_ETCD_KEYS_ENCODE_H

#include "fs/etcd/base/server_internal.h"
#include "store/keys.h"

struct encoder { /* all zeros at first */
    struct buf bytes;
    int err; /* the first error; nothing is written after it */
    /* Unless this is 0, encode_kv only measures a key once `bytes` is so long. */
    size_t measures_from;
    size_t measured; /* about so many bytes are missing therefore */
};

/* As in proto3, these two leave out what is 0 or empty. */
void encode_number(struct encoder *e, unsigned field, int64_t number);
void encode_bytes(struct encoder *e, unsigned field, struct store_bytes bytes);
void encode_raw(struct encoder *e, struct store_bytes fields);
/* A message within a message. encode_close takes what encode_open has returned. */
size_t encode_open(struct encoder *e, unsigned field);
void encode_close(struct encoder *e, size_t opened);

/* Field 1 of a response. `server` NULL: with the revision alone, as within a transaction. */
void encode_header(struct encoder *e, struct api_server *server, int64_t rev);
/* A KeyValue. `reader` NULL: without its value. */
void encode_kv(struct encoder *e, unsigned field, const struct store_kv *kv,
               struct store_reader *reader);
/* An Event, as a field of a WatchResponse. */
void encode_event(struct encoder *e, const struct store_kv_event *event, bool with_old,
                  struct store_reader *reader);
/* The length of the first of some fields that encode_event has written. */
size_t encoded_event_len(const uint8_t *events);

#endif
