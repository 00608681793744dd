/* The writes of one script to a file take effect in their order, by whichever open file.
 *
 * An open file is "of the script" of a thread if the thread's process or one of its ancestors in
 * the same session has opened it. When the script goes on through another open file:
 *
 *   - Edits of an old content are committed first.
 *   - A new content that is not finished is not published. What is written joins it.
 *   - An O_TRUNC without a write moves to the open file that writes, unless it was overtaken.
 *   - Another O_TRUNC makes all earlier edits void.
 *
 * Open files that have passed a content on in these ways form a "line". If that content is lost,
 * none of them commits any more. Open files under a lock follow locked.h instead. Writers of other
 * scripts overlap, and each commits by itself. FUSE loop only. */
#ifndef QFS_FS_ORDER_H
#define QFS_FS_ORDER_H

#include "fs/mount/file/handle.h"

/* In all functions `h` is the open file that the thread uses. NULL: it uses the file's name. */

bool order_is_of_script(const struct handle *other, const struct handle *h, pid_t tid);
/* Another open file of the script that has edits, or commits on their way; or NULL. */
struct handle *order_has_written(const struct inode *in, const struct handle *h, pid_t tid);

/* Begins the commits that have to come before a use. True: they are on their way. */
bool order_before_use(const struct inode *in, const struct handle *h, pid_t tid);
bool order_before_seek(const struct handle *h, pid_t tid); /* it begins none */
/* Whether open(2) with these flags means to share the file, as the processes of a database do. */
bool order_shares(int flags);
/* As order_before_use, before such an open. Before another open for reading only appends are
 * committed: a script finds the lines of its own log, and `sed -i` or `gzip` do not lose them. */
bool order_before_open(const struct inode *in, pid_t tid, int flags);
/* Before a file in the making is shared, by whichever script, the maker's edits are
 * committed. So both processes have one file of the kernel, with its pages. True: that is on its
 * way. */
bool order_before_sharing(const struct inode *in, pid_t tid, int flags);
/* The open file that has the new content which the thread is to read or change; else `h`. */
struct handle *order_content(const struct inode *in, struct handle *h, pid_t tid);
/* The open file of the script that has written last, if `h` can write; else `h`. It serves what
 * needs no commit or cannot wait for one: an lseek(2), and the pages of mappings. */
struct handle *order_last_writer(struct handle *h, pid_t tid);
/* The thread changes the file. The script's other open files for reading and writing show the
 * newest version from now on. order_edit and order_empty include this. */
void order_outdate(const struct inode *in, const struct handle *h, pid_t tid);
void order_opened(struct handle *h, pid_t tid); /* so will one that it opens afterwards */
/* Has to be called before each write and truncation. Gives the open file that takes the edit, which
 * is NULL if `*h` was NULL and the script has no new content. 0 or QE_*. */
int order_edit(const struct inode *in, struct handle **h, pid_t tid);
/* The thread opens `h` with O_TRUNC. False: the script had no edits that this makes void. */
bool order_empty(struct handle *h, pid_t tid);

bool order_is_apart(const struct handle *other, const struct handle *h, pid_t tid);
void order_committed(const struct handle *h);
bool order_before_rights(const struct inode *in, pid_t tid);
bool order_before_rename(const struct inode *in, pid_t tid);
bool order_set_rights(const struct inode *in, pid_t tid, const struct store_op *set,
                      const struct store_attr *now);
void order_show_rights(const struct inode *in, pid_t tid, struct store_attr *attr);
bool order_has_rights(const struct inode *in);

/* Whether the file has got a content since an O_TRUNC. `bare` is that of struct handle. */
bool order_is_overtaken(int64_t bare, const struct store_attr *now);
void order_break(const struct handle *h, int err); /* the content of `h` is lost */
void order_end(struct handle *h);                  /* it is committed */

#endif
