# Fuzzers of everything that reads bytes it did not write. With clang they are libFuzzer programs, guided by coverage; with gcc the
# same functions get seeded random mutations of the same seeds (driver.c).
#
#   fuzz_x -max_total_time=3600 DIR      (clang)         FUZZ_SECONDS=3600 fuzz_x      (gcc)

set(FUZZ_SECONDS 15 CACHE STRING "Seconds for each fuzzer in ctest")

function(qfs_fuzz name)
    add_executable(fuzz_${name} fuzz_${name}.c)
    target_link_libraries(fuzz_${name} PRIVATE ${ARGN})
    if(CMAKE_C_COMPILER_ID STREQUAL "Clang" AND QFS_SANITIZE MATCHES "address")
        target_compile_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
        target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
        add_test(NAME fuzz/${name} COMMAND fuzz_${name} -max_total_time=${FUZZ_SECONDS} -max_len=4096 -rss_limit_mb=2048 -print_final_stats=1)
    else()
        target_sources(fuzz_${name} PRIVATE driver.c)
        add_test(NAME fuzz/${name} COMMAND ${CMAKE_COMMAND} -E env FUZZ_SECONDS=${FUZZ_SECONDS} $<TARGET_FILE:fuzz_${name}>)
    endif()
    math(EXPR timeout "${FUZZ_SECONDS} + 60")
    set_tests_properties(fuzz/${name} PROPERTIES LABELS fuzz TIMEOUT ${timeout})
    qfs_busy_tests(${FUZZ_SECONDS} fuzz/${name})
endfunction()

qfs_fuzz(entry qfs_store)
qfs_fuzz(control qfs_fs)
qfs_fuzz(keys qfs_replica PkgConfig::RAFT PkgConfig::LIBUV PkgConfig::PROTOBUFC)
qfs_fuzz(peer qfs_replica PkgConfig::RAFT PkgConfig::LIBUV PkgConfig::PROTOBUFC)
qfs_fuzz(require qfs_fs)
qfs_fuzz(settings qfs_fs)
qfs_fuzz(unpack qfs_fs)
target_link_options(fuzz_control PRIVATE LINKER:--wrap=replica_glance LINKER:--wrap=replica_members LINKER:--wrap=store_setting)
target_link_options(fuzz_require PRIVATE LINKER:--wrap=store_getattr LINKER:--wrap=store_lookup)
target_link_options(fuzz_unpack PRIVATE LINKER:--wrap=store_getattr LINKER:--wrap=store_lookup LINKER:--wrap=replica_glance LINKER:--wrap=replica_has_ino
    LINKER:--wrap=replica_new_ino)
