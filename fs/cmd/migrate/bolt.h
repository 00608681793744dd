/* Reads a bbolt database that is in memory. The bytes may be anybody's. */
#ifndef QFS_FS_MIGRATE_BOLT_H
#define QFS_FS_MIGRATE_BOLT_H

#include "store/store.h"

struct bolt {
    struct store_bytes file;
    size_t page_size;
    uint64_t root; /* the page that lists the buckets */
};

/* 0, or QE_FORMAT: it is no such database. */
int bolt_open(struct store_bytes file, struct bolt *out);

/* It returns 0 to go on. Key and value point into the file. */
typedef int (*bolt_cb)(void *data, struct store_bytes key, struct store_bytes value);
/* Calls back for each entry of a bucket, in the order of the keys. 0, the error of the callback,
 * QE_NOENT: there is no such bucket, or QE_CORRUPT. */
int bolt_each(const struct bolt *bolt, const char *bucket, bolt_cb cb, void *data);

#endif
