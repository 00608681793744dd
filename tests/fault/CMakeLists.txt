# tests/fault
add_subdirectory(replica)
add_subdirectory(mount)
add_subdirectory(store)
add_subdirectory(cluster)
