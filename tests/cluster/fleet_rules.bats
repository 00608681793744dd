#!/usr/bin/env bats
# Rules of replica/fleet that the simulator cannot test. Only member 1 feeds, and it feeds one reader.
# So the entries go from it to rparent, and from there to rchild.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/readers

setup_file() {
    export CLUSTER_SIZE=3 QUORUMFS_TIMEOUT=10s
    # shellcheck disable=SC2034 # for cluster_init
    root_file && allow_coming_and_going && allow_readers && cluster_init || return 1
    echo 'feeds = 1' >>"$QFS_ROOT/d1/quorumfs.conf"
    echo 'feeds = 0' | tee -a "$QFS_ROOT"/d{2,3}/quorumfs.conf >/dev/null
    members_start && wait_all_serve && hand_over 2 && becomes leader 2 said_by 1 leader || return 1
    QUORUMFS_FAILPOINTS="replica.store=hold:$QFS_ROOT/late" readers_add rparent
    readers_add rchild
    same "the parent" "$(said_by rchild parent)" "$(reader_id rparent)"
}
teardown_file() { readers_end && cluster_file_end; }
setup() { enter_cluster_test; }
teardown() {
    rm -f "$QFS_ROOT/late"
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    leave_cluster_test
}

has_bytes() { grep -rqa "$2" "$QFS_ROOT/d$1"; }

@test "a reader passes entries on before it applies them" {
    needs_failpoints
    touch "$QFS_ROOT/late"
    write_on 1 "$T" early
    wait_until 30 file_is rchild ".quorum/local/$T" early
    absent "$QFS_ROOT/mrparent/.quorum/local/$T"
    same "the parent" "$(said_by rchild parent)" "$(reader_id rparent)"
    same "parents that it has had" "$(grep -c 'relays changes to this reader' "$QFS_ROOT/mrchild.log")" 1
}

@test "a reader takes no entry that its parent's disk has damaged" {
    local place
    readers_end rchild
    write_on 1 "$T" SOUND-VALUE
    wait_until 30 file_is rparent "$T" SOUND-VALUE
    place=$(grep -Habo SOUND-VALUE "$QFS_ROOT"/drparent/recent.?)
    printf R | dd of="${place%%:*}" bs=1 seek="$(cut -d: -f2 <<<"$place")" conv=notrunc status=none
    on rchild daemon_launch
    wait_until 30 grep -q 'it has sent damaged entries' "$QFS_ROOT/mrchild.log"
    wait_until 30 file_is rchild "$T" SOUND-VALUE
}

@test "an entry that is not committed does not leave the leader" {
    local writer
    # Two readers would change places, and nobody finds a parent without a majority.
    readers_end rchild
    within 60 "$QUORUMFS" member remove rchild --mount "$M1"
    hand_over 1
    becomes "the leader" 1 said_by rparent leader
    write_on 1 "$T" committed
    wait_until 30 file_is rparent "$T" committed
    mkfifo "$QFS_ROOT/text"
    exec 7>>"$M1/$T" # opening needs the majority
    dd if="$QFS_ROOT/text" conv=fsync status=none >&7 3>&- &
    writer=$!
    exec 7>&- # after the write, this close would wait for its commit
    member_pause 2
    member_pause 3
    printf UNCOMMITTED >"$QFS_ROOT/text"
    wait_until 30 has_bytes 1 UNCOMMITTED
    # The answer comes after all that the leader has sent before.
    wait_until 30 grep -qE ' rparent reader (ok|warning)' "$M1/.quorum/readers"
    wait_until 30 grep -qE ' rparent reader (ok|warning)' "$M1/.quorum/readers"
    ! has_bytes rparent UNCOMMITTED || fail "the reader has it"
    member_resume 2
    member_resume 3
    wait "$writer"
    wait_until 30 has_bytes rparent UNCOMMITTED
}
