/* The line `set NAME RULE...` of .quorum/parts, which changes or rotates a token. */
#ifndef QFS_FS_SERVICE_CONTROL_TOKEN_FILE_H
#define QFS_FS_SERVICE_CONTROL_TOKEN_FILE_H

#include "fs/service/service.h"

/* Appends the content of the file `ino` with the `rules`, which have tabs between them. Each
 * replaces the lines of its kind, and all rights are one kind. "until never" only removes. With
 * "grace SECONDS", the secrets of the file last for at most so long. */
int token_file_set(const struct service *sv, uint64_t ino, char *rules, struct buf *out,
                   struct buf *why);

#endif
