/* What an undo, and publish --wait, do with a file whose writer goes on (unfinished.h).
 *
 * A file that was being written at the old revision too, and has only grown since, is a log. Its
 * old version is one that nobody has meant, so it is left alone. So is each such file that --undo
 * has not changed itself. Any other one goes back only if the user names the revision. That also
 * holds for a file whose content would be replaced by an unfinished one. */
#ifndef QFS_FS_CMD_FILES_OPEN_FILES_H
#define QFS_FS_CMD_FILES_OPEN_FILES_H

#include "fs/cmd/files/copy.h"

/* Marks changes of a rollback as spared, but never that of its path. 0 or an exit status. */
int open_files_spare(struct copy *p);
/* Fails if publish would leave a file of its source unfinished, because the content is the same. No
 * follower would take that file. 0 or an exit status. */
int open_files_check_deliverable(struct copy *p);

#endif
