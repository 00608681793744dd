/* Finds out whether a write would read too much, before it enters the log.
 *
 * The store refuses such a write only when it reaches the limit, and all writes of all members wait
 * until then. So the server decides the compares as the store does, and counts what the chosen
 * steps read. The store has the last word on a write that the server lets pass.
 *
 * An old revision also needs today's permissions. A command does not check those, so this does. */
#ifndef QFS_FS_ETCD_KEYS_COST_H
#define QFS_FS_ETCD_KEYS_COST_H

#include "fs/etcd/keys/plan.h"

/* Whether it is worth a call of cost_check on a worker. Reads LOOP_ROWS rows at most. */
bool cost_may_be_high(const struct task *task, const Etcdserverpb__TxnRequest *txn,
                      const struct txn_plan *plan);
/* What it costs the store's thread: struct replica_share. Reads a few hundred rows at most. */
size_t cost_weight(const struct task *task, const Etcdserverpb__TxnRequest *txn,
                   const struct txn_plan *plan);
/* 0, QE_2BIG, QE_ACCES, or QE_INTR if the task is abandoned. Any thread. */
int cost_check(const struct task *task, const Etcdserverpb__TxnRequest *txn,
               struct store_reader *reader);

#endif
