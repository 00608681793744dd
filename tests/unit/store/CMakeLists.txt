# What the store's tests share.
add_library(store_kit STATIC kit.c)
target_link_libraries(store_kit PUBLIC qfs_store PkgConfig::CMOCKA)

foreach(name attr compact convert entry export fleet history install invitation keys lease level life lock many members past readers restore session setting tree txn value whole)
    add_executable(unit_store_${name} test_${name}.c)
    target_link_libraries(unit_store_${name} PRIVATE store_kit)
    add_test(NAME unit/store/${name} COMMAND unit_store_${name})
    set_tests_properties(unit/store/${name} PROPERTIES TIMEOUT 600)
endforeach()
target_link_libraries(unit_store_life PRIVATE PkgConfig::SQLITE3) # to damage tables
target_link_libraries(unit_store_fleet PRIVATE PkgConfig::SQLITE3) # likewise
target_link_libraries(unit_store_keys PRIVATE PkgConfig::SQLITE3) # likewise
target_link_libraries(unit_store_export PRIVATE PkgConfig::SQLITE3) # to look at copies
target_link_libraries(unit_store_restore PRIVATE PkgConfig::SQLITE3) # to change them
target_link_libraries(unit_store_convert PRIVATE PkgConfig::SQLITE3) # to make them
target_link_libraries(unit_store_compact PRIVATE PkgConfig::SQLITE3) # to count rows
set_tests_properties(unit/store/many PROPERTIES TIMEOUT 900) # a million rows
qfs_long_tests(unit/store/many)
qfs_slow_tests(40 unit/store/life)
