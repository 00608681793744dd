# Random commands against a plain model of the store.
add_executable(check_model check_model.c generate.c model.c)
target_link_libraries(check_model PRIVATE store_kit)
qfs_rounds(commands 40000 100000)
add_test(NAME model/store COMMAND check_model ${commands})
set_tests_properties(model/store PROPERTIES TIMEOUT 900)

# Locks by themselves.
add_executable(check_locks check_locks.c pair.c)
target_link_libraries(check_locks PRIVATE store_kit)
add_test(NAME model/locks COMMAND check_locks 50000)
set_tests_properties(model/locks PROPERTIES TIMEOUT 900)

# Leases, and the files that are attached to them.
add_executable(check_leases check_leases.c pair.c)
target_link_libraries(check_leases PRIVATE store_kit)
add_test(NAME model/leases COMMAND check_leases 40000)
set_tests_properties(model/leases PROPERTIES TIMEOUT 900)

# The table of members, and invitations to it.
add_executable(check_members check_members.c pair.c)
target_link_libraries(check_members PRIVATE store_kit)
add_test(NAME model/members COMMAND check_members 20000)
set_tests_properties(model/members PROPERTIES TIMEOUT 900)

qfs_busy_tests(60 model/store model/locks model/leases)
