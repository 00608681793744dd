/* libarchive is loaded by a mount, which makes and reads archives. It brings ten more libraries,
 * among them libxml2, ICU and libstdc++. If the program were linked with it, each command would
 * wait for the loader to link them all. */
#ifndef QFS_FS_LIBARCHIVE_H
#define QFS_FS_LIBARCHIVE_H

#include <archive.h>
#include <archive_entry.h>

#include "store/base/buf.h"

#define LIBARCHIVE_FUNCTIONS(X) \
    X(archive_entry_clear) \
    X(archive_entry_free) \
    X(archive_entry_gid) \
    X(archive_entry_gname) \
    X(archive_entry_hardlink) \
    X(archive_entry_mode) \
    X(archive_entry_mtime) \
    X(archive_entry_mtime_nsec) \
    X(archive_entry_new) \
    X(archive_entry_pathname) \
    X(archive_entry_pathname_utf8) \
    X(archive_entry_set_gid) \
    X(archive_entry_set_mode) \
    X(archive_entry_set_mtime) \
    X(archive_entry_set_pathname) \
    X(archive_entry_set_size) \
    X(archive_entry_set_symlink) \
    X(archive_entry_set_uid) \
    X(archive_entry_size) \
    X(archive_entry_symlink) \
    X(archive_entry_uid) \
    X(archive_entry_uname) \
    X(archive_entry_xattr_add_entry) \
    X(archive_entry_xattr_next) \
    X(archive_entry_xattr_reset) \
    X(archive_errno) \
    X(archive_error_string) \
    X(archive_filter_bytes) \
    X(archive_read_data_block) \
    X(archive_read_free) \
    X(archive_read_header_position) \
    X(archive_read_new) \
    X(archive_read_next_header) \
    X(archive_read_open) \
    X(archive_read_support_format_tar) \
    X(archive_set_error) \
    X(archive_write_close) \
    X(archive_write_data) \
    X(archive_write_finish_entry) \
    X(archive_write_free) \
    X(archive_write_header) \
    X(archive_write_new) \
    X(archive_write_open) \
    X(archive_write_set_bytes_per_block) \
    X(archive_write_set_format_pax_restricted) \
    X(archive_write_set_format_ustar) \
    X(archive_write_set_options)

#define LIBARCHIVE_POINTER(name) typeof(name) *(name);

/* Its functions, once libarchive_load has succeeded. */
extern struct libarchive {
    LIBARCHIVE_FUNCTIONS(LIBARCHIVE_POINTER)
} libarchive;

/* It may be called again, but not while another thread uses the functions.
 * 0, or QE_IO with a sentence. */
int libarchive_load(struct buf *why);

#endif
