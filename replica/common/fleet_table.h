/* The readers of the cluster as this store has them: a copy in memory, for threads that must not
 * ask SQLite. The store thread changes it, row by row. Any thread may read. */
#ifndef QFS_REPLICA_FLEET_TABLE_H
#define QFS_REPLICA_FLEET_TABLE_H

#include <pthread.h>
#include <stdatomic.h>

#include "store/store.h"

struct fleet_table {
    pthread_mutex_t lock;
    struct store_fleet_row *rows; /* ascending by id; owned */
    size_t n, cap;
    int64_t next;           /* of lower ids it is known whether they have a row */
    _Atomic unsigned count; /* `n`, without the lock */
};

void fleet_table_init(struct fleet_table *t);
void fleet_table_fini(struct fleet_table *t);
/* Read all rows, or that of one id, from the store. On failure the table stays as it was. */
int fleet_table_load(struct fleet_table *t, struct store_reader *reader);
int fleet_table_update(struct fleet_table *t, struct store_reader *reader, uint32_t id);

bool fleet_table_get(struct fleet_table *t, uint32_t id, struct store_fleet_row *out);
/* The id was given out, and no reader has it. An id that is still to come is not removed. */
bool fleet_table_removed(struct fleet_table *t, uint32_t id);
bool fleet_table_has_key(struct fleet_table *t, const uint8_t key[STORE_KEY_SIZE]);
struct store_fleet_row *fleet_table_copy(struct fleet_table *t, size_t *n); /* NULL: no memory */

#endif
