/* Small text files of /proc/TID, and the fields in them. Any thread. */
#ifndef QFS_FS_PROC_TEXT_H
#define QFS_FS_PROC_TEXT_H

#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

enum { PROC_STATUS_MAX = 16384 }; /* of `status`: it has a number for each group of the process, before the fields about signals */

/* Reads /proc/TID/FILE as a string, cut off at `size`. Its length, or -1 with errno. */
ssize_t proc_read_text(pid_t tid, const char *file, char *out, size_t size);
/* For a file that comes a page at a time. NULL: errno says why not. */
FILE *proc_open_lines(pid_t tid, const char *file);
/* The number behind `key` in such a text; false if the key is not there. */
bool proc_find_field(const char *text, const char *key, int base, uint64_t *out);

#endif
