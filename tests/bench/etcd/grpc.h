/* A gRPC client for load: one thread, and a few microseconds for each call, so that the processors
 * are left to the servers. Any failure ends the program. */
#ifndef TESTS_BENCH_ETCD_GRPC_H
#define TESTS_BENCH_ETCD_GRPC_H

#include <stdint.h>

#include "store/base/buf.h"

struct connection;

struct message {
    const uint8_t *data;
    size_t len;
};

struct call {
    struct connection *connection;
    const char *path;
    bool is_stream; /* it stays open for further requests, and must not end */
    void (*received)(struct call *call, struct message answer);
    void (*ended)(struct call *call); /* the call may be sent again from here */
    /* The rest belongs to grpc.c. */
    int32_t id; /* of the HTTP/2 stream; 0: the call is not open */
    bool succeeded;
    struct buf out, in;
    size_t n_sent;
};

[[noreturn]] __attribute__((format(printf, 1, 2))) void die(const char *format, ...);

struct connection *grpc_connect(const char *address); /* IPv4:PORT */
void grpc_send(struct call *call, const struct buf *request);
void grpc_turn(int timeout_ms); /* writes what was sent, waits, and runs the callbacks */

/* Fields of protocol buffers. */
void put_number(struct buf *to, unsigned field, uint64_t number);
void put_bytes(struct buf *to, unsigned field, const void *data, size_t len);
uint64_t get_number(struct message message, unsigned field); /* 0 if it is missing */
size_t count_fields(struct message message, unsigned field);

#endif
