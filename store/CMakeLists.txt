# What every room may use.
add_library(qfs_base STATIC
    base/buf.c
    base/clock.c
    base/crc32c.c
    base/err.c
    base/failpoint.c
    base/fds.c
    base/hex.c
    base/log.c)
target_link_libraries(qfs_base PUBLIC qfs_flags Threads::Threads)

# Generated: the schema as a string, the codec of commands.
set(STORE_GEN ${CMAKE_CURRENT_BINARY_DIR})
add_custom_command(OUTPUT ${STORE_GEN}/schema.c
    COMMAND ${CMAKE_COMMAND} -DIN=${CMAKE_CURRENT_SOURCE_DIR}/schema.sql -DOUT=${STORE_GEN}/schema.c -DNAME=store__schema
            -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS schema.sql embed.cmake VERBATIM)
add_custom_command(OUTPUT ${STORE_GEN}/command.pb-c.c ${STORE_GEN}/command.pb-c.h
    COMMAND ${PROTOC_C} --c_out=${STORE_GEN} --proto_path=${CMAKE_CURRENT_SOURCE_DIR} command.proto
    DEPENDS command.proto VERBATIM)
set_source_files_properties(${STORE_GEN}/command.pb-c.c PROPERTIES COMPILE_OPTIONS -w)

# The state machine.
add_library(qfs_store STATIC
    apply.c
    attr.c
    author.c
    bookmark.c
    check.c
    check_keys.c
    check_lives.c
    check_tree.c
    check_versions.c
    codec.c
    compact.c
    condition.c
    convert.c
    create.c
    current.c
    db.c
    edits.c
    entry.c
    events.c
    export.c
    fleet.c
    frozen.c
    hash.c
    history.c
    install.c
    invitation.c
    kv_follow.c
    kv_locate.c
    kv_name.c
    kv_op.c
    kv_perm.c
    kv_read.c
    kv_regrant.c
    kv_scan.c
    kv_steps.c
    kv_table.c
    kv_write.c
    lease.c
    lease_end.c
    level.c
    lock.c
    lock_deadlock.c
    lock_read.c
    lock_thing.c
    maintain.c
    member.c
    meta.c
    node.c
    open.c
    owners.c
    past.c
    prune.c
    read.c
    reader.c
    recent.c
    restore.c
    retain.c
    session.c
    setting.c
    skip.c
    stage.c
    today.c
    touch.c
    stmt.c
    sums.c
    tree.c
    value.c
    verify.c
    whole.c
    wipe.c
    xattr.c
    ${STORE_GEN}/schema.c
    ${STORE_GEN}/command.pb-c.c)
target_include_directories(qfs_store PRIVATE ${STORE_GEN})
target_link_libraries(qfs_store PUBLIC qfs_base PRIVATE PkgConfig::SQLITE3 PkgConfig::PROTOBUFC PkgConfig::XXHASH)
