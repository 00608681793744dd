/* A running program keeps its bytes, although its file gets a new content in place.
 *
 * The kernel refuses to write to a file that is being executed. It cannot refuse what another
 * member or a transaction writes. So the content of an ELF file is pinned when the file is opened
 * for reading, and its pages come from there until nobody has it open any more.
 *
 * The kernel has one set of pages and one size for all processes that have a file open. While it
 * shows an old content there, it cannot show the new one to anybody else. So a lookup of the name
 * gets another node then, a "stand-in". An open of the old node itself fails with ETXTBSY: that is
 * one through a bind mount of the file, or through /proc.
 *
 * FUSE loop only. */
#ifndef QFS_FS_PROGRAM_H
#define QFS_FS_PROGRAM_H

#include "fs/mount/file/handle.h"

enum { OPEN_FOR_EXEC = 040 }; /* the kernel's __FMODE_EXEC: execve(2) opens the file */

/* Whether a content begins as an executable or a shared library does. */
bool program_is_elf(const struct buf *content);

/* The node to give to a lookup that has found the file of `in`: that one, or a stand-in. */
struct inode *program_node(struct fs *fs, struct inode *in);
/* To be called for a new open file, with the flags of its OPEN. False: the open has to fail. */
bool program_admits(struct handle *h, int flags);
void program_runs(struct handle *h); /* its content has run since before a restart */
/* As cursor_read_page, but of a pinned content if there is one. */
int program_read_page(struct handle *h, size_t size, off_t off, const void **data, size_t *len);
/* The size that the kernel is told. Behind it the kernel drops pages, so it is at least that of the
 * program that runs. */
int64_t program_size(const struct inode *in, int64_t size);
void program_unpin(struct inode *in);

#endif
