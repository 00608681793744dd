# Closed clusters: members speak TLS, know each other by keys, and take in who is invited.
load ../lib/harness
load ../lib/cluster
setup_file() {
    CLUSTER_KEY= cluster_file 3 || return 1
    allow_log 'a connection from .* is refused'
    allow_log 'peer: member 4 at'
    allow_log '4 voters tolerate no more failures than 3'
    allow_log 'member 4 was removed from the cluster'
    allow_log 'a write was refused file="config/closed"'
}
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

closed_is() { # closed_is yes|no: on all members
    [ "$(cat "$QFS_ROOT"/m?/.quorum/config/closed | sort -u)" = "$1" ]
}
key_of() { cat "$QFS_ROOT/m1/.quorum/members/$1/key"; }
all_have_keys() { [ "$(for id in $(members); do key_of "$id"; done | sort -u | grep -c .)" = 3 ]; }

# joins N LINE: makes the directory of a new member.
joins() {
    local port=$(next_ports)
    run within 30 "$QUORUMFS" join "$QFS_ROOT/d$1" "$2" --listen "127.0.0.1:$port"
}

@test "an open cluster is closed while programs write" {
    local writer
    closed_is no
    wait_until 30 all_have_keys
    ackwriter write "$QFS_ROOT/m2" "$QFS_ROOT/state" 7 3 >"$QFS_ROOT/writer" 2>&1 3>&- &
    writer=$!
    wait_until 20 writer_began "$writer" "$QFS_ROOT/m2"
    within 20 sh -c "echo yes >'$QFS_ROOT/m3/.quorum/config/closed'"
    wait_until 30 closed_is yes
    write_on 1 after closed
    everywhere after closed
    kill -TERM "$writer"
    wait "$writer"
    within 60 ackwriter verify "$QFS_ROOT/m1" "$QFS_ROOT/state"
    ! echo no 2>/dev/null >"$QFS_ROOT/m1/.quorum/config/closed" || fail "it was opened again"
}

@test "who has no invitation, or an old one, is refused" {
    local line address=$(cat "$QFS_ROOT/m1/.quorum/members/1/address")
    joins 4 "$address"
    [[ $status != 0 && $output == *'this cluster needs TLS'* ]]
    line=$("$QUORUMFS" member add --mount "$QFS_ROOT/m1")
    echo "revoke $(cut -d' ' -f1 "$QFS_ROOT/m1/.quorum/invitations")" >"$QFS_ROOT/m1/.quorum/invitations"
    joins 4 "$line"
    [[ $status != 0 && $output == *'its join token is not known here'* ]]
    joins 4 "${line%?????}aaaaa"
    [[ $status != 0 && $output == *'this is not a whole join token'* ]]
    same "all that is left" "$(ls "$QFS_ROOT/d4")" join
}

@test "a machine joins by one line, once" {
    local line=$("$QUORUMFS" member add --mount "$QFS_ROOT/m2" --for 10m)
    mkdir "$QFS_ROOT/m4"
    joins 4 " '$line'
"
    same status "$status $output" "0 joined the cluster as member 4 in $QFS_ROOT/d4"
    joins 5 "$line"
    [[ $status != 0 ]]
    CLUSTER_SIZE=4 members_start 4
    write_on 4 from4 hello
    everywhere from4 hello
    member_take_out 4
}

@test "a removed member does not come back" {
    run within 30 "$QUORUMFS" mount "$QFS_ROOT/d4" "$QFS_ROOT/m4" -f
    [[ $status != 0 ]]
}

@test "a member replaces its key and goes on" {
    local was=$(key_of 2)
    echo new >"$QFS_ROOT/m2/.quorum/members/2/key"
    is_new() { [ "$(key_of 2)" != "$was" ]; }
    wait_until 30 is_new
    member_stop 2
    members_start 2
    write_on 2 renewed yes
    everywhere renewed yes
}

# The slow cases run without the first one, which closes the cluster.
close_cluster() {
    wait_until 30 all_have_keys
    closed_is yes || echo yes >"$QFS_ROOT/m1/.quorum/config/closed"
    wait_until 30 closed_is yes
    wait_all_serve
}

# The file has the new key, the table of members perhaps not yet: the old one vouches for it then.
# bats test_tags=slow
@test "a member that is killed while it replaces its key comes back" {
    local i pem=$QFS_ROOT/d2/member.pem
    has_another() { ! cmp -s "$pem" "$QFS_ROOT/pem"; }
    close_cluster
    for i in 1 2 3; do
        cp "$pem" "$QFS_ROOT/pem"
        echo new >"$QFS_ROOT/m2/.quorum/members/2/key"
        wait_until 30 has_another
        member_kill 2
        members_start 2
        write_on 2 "$T.$i" yes
        everywhere "$T.$i" yes
    done
}

# bats test_tags=slow
@test "a member that was away for many changes of a key still knows who is who" {
    local was changes=0
    is_new() { [ "$(key_of 1)" != "$was" ]; }
    close_cluster
    member_stop 3
    while was=$(key_of 1) && echo new 2>/dev/null >"$QFS_ROOT/m1/.quorum/members/1/key"; do
        wait_until 30 is_new
        changes=$((changes + 1))
        [ $changes -lt 20 ] || fail "it gets key after key"
    done
    [ $changes -ge 5 ] || fail "refused after $changes changes"
    allow_log 'cannot replace its key again until all members know'
    members_start 3
    hand_over 1 2
    write_on 3 "$T" yes
    everywhere "$T" yes
    can_change() { echo new 2>/dev/null >"$QFS_ROOT/m1/.quorum/members/1/key"; }
    wait_until 30 can_change
}
