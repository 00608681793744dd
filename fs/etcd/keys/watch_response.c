#include "fs/etcd/keys/watch_response.h"

#include <stdlib.h>
#include <string.h>

#include "fs/etcd/keys/encode.h"

enum { HEAD_BYTES = 96 }; /* as a rule, a response has fewer besides its events */

/* All fields but the events and `fragment`. */
static void encode_head(struct encoder *e, struct api_server *server,
                        const struct watch_response *r)
{
    encode_header(e, server, r->rev);
    encode_number(e, 2, r->id);
    encode_number(e, 3, r->created);
    encode_number(e, 4, r->canceled);
    encode_number(e, 5, r->compact_revision);
    if (r->reason)
        encode_bytes(e, 6, (struct store_bytes){r->reason, strlen(r->reason)});
}

/* The length of the first fragment: one event, and as many more as fit. */
static size_t fragment_len(struct store_bytes events)
{
    const uint8_t *bytes = events.data;
    size_t len = encoded_event_len(bytes);

    while (len < events.len && len + encoded_event_len(bytes + len) <= LOOP_BYTES)
        len += encoded_event_len(bytes + len);
    return len;
}

/* Takes so many bytes from the front of `events`. */
static void encode_events(struct encoder *e, struct store_bytes *events, size_t len)
{
    if (len == 0)
        return;
    encode_number(e, 7, len < events->len);
    encode_raw(e, (struct store_bytes){events->data, len});
    *events = (struct store_bytes){(const uint8_t *)events->data + len, events->len - len};
}

int watch_response_send(struct rpc_call *call, const struct watch_response *response)
{
    struct store_bytes events = response->events;
    struct encoder e = {0};

    do {
        const size_t len = response->in_fragments && events.len ? fragment_len(events) : events.len;

        e.err = buf_reserve(&e.bytes, HEAD_BYTES + len);
        encode_head(&e, rpc_server(call), response);
        encode_events(&e, &events, len);
        if (!e.err)
            rpc_send_encoded(call, &e.bytes);
        buf_fini(&e.bytes);
    } while (!e.err && events.len);
    return e.err;
}

/* ---- Long ones ---- */

struct long_response {
    struct rpc_series series;
    struct buf head, events;
    struct store_bytes unsent; /* of `events` */
    bool in_fragments;
};

/* The fields of a message may have any order. So a whole response needs no copy of its events. */
static int next_message(struct rpc_series *series, struct buf *message)
{
    struct long_response *r = API_OWNER(series, struct long_response, series);
    struct encoder e = {0};

    if (r->unsent.len == 0)
        return 0;
    if (r->in_fragments) {
        encode_events(&e, &r->unsent, fragment_len(r->unsent));
    } else {
        buf_move(&e.bytes, &r->events);
        r->unsent.len = 0;
    }
    encode_raw(&e, bytes_in(&r->head));
    buf_move(message, &e.bytes);
    return e.err;
}

static void free_response(struct rpc_series *series)
{
    struct long_response *r = API_OWNER(series, struct long_response, series);

    buf_fini(&r->head);
    buf_fini(&r->events);
    free(r);
}

int watch_response_send_long(struct rpc_call *call, const struct watch_response *response,
                             struct buf *events)
{
    struct long_response *r = malloc(sizeof *r);
    struct encoder head = {0};

    if (!r)
        return QE_NOMEM;
    encode_head(&head, rpc_server(call), response);
    *r = (struct long_response){.series = {events->len, next_message, free_response},
                                .head = head.bytes,
                                .unsent = bytes_in(events),
                                .in_fragments = response->in_fragments};
    buf_move(&r->events, events);
    if (head.err)
        free_response(&r->series);
    else
        rpc_send_series(call, &r->series);
    return head.err;
}
