# Faults of the disk and of the process, against one member without a mount. They need the failpoints.
if(QFS_FAILPOINTS)
    qfs_member_test(test_kill SLOW_BUT)
    qfs_member_test(test_flip SLOW_BUT flip_in_metadata)
    qfs_member_test(test_syscall shim.c SLOW_BUT)
    target_link_libraries(test_syscall PRIVATE ${CMAKE_DL_LIBS})
    qfs_early_tests(150 replica/test_syscall/run_survives_io_errors replica/test_syscall/run_survives_full_disk)
    qfs_early_tests(50 replica/test_syscall/init_survives_io_errors replica/test_syscall/init_survives_full_disk)
endif()
