/* The store's current counters, which any thread reads without a lock or a query. It is a part of
 * store.h. */
#ifndef QFS_STORE_GLANCE_H
#define QFS_STORE_GLANCE_H

#include <stdint.h>

struct store;

struct store_glance {
    int64_t rev, compacted;
    int64_t pruned;                /* this member has carried compaction out up to it */
    int64_t forgotten, kept_bytes; /* where quiet paths' history begins; its size */
    int64_t live_bytes, quota, max_value, hist_bytes;
    int64_t n_files, n_dirs, n_symlinks; /* n_dirs: with the root */
    int64_t session_ttl_ns;              /* the setting */
    int64_t n_leases, n_locks;           /* n_locks: held ones */
    int64_t top_uid, top_leases;         /* who has the most leases besides root, and how many */
    int64_t level;                       /* what commands do: STORE_LEVEL */
    int64_t closed;                      /* 1: members speak TLS, and come by invitation */
    int64_t keys;                        /* 1: etcd's keys are on */
    int64_t n_readers;                   /* rows of the fleet */
    int64_t written;                     /* from level 7 on: store_allowance */
    int64_t backup_ns;                   /* the time of the last backup in admin_log.h; 0: none */
    int64_t restore_ns, restore_rev;     /* of the restore that has made this cluster; else 0 */
    int64_t has_sums;                    /* 1: the pages of the database have checksums */
};
void store_glance(const struct store *s, struct store_glance *out);

#endif
