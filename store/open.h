/* Opening and closing a store. A part of store.h. */
#ifndef QFS_STORE_OPEN_H
#define QFS_STORE_OPEN_H

#include <stddef.h>

#include "store/base/buf.h"

struct store;
struct store_initial;

struct store_options {
    const char *dir;
    size_t cache_bytes;        /* page cache of the writer; 0: 16 MiB */
    size_t reader_cache_bytes; /* of each reader; 0: 8 MiB */
    size_t wal_limit_bytes;    /* hard limit; 0: 32 MiB */
    bool flushes_commits;      /* readers see only what is on the disk */
};

/* Opens what CURRENT names. QE_NOCLUSTER: no CURRENT; QE_FORMAT: newer or foreign; QE_CORRUPT;
 * QE_IO; QE_DISKFULL; QE_NOMEM; with a sentence in `why` that names the file. */
int store_open(const struct store_options *options, struct store **out, struct buf *why);
/* Makes a blank database (store_is_blank) and opens it, in place of one that cannot be opened.
 * CURRENT and the damaged files stay until a copy is installed. */
int store_open_blank(const struct store_options *options, const struct store_initial *initial,
                     struct store **out, struct buf *why);
void store_close(struct store *s); /* after all its readers are closed; NULL is fine */

#endif
