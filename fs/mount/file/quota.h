/* What an open file reserves in the quota (fs/service/reserve.h): the bytes that its edits add,
 * from each write until their commit is settled. FUSE loop only. */
#ifndef QFS_FS_QUOTA_H
#define QFS_FS_QUOTA_H

#include "fs/mount/file/handle.h"

/* Whether `bytes` more fit beside all that is reserved: 0 or QE_NOSPC. */
int quota_admit(struct fs *fs, int64_t bytes);
/* Reserves room for an edit that gives the open file this size: 0 or QE_NOSPC. */
int quota_reserve(struct handle *h, int64_t size);
/* Sets the reservation to what the next commit needs. It has to be called after each change of the
 * draft, and after an edit has failed. */
void quota_note(struct handle *h);
/* The reservation goes over to a commit that begins, and ends when that is settled. */
void quota_send(struct handle *h, struct draft_commit *k);
void quota_settled(struct handle *h, struct draft_commit *k);

#endif
