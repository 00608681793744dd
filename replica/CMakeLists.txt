# Generated: the codec of what members say to each other.
set(REPLICA_GEN ${CMAKE_CURRENT_BINARY_DIR}/net)
file(MAKE_DIRECTORY ${REPLICA_GEN})
add_custom_command(OUTPUT ${REPLICA_GEN}/peer.pb-c.c ${REPLICA_GEN}/peer.pb-c.h
    COMMAND ${PROTOC_C} --c_out=${REPLICA_GEN} --proto_path=${CMAKE_CURRENT_SOURCE_DIR}/net peer.proto
    DEPENDS net/peer.proto VERBATIM)
set(TOKENS_GEN ${CMAKE_CURRENT_BINARY_DIR}/tokens)
file(MAKE_DIRECTORY ${TOKENS_GEN})
add_custom_command(OUTPUT ${TOKENS_GEN}/tokens.pb-c.c ${TOKENS_GEN}/tokens.pb-c.h
    COMMAND ${PROTOC_C} --c_out=${TOKENS_GEN} --proto_path=${CMAKE_CURRENT_SOURCE_DIR}/tokens tokens.proto
    DEPENDS tokens/tokens.proto VERBATIM)
set_source_files_properties(${REPLICA_GEN}/peer.pb-c.c ${TOKENS_GEN}/tokens.pb-c.c PROPERTIES COMPILE_OPTIONS -w)

add_library(qfs_replica STATIC
    loop.c
    message.c
    network.c
    dir_jobs.c
    rewrite.c
    self_replace.c
    start.c
    status.c
    apply/applier.c
    apply/aside.c
    apply/copy.c
    apply/disk.c
    apply/export.c
    apply/fetch.c
    apply/install.c
    apply/pause.c
    apply/scrub.c
    client/barrier.c
    client/bound.c
    client/forward.c
    client/ino.c
    client/keepalive.c
    client/life_news.c
    client/serve.c
    client/share.c
    client/submit.c
    common/fail.c
    common/fleet_table.c
    common/heap.c
    common/hist.c
    common/lessor.c
    common/mailbox.c
    common/member_table.c
    common/request.c
    common/steady.c
    dir/check.c
    dir/dir.c
    dir/examine.c
    dir/high_water.c
    dir/keys.c
    dir/log_files.c
    dir/log_io.c
    dir/marker.c
    dir/openssl.c
    dir/pin.c
    dir/salvage.c
    dir/segment.c
    dir/starts.c
    dir/successor.c
    dir/writer.c
    fleet/blank.c
    fleet/contacts.c
    fleet/fleet.c
    fleet/port.c
    fleet/reader.c
    fleet/reader_life.c
    fleet/recent.c
    fleet/reports.c
    fleet/routing.c
    fleet/seen.c
    fleet/sockets.c
    fleet/status_poll.c
    fleet/top.c
    guard/entries.c
    guard/guard.c
    guard/guard_disk.c
    guard/guard_elect.c
    guard/guard_follower.c
    guard/guard_heap.c
    guard/guard_leader.c
    guard/guard_marker.c
    guard/guard_members.c
    guard/guard_send.c
    guard/guard_start.c
    guard/guard_state.c
    join/admit.c
    join/authority.c
    join/closing.c
    join/init.c
    join/introduce.c
    join/invite.c
    join/join.c
    join/join_mark.c
    join/own_key.c
    join/signature.c
    join/reach.c
    join/rejoin.c
    net/address.c
    net/bind.c
    net/frame.c
    net/link.c
    net/listen.c
    net/lookup.c
    net/peer.c
    net/peer_hello.c
    net/peer_in.c
    net/peer_out.c
    net/peer_raft.c
    net/pki.c
    net/rival.c
    net/tls.c
    net/trust.c
    net/versions.c
    net/wire.c
    quorum/change.c
    quorum/fresh.c
    quorum/fsm.c
    quorum/in_flight.c
    quorum/inbox.c
    quorum/intake.c
    quorum/known.c
    quorum/lag.c
    quorum/mend.c
    quorum/progress.c
    quorum/replace.c
    quorum/stall.c
    quorum/propose.c
    quorum/publish.c
    quorum/raise.c
    quorum/read_index.c
    quorum/room.c
    quorum/rounds.c
    quorum/standing.c
    quorum/tenure.c
    quorum/timers.c
    quorum/transfer.c
    quorum/upstream.c
    relay/children.c
    relay/mail.c
    relay/parent.c
    relay/questions.c
    relay/relay.c
    relay/search.c
    relay/stream.c
    join/base32.c
    tokens/absent.c
    tokens/answer.c
    tokens/audit.c
    tokens/caller.c
    tokens/connection.c
    tokens/copy.c
    tokens/active_token.c
    tokens/job.c
    tokens/life.c
    tokens/access_token.c
    tokens/listing.c
    tokens/members.c
    tokens/put.c
    tokens/round.c
    tokens/rules.c
    tokens/rules_file.c
    tokens/scan.c
    tokens/talk.c
    tokens/tell.c
    tokens/thread.c
    tokens/view.c
    tokens/workers.c
    ${TOKENS_GEN}/tokens.pb-c.c
    ${TOKENS_GEN}/tokens.pb-c.h
    ${REPLICA_GEN}/peer.pb-c.c
    ${REPLICA_GEN}/peer.pb-c.h)
target_include_directories(qfs_replica PUBLIC ${PROJECT_BINARY_DIR})
target_link_libraries(qfs_replica PUBLIC qfs_store PRIVATE PkgConfig::RAFT PkgConfig::LIBUV PkgConfig::PROTOBUFC PkgConfig::TLS PkgConfig::OPENSSL)
target_compile_definitions(qfs_replica PRIVATE HASH_NONFATAL_OOM=1) # uthash: out of memory is an error like others; what could not be added has no table
