# Full and read-only disks and bad input, seen through the mount.
if(TARGET quorumfs)
    qfs_bats_test(fault/mount ${CMAKE_CURRENT_SOURCE_DIR}/fault.bats fault 900)
    qfs_early_tests(60 fault/mount fault/mount-slow)
endif()
