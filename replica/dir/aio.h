/* aio: libraft writes its log by the kernel's asynchronous I/O, and has no other way. */
#ifndef QFS_REPLICA_AIO_H
#define QFS_REPLICA_AIO_H

/* What to append to a message that has an error text of libraft in it: the cause and the remedy if
 * the kernel has refused AIO, or else "". */
const char *aio_advice(const char *message);

#endif
