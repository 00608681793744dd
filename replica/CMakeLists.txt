# Generated: the codec of what members say to each other.
set(REPLICA_GEN ${CMAKE_CURRENT_BINARY_DIR}/net)
file(MAKE_DIRECTORY ${REPLICA_GEN})
add_custom_command(OUTPUT ${REPLICA_GEN}/peer.pb-c.c ${REPLICA_GEN}/peer.pb-c.h
    COMMAND ${PROTOC_C} --c_out=${REPLICA_GEN} --proto_path=${CMAKE_CURRENT_SOURCE_DIR}/net peer.proto
    DEPENDS net/peer.proto VERBATIM)
set_source_files_properties(${REPLICA_GEN}/peer.pb-c.c PROPERTIES COMPILE_OPTIONS -w)

add_library(qfs_replica STATIC
    join/admit.c
    apply/applier.c
    join/authority.c
    client/barrier.c
    quorum/change.c
    join/closing.c
    apply/copy.c
    apply/disk.c
    apply/export.c
    apply/fetch.c
    client/forward.c
    quorum/fresh.c
    quorum/fsm.c
    common/heap.c
    common/hist.c
    quorum/inbox.c
    join/init.c
    client/ino.c
    apply/install.c
    join/invite.c
    join/join.c
    join/join_mark.c
    client/keepalive.c
    common/lessor.c
    loop.c
    common/member_table.c
    message.c
    network.c
    join/own_key.c
    quorum/propose.c
    quorum/raise.c
    join/reach.c
    common/request.c
    quorum/rounds.c
    client/serve.c
    quorum/standing.c
    start.c
    status.c
    common/steady.c
    client/submit.c
    quorum/tenure.c
    quorum/transfer.c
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
