#!/usr/bin/env bats
# The everyday commands on three members. The last test takes members out.
load ../lib/harness
load ../lib/cluster
load ../lib/commands
setup_file() { cluster_file 3; }
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

@test "what one member publishes, the second shows and the third undoes, while it holds a lock" {
    mkdir "$QFS_ROOT/src" && cd "$QFS_ROOT"
    echo 1 >src/f && quorumfs publish src "$M1/$T"
    echo 2 >src/f && quorumfs publish src "$M1/$T"
    quorumfs diff head-1 "$M2/$T" | grep -qx +2
    same writer "$(quorumfs log --json --last 1 "$M2/$T" | json 'j["writer"]["member"], j["writer"]["host"]')" \
        "1 $HOSTNAME"
    quorumfs rollback "$M3/$T" head-1
    everywhere "$T/f" 1
    ends_with 75 'held by another' quorumfs lock --mount "$M1" db -- \
        "$QUORUMFS" lock --mount "$M2" db --timeout 0 -- true
    same announced "$(quorumfs announce "$M2/$T/up" here -- cat "$M3/$T/up")" here
    absent "$M1/$T/up"
}

@test "the leader moves to a member by its address, and a member loses and regains its vote" {
    local key
    quorumfs status --wait "$M1"
    ends_with 0 'is the leader' quorumfs move-leader "$M1" "$(cat "$M1/.quorum/members/2/address")"
    becomes leader 2 said_by 2 leader
    allow_log '2 voters|a write was refused'
    ends_with 0 'is a standby' quorumfs member demote "$M2" 3
    quorumfs member list "$M2" | grep -E '^3 .* standby '
    ends_with 1 'does not vote, so it cannot lead' quorumfs move-leader "$M2" 3
    ends_with 0 'is a voter' quorumfs member promote "$M2" 3
    same roles "$(quorumfs member list "$M2" --json | json '*[m["role"] for m in j["members"]]')" \
        'voter voter voter'
    ends_with 1 'there is no member "9"' quorumfs move-leader "$M2" 9
    ends_with 1 'only root' as_user move-leader "$M2" 1
    key=$(cat "$M2/.quorum/members/2/key")
    quorumfs member rotate-key "$M2"
    wait_until 30 grep -qv "$key" "$M2/.quorum/members/2/key"
}

@test "remove takes a dead member by its address, and refuses what would cost the majority" {
    local address
    quorumfs status --wait "$M1"
    same releases "$(quorumfs status --json "$M1" | json '*[m["release"] for m in j["members"]]')" \
        "$(said_by 1 version) $(said_by 1 version) $(said_by 1 version)"
    cd "$M1"
    address=$(cat .quorum/members/3/address)
    hand_over 1
    quorumfs stop "$M3"
    on 3 daemon_gone 0
    becomes state unreachable cat .quorum/members/3/state
    ends_with 1 'may be member 1 or 2' quorumfs member remove "$HOSTNAME"
    ends_with 1 'there is no member "127"' quorumfs member remove 127
    ends_with 1 "$address) does not answer" quorumfs member remove 2
    ends_with 1 'only root' as_user member remove 3
    ends_with 0 'would remove member 3' quorumfs member remove -n "$address"
    same members "$(said_by 1 members)" 3
    allow_log '2 voters|removed'
    ends_with 0 'removed member 3' quorumfs member remove "$address"
    cd /
    ends_with 0 '1 voter is left' quorumfs member remove --mount "$M2" 2
    on 2 daemon_gone 3
    ends_with 0 'has ended already' quorumfs stop "$M2"
    umount -l "$M2"
    ends_with 1 'the last voter' quorumfs member remove 1
    write_on 1 "$T" alone
}
