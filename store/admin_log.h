/* The record of administration: who has changed a setting, a member or a token, and who has made a
 * compaction, a wipe, a backup or a restore. It is a part of store.h. */
#ifndef QFS_STORE_ADMIN_LOG_H
#define QFS_STORE_ADMIN_LOG_H

#include <stdint.h>

#include "store/author.h"

struct store_reader;

enum {
    STORE_ADMIN_LOG_LEVEL = 9,
    STORE_ADMIN_LOG_ENTRIES = 10000, /* of each kind, so that one kind cannot push out another */
};

struct store_admin_entry { /* its strings are borrowed for the call, and none is NULL */
    int64_t rev, time_ns;
    const char *kind, *text;
    struct store_author author;
};

/* Calls back for each entry, oldest first, until the callback returns an error. */
typedef int (*store_admin_entry_cb)(void *data, const struct store_admin_entry *e);
int store_admin_log(struct store_reader *r, store_admin_entry_cb cb, void *data);

#endif
