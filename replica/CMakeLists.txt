# Generated: the codec of what members say to each other.
set(REPLICA_GEN ${CMAKE_CURRENT_BINARY_DIR}/net)
file(MAKE_DIRECTORY ${REPLICA_GEN})
add_custom_command(OUTPUT ${REPLICA_GEN}/peer.pb-c.c ${REPLICA_GEN}/peer.pb-c.h
    COMMAND ${PROTOC_C} --c_out=${REPLICA_GEN} --proto_path=${CMAKE_CURRENT_SOURCE_DIR}/net peer.proto
    DEPENDS net/peer.proto VERBATIM)
set_source_files_properties(${REPLICA_GEN}/peer.pb-c.c PROPERTIES COMPILE_OPTIONS -w)

add_library(qfs_replica STATIC
    admit.c
    applier.c
    authority.c
    barrier.c
    change.c
    closing.c
    copy.c
    disk.c
    export.c
    fetch.c
    forward.c
    fresh.c
    fsm.c
    heap.c
    hist.c
    inbox.c
    init.c
    ino.c
    install.c
    invite.c
    join.c
    join_mark.c
    keepalive.c
    lessor.c
    loop.c
    member_table.c
    message.c
    network.c
    own_key.c
    propose.c
    raise.c
    reach.c
    request.c
    rounds.c
    serve.c
    standing.c
    start.c
    status.c
    steady.c
    submit.c
    tenure.c
    transfer.c
    dir/check.c
    dir/dir.c
    dir/examine.c
    dir/keys.c
    dir/marker.c
    dir/pin.c
    dir/salvage.c
    dir/segment.c
    dir/starts.c
    dir/transport.c
    guard/guard.c
    guard/guard_elect.c
    guard/guard_glance.c
    guard/guard_peer.c
    net/address.c
    net/frame.c
    net/link.c
    net/listen.c
    net/peer.c
    net/peer_hello.c
    net/peer_in.c
    net/peer_out.c
    net/peer_raft.c
    net/pki.c
    net/tls.c
    net/trust.c
    net/versions.c
    net/wire.c
    ${REPLICA_GEN}/peer.pb-c.c
    ${REPLICA_GEN}/peer.pb-c.h)
target_include_directories(qfs_replica PUBLIC ${PROJECT_BINARY_DIR})
target_link_libraries(qfs_replica PUBLIC qfs_store PRIVATE PkgConfig::RAFT PkgConfig::LIBUV PkgConfig::PROTOBUFC PkgConfig::TLS PkgConfig::OPENSSL)
target_compile_definitions(qfs_replica PRIVATE HASH_NONFATAL_OOM=1) # uthash: out of memory is an error like others; what could not be added has no table
if(QFS_SANITIZE)
    target_sources(qfs_replica PRIVATE guard/guard_heap.c)
    target_link_options(qfs_replica INTERFACE LINKER:-u,guard_heap_install)
endif()
