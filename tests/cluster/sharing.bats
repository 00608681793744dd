# A cluster of one that grows while it is mounted: what the kernel keeps hides no change of the second member,
# and a lock that was held goes on to be.
load ../lib/harness
load ../lib/cluster
load ../lib/commands
setup_file() { QUORUMFS_READS=cached cluster_file 1; }
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() {
    actors_end
    exec 8<&-
    ! mounted "$M1/e/inside" || umount "$M1/e/inside"
    leave_cluster_test
}

@test "a cluster of one grows, and what the kernel kept is forgotten" {
    allow_log '2 voters tolerate'
    local port addr=${CLUSTER_LIST#1=}
    port=$((${addr##*:} + 1))
    until port_is_free $port; do port=$((port + 1)); done
    mkdir "$M1/d"
    write_on 1 f old
    write_on 1 d/g old
    write_on 1 locked x # not f: of a locked file the kernel keeps nothing
    stat "$M1/f" "$M1/d/g" >/dev/null
    actor_start A
    A open 3 "$M1/locked" w
    A flock 3 x
    exec 8<"$M1/d"
    mkdir -p "$M1/e/inside"
    mount -t tmpfs none "$M1/e/inside"
    echo kept >"$M1/e/inside/f"
    write_on 1 gone x
    stat "$M1/gone" >/dev/null
    # The second member.
    timeout 60 "$QUORUMFS" join "$QFS_ROOT/d2" "$("$QUORUMFS" member add --mount "$M1")" --listen "127.0.0.1:$port" >/dev/null
    CLUSTER_SIZE=2 M2=$QFS_ROOT/m2
    members_start 2
    on 2 wait_until 10 file_is 2 f old
    rm "$M2/gone"
    absent "$M1/gone"
    holds "$M1/e/inside/f" 'kept\n'
    within 60 python3 "$BATS_TEST_DIRNAME/reads.py" "$M2" "$M1" "$T" "$(rounds_of 1 10)"
    within 60 python3 "$BATS_TEST_DIRNAME/reads.py" "$M1" "$M2" "$T.2" "$(rounds_of 1 10)"
    # What was kept for open descriptors, too.
    chmod 700 "$M2/d"
    same "mode by an open directory" "$(stat -L -c %a /proc/self/fd/8)" 700
    exec 8<&-
    # A lock that was held is the cluster's.
    ! flock -n "$M1/locked" true || false
    ! flock -n "$M2/locked" true || false
    A flock 3 u
    flock -n "$M2/locked" true
    wait_until 5 flock -n "$M1/locked" true # the other member gives it back after the close has returned
    # And back.
    rmdir "$M1/.quorum/members/2"
    wait_until 10 grep -qx 'members: 1' "$M1/.quorum/status"
    # It still listens, so a token may write behind the kernel's back.
    quorumfs token create t --publish f -o "$QFS_ROOT/token" --mount "$M1"
    stat "$M1/f" >/dev/null
    quorumfs put f 'a longer value' --token-file "$QFS_ROOT/token"
    same size "$(stat -c %s "$M1/f")" 14
    flock -n "$M1/locked" true
    allow_log 'removed'
    cd "$QFS_ROOT"
    actors_end
    on 2 wait_until 20 eval '[ -s "$MNT.exit" ]' || { tail -3 "$M2.log"; fail "the removed member goes on"; }
    umount -l "$M2" # it leaves a dead mount
}
