/* The note of an open stream, from which the next daemon goes on. FUSE loop only. */
#ifndef QFS_FS_FEED_NOTED_H
#define QFS_FS_FEED_NOTED_H

#include "fs/mount/stream/feed.h"

void feed_note(struct fs *fs, const struct feed_stream *s, struct note *n); /* when it is opened */
void feed_note_position(struct fs *fs, const struct feed_stream *s, struct note *n);
/* Answers the READ `unique` with what feed_read has given. After a crash the noted position lies
 * behind these bytes exactly if the reader has got them. `n` may be NULL. */
void feed_reply(fuse_req_t req, uint64_t unique, const struct feed_stream *s, struct note *n,
                const struct buf *bytes);
/* As feed_open, with the filter and the position of the note. */
int feed_open_noted(struct fs *fs, struct feed_stream *s, const struct note *n);

#endif
