/* The unpacker: a helper without rights (fs/mount/host/helper.h) that reads an archive for the daemon.
 * Anybody may write one, and libarchive has had its faults.
 *
 * The daemon sends the bytes of the archive, in order, in messages of at most UNPACK_SEND_MAX bytes.
 * After each the unpacker sends messages of records, until one begins with MORE, END or
 * FAILED. Messages are those of a SOCK_SEQPACKET. */
#ifndef QFS_FS_CONTROL_UNPACK_H
#define QFS_FS_CONTROL_UNPACK_H

#include "fs/service/txn/record.h"
#include <stdint.h>

enum { UNPACK_SEND_MAX = 64 << 10, UNPACK_ANSWER_MAX = 160 << 10 };
#define UNPACK_NO_TAR "this is not a tar archive; decompress a compressed one first, as in: zcat conf.tgz > tree.tar"

/* helper_kind.main */
void unpack_main(int sock, const void *data);

#endif
