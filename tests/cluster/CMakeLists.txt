# Several members on loopback, each with its mount: what users are promised of a cluster.
set(QFS_CLUSTER_TESTS three reach killed members reads sharing inotify history txn linear serializable delay locks open programs running lockinstall lockstorm leases closed strangers pki upgrade exposure health)
list(APPEND QFS_CLUSTER_TESTS commands rollout canaries readers fleet fleet_cut fleet_reads fleet_rules removal soak thin uplink wipe mend come_and_go kept warm linger)

if(TARGET quorumfs)
    foreach(subject IN LISTS QFS_CLUSTER_TESTS ITEMS election)
        qfs_bats_test(cluster/${subject} ${CMAKE_CURRENT_SOURCE_DIR}/${subject}.bats cluster 1200)
    endforeach()
    # Once more with members whose kernels keep names and attributes, even names that change often.
    foreach(subject linear programs inotify txn locks running)
        qfs_bats_test(cluster/${subject}-cached ${CMAKE_CURRENT_SOURCE_DIR}/${subject}.bats cluster 1200 QUORUMFS_READS=cached QFS_TEST_FAILPOINTS=fs.keep.busy=error)
        qfs_long_tests(cluster/${subject}-cached)
    endforeach()
    foreach(release f644c60 ff3bf84 0150585 da2453e 92a5e81 d69fadb)
        qfs_bats_test(cluster/upgrade-${release} ${CMAKE_CURRENT_SOURCE_DIR}/upgrade.bats cluster 1200 QFS_RELEASE=${release})
    endforeach()
    qfs_slow_tests(60 cluster/members cluster/three cluster/reads cluster/locks cluster/election)
endif()
