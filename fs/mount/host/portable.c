/* What the portable program has in the place of one function of ours, and of three that Debian's
 * libraries call (ld --wrap). */
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

#include "fs/common/libarchive.h"

int __wrap_libarchive_load(struct buf *why);
void __wrap___archive_write_entry_filetype_unsupported(struct archive *a,
                                                       struct archive_entry *entry,
                                                       const char *format);
uint32_t __wrap_arc4random(void);
void __wrap_arc4random_buf(void *out, size_t len);

/* The library is a part of this program. */
int __wrap_libarchive_load(struct buf *why)
{
#define ADDRESS(name) name,
    (void)why;
    libarchive = (struct libarchive){LIBARCHIVE_FUNCTIONS(ADDRESS)};
    return 0;
}

/* libarchive has this beside its table of all formats, which would bring in libxml2, ICU and six
 * more libraries. */
void __wrap___archive_write_entry_filetype_unsupported(struct archive *a,
                                                       struct archive_entry *entry,
                                                       const char *format)
{
    (void)entry;
    archive_set_error(a, EINVAL, "the format %s cannot store this type of file", format);
}

/* json-c seeds its hash with this, which glibc has only from 2.36 on. That one aborts, too. */
uint32_t __wrap_arc4random(void)
{
    uint32_t n;

    if (getentropy(&n, sizeof n))
        abort();
    return n;
}

/* libcrypt makes salts with this, which is as new. */
void __wrap_arc4random_buf(void *out, size_t len)
{
    for (size_t i = 0; i < len; i++)
        ((uint8_t *)out)[i] = (uint8_t)__wrap_arc4random();
}
