/* A snapshot makes all reads of a reader see one state of the store.
 *
 * Unlike store_read_begin, it starts its transaction only at the first read. So it costs nothing if
 * nothing is read, and that read reports any error. store_read_end does not end a snapshot. From
 * its first read on, a snapshot holds back checkpoints, so its thread must not wait for anything.
 *
 * A revision that store_glance reports after the first read may be too new for the snapshot. */
#ifndef QFS_STORE_SNAPSHOT_H
#define QFS_STORE_SNAPSHOT_H

struct store_reader;

/* Snapshots do not nest: a second begin continues the open one, and the first end closes it. */
void store_snapshot_begin(struct store_reader *r);
void store_snapshot_end(struct store_reader *r); /* also if none is open, or `r` is NULL */

/* For assertions. It is false if `r` is NULL. */
bool store_snapshot_is_open(const struct store_reader *r);

#endif
