# tests/bench
add_executable(replica_put replica_put.c)
target_link_libraries(replica_put PRIVATE qfs_replica)

add_executable(replica_cluster replica_cluster.c trio.c)
target_link_libraries(replica_cluster PRIVATE qfs_replica)

add_executable(replica_lives replica_lives.c trio.c)
target_link_libraries(replica_lives PRIVATE qfs_replica)

add_executable(bench_store_put store_put.c)
target_link_libraries(bench_store_put PRIVATE store_kit PkgConfig::SQLITE3)

add_executable(bench_history history.c)
target_link_libraries(bench_history PRIVATE store_kit)

add_executable(treeload treeload.c measure.c)
target_link_libraries(treeload PRIVATE qfs_flags)

add_executable(watch_lag watch_lag.c)
target_link_libraries(watch_lag PRIVATE qfs_flags Threads::Threads)

add_executable(burst burst.c measure.c)
target_link_libraries(burst PRIVATE qfs_flags Threads::Threads)

add_executable(etcdload etcd/etcdload.c etcd/grpc.c measure.c)
target_link_libraries(etcdload PRIVATE qfs_store PkgConfig::NGHTTP2)

add_executable(tokenload tokenload.c measure.c)
target_link_libraries(tokenload PRIVATE qfs_fs PkgConfig::PROTOBUFC)

add_executable(calls calls.c)
target_link_libraries(calls PRIVATE qfs_flags)

add_executable(slownet slownet.c measure.c)
target_link_libraries(slownet PRIVATE qfs_flags)
