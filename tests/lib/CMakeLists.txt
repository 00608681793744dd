# Programs and functions that the tests of the mounted tree share.
find_program(BATS bats REQUIRED)
set(QFS_TESTBIN ${CMAKE_BINARY_DIR}/testbin)

# A small program that test scripts call; all of them land in one directory.
add_custom_target(test_programs)
function(qfs_test_program name)
    add_executable(${name} ${ARGN})
    add_dependencies(test_programs ${name})
    target_link_libraries(${name} PRIVATE qfs_flags Threads::Threads)
    # They are killed and abort on purpose, and run as other users: no sanitizer in them.
    if(QFS_SANITIZE)
        set_target_properties(${name} PROPERTIES QFS_UNSANITIZED ON)
        target_compile_options(${name} PRIVATE -fno-sanitize=all) # the preset fuzz has flags of its own
        target_link_options(${name} PRIVATE -fno-sanitize=all)
    endif()
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${QFS_TESTBIN})
endfunction()

# Prefixed in CMake, as targets are global; the scripts call them by their short names.
foreach(program actor becomes events guard inject lacking race syscall)
    qfs_test_program(qfs_test_${program} ${program}.c)
    set_target_properties(qfs_test_${program} PROPERTIES OUTPUT_NAME ${program})
endforeach()

# qfs_script_env(VAR): what every test script finds in its environment.
function(qfs_script_env var)
    set(scale 1)
    if(QFS_SANITIZE)
        set(scale 4)
    endif()
    set(${var} "QFS_TESTBIN=${QFS_TESTBIN}" "QFS_TIME_SCALE=${scale}" "QFS_SANITIZE=${QFS_SANITIZE}" "QFS_FAILPOINTS=$<BOOL:${QFS_FAILPOINTS}>")
    if(TARGET quorumfs)
        list(APPEND ${var} "QUORUMFS=$<TARGET_FILE:quorumfs>")
    endif()
    set(${var} "${${var}}" PARENT_SCOPE)
endfunction()

# qfs_bats_test(NAME FILE LABEL TIMEOUT [VARIABLE=VALUE...]): one file of bats tests is one test of
# ctest. The command in QFS_TEST_WRAPPER runs it, if there is one.
function(qfs_bats_test name file label timeout)
    qfs_script_env(env)
    if(QFS_SANITIZE)
        math(EXPR timeout "${timeout} * 4")
    endif()
    add_test(NAME ${name} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
        COMMAND ${QFS_ALONE} ${QFS_TEST_WRAPPER} ${PROJECT_SOURCE_DIR}/tests/lib/tier.sh ${file})
    set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT ${timeout} ENVIRONMENT "${env};${ARGN}")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
    file(STRINGS ${file} all_long REGEX "^# bats file_tags=long$")
    if(all_long)
        qfs_long_tests(${name})
    endif()
endfunction()

# qfs_long_tests(NAME...): only the hunt runs them.
function(qfs_long_tests)
    set_property(TEST ${ARGN} APPEND PROPERTY LABELS long)
endfunction()

# qfs_slow_tests(SECONDS NAME...): they take about so long, on two processors, and begin before others, so that none is left over in the end.
function(qfs_slow_tests seconds)
    set_tests_properties(${ARGN} PROPERTIES COST ${seconds})
endfunction()

# qfs_busy_tests(SECONDS NAME...): besides, they keep a processor busy, and count as two of the jobs of ctest; others mostly wait.
function(qfs_busy_tests seconds)
    set_tests_properties(${ARGN} PROPERTIES COST ${seconds} PROCESSORS 2)
endfunction()

set(QFS_TESTBIN ${QFS_TESTBIN} PARENT_SCOPE)
set(QFS_ALONE ${CMAKE_CURRENT_SOURCE_DIR}/alone.sh PARENT_SCOPE) # before the command of a test that mounts or listens
