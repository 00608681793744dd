# Several members on loopback, each with its mount: what users are promised of a cluster.
set(QFS_CLUSTER_TESTS three reach killed members reads sharing inotify history txn linear serializable delay locks lockinstall lockstorm leases closed strangers pki upgrade exposure health)

if(TARGET quorumfs)
    foreach(subject IN LISTS QFS_CLUSTER_TESTS ITEMS election)
        qfs_bats_test(cluster/${subject} ${CMAKE_CURRENT_SOURCE_DIR}/${subject}.bats cluster 1200)
    endforeach()
    qfs_busy_tests(200 cluster/linear)
    qfs_busy_tests(90 cluster/serializable cluster/lockstorm cluster/reads)
    qfs_long_tests(90 cluster/inotify cluster/delay cluster/leases)
    qfs_long_tests(60 cluster/members cluster/three cluster/txn cluster/locks cluster/election)
endif()
