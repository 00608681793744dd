/* The settings that a reader's invitation has brought along. They have a file of their own in DIR,
 * so that the next invitation can replace them without touching quorumfs.conf. */
#ifndef QFS_FS_CARRIED_H
#define QFS_FS_CARRIED_H

#include "store/base/buf.h"

#define CARRIED_FILE "invitation.conf"

/* Makes `text` the content of the file, in one step. An empty text removes the file. `was` gets the
 * former content. Returns 0, or an error with a sentence. */
int carried_save(const char *dir, const char *text, struct buf *was, struct buf *why);
/* Puts the former content back after a join has failed. */
void carried_unsave(const char *dir, struct buf *was);

#endif
