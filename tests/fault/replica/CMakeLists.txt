# Faults of the disk and of the process, against one member without a mount. They need the failpoints.
if(QFS_FAILPOINTS)
    qfs_member_test(test_kill LONG_BUT)
    qfs_member_test(test_flip LONG_BUT)
    qfs_member_test(test_syscall shim.c LONG_BUT)
    target_link_libraries(test_syscall PRIVATE ${CMAKE_DL_LIBS})
endif()
