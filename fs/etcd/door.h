/* The door: a thread that serves etcd's v3 API from the member's store. README.md has its parts.
 *
 * A door is made before its member starts, and freed after the member has stopped. So the member's
 * hooks may use it at any time. It serves in between. All functions accept a NULL door. */
#ifndef QFS_FS_ETCD_DOOR_H
#define QFS_FS_ETCD_DOOR_H

#include "fs/common/settings/opts.h"
#include "replica/replica.h"

struct door;

/* Checks the settings: addresses, certificates and the user. `*out` is NULL if they want no door.
 * On an error `why` gets a sentence. `opt` must outlive the door. Waits for the resolver. */
int door_make(const struct fs_options *opt, struct door **out, struct buf *why);
void door_free(struct door *door);
/* The checks of door_make alone. */
int door_check(const struct fs_options *opt, struct buf *why);

/* Before door_start. `add` appends more series to /metrics, on the door's thread. */
void door_add_series(struct door *door, void (*add)(void *data, struct buf *out), void *data);
/* Listens and serves. door_stop is due after an error, too. */
int door_start(struct door *door, struct replica *replica, struct buf *why);
/* Ends all calls and connections, and waits until the member has answered what was submitted. */
void door_stop(struct door *door);

/* The store has changed, up to revision `rev`. `changes` is NULL if anything may have. Any thread.
 */
void door_changed(struct door *door, const struct store_change *changes, size_t n, int64_t rev);

struct door_stats {
    int64_t connections, calls, request_bytes, unsent_bytes; /* now */
    int64_t connections_total, calls_total, failed_total, refused_total;
    int64_t received_bytes_total, sent_bytes_total;
};
/* As of the end of the last turn. Any thread. */
void door_stats(struct door *door, struct door_stats *out);
/* Appends them as metrics. Any thread. */
void door_series(struct door *door, struct buf *out);

#endif
