#!/usr/bin/env bats
# No forgotten line lets a stranger in: beyond loopback there is TLS, unless insecure = yes.
load ../lib/harness
load ../lib/netns
load ../lib/machines
setup_file() { machines_file 2; }
teardown_file() { machines_file_end; }
teardown() {
    local id
    for id in 1 2; do
        at "$id" mountpoint -q "$QFS_ROOT/m$id" && machine_stop "$id"
        rm -rf "$QFS_ROOT/d$id" "$QFS_ROOT/old"
    done
}

quorumfs_at() { # quorumfs_at N WORD...: as typed there, for its directory DIR
    local id=$1
    shift
    at "$id" timeout 120 "$QUORUMFS" "${@/#DIR/$QFS_ROOT/d$id}"
}
mounts() { quorumfs_at "$1" mount DIR "$QFS_ROOT/m$1" "${@:2}"; }
setting() { at "$1" cat "$QFS_ROOT/m$1/.quorum/config/$2"; }
begin_alone() { mounts 1 && at 1 sh -c "echo secret >'$QFS_ROOT/m1/pw'" && machine_stop 1; }

only_the_invited_join() {
    same closed "$(setting 1 closed)" yes
    fails_with 'this cluster needs TLS' quorumfs_at 2 join DIR host1:7400 --insecure yes
    quorumfs_at 2 join DIR "$(quorumfs_at 1 member add --mount "$QFS_ROOT/m1")"
}

@test "a member that is alone turns TLS on when quorumfs.conf gives it an address" {
    begin_alone
    echo 'listen = 10.77.0.1' >>"$QFS_ROOT/d1/quorumfs.conf"
    mounts 1
    only_the_invited_join
}

# bats test_tags=slow
@test "so it does for all interfaces on the command line" {
    begin_alone
    mounts 1 --listen 0.0.0.0 --advertise host1
    only_the_invited_join
}

@test "so it does for the name of its machine, which is a loopback address there" {
    begin_alone
    echo 'listen = host1' >>"$QFS_ROOT/d1/quorumfs.conf"
    mounts 1
    only_the_invited_join
}

@test "a member of several without TLS does not listen beyond loopback, although it has a key" {
    quorumfs_at 1 init DIR --listen 127.0.0.1:7401
    mounts 1
    quorumfs_at 1 join "$QFS_ROOT/old" 127.0.0.1:7401 --listen 127.0.0.1:7402
    machine_stop 1
    test -s "$QFS_ROOT/d1/member.pem"
    fails_with 'turn TLS on first' mounts 1 --listen 10.77.0.1
}

@test "an address in the place of an invitation is answered with how to get one" {
    fails_with '"host2:7400" is not a join token: get a join token with "quorumfs member add"' \
        quorumfs_at 1 join DIR host2:7400
    fails_with '--key FILE turns TLS on' quorumfs_at 2 init DIR --cluster 10.77.0.1,10.77.0.2
    quorumfs_at 1 init "$QFS_ROOT/old" --cluster 10.77.0.1,10.77.0.2 --key "$QFS_ROOT/key"
}

# bats test_tags=slow
@test "a restored cluster keeps its TLS when insecure = yes was left over in quorumfs.conf" {
    quorumfs_at 1 init "$QFS_ROOT/old" --listen 10.77.0.1
    echo 'insecure = yes' >>"$QFS_ROOT/old/quorumfs.conf"
    quorumfs_at 1 restore "$QFS_ROOT/old" DIR
    mounts 1
    only_the_invited_join
    fails_with '--key FILE turns TLS on' quorumfs_at 1 restore "$QFS_ROOT/old" \
        "$QFS_ROOT/listed" --cluster 10.77.0.1:7411,10.77.0.2:7411
    quorumfs_at 1 restore "$QFS_ROOT"/old/state-*.db "$QFS_ROOT/listed" --key "$QFS_ROOT/listed.key" \
        --cluster 10.77.0.1:7411,10.77.0.2:7411
}

@test "a directory that listened on all interfaces does not bring the name of its machine along" {
    quorumfs_at 1 init DIR --listen host1
    run quorumfs_at 2 restore "$QFS_ROOT/d1" DIR
    [[ $status == 0 && $output == *'are not taken over'* ]]
    ! grep -s host1 "$QFS_ROOT/d2/quorumfs.conf" || fail "it advertises the other machine"
}

@test "the directory of a dead machine is restored on another one, without its address" {
    quorumfs_at 1 init DIR --listen 10.77.0.1 --reads local
    begin_alone
    run quorumfs_at 2 restore "$QFS_ROOT/d1" DIR
    [[ $status == 0 && $output == *'listen and advertise of '*' are not taken over'* ]]
    mounts 2
    same "the file" "$(at 2 cat "$QFS_ROOT/m2/pw")" secret
    same settings "$(cat "$QFS_ROOT/d2/quorumfs.conf")" 'reads = local'
}

# bats test_tags=slow
@test "a copy of a closed cluster makes a closed one on loopback, unless the owner says otherwise" {
    local from list=127.0.0.1:7411,127.0.0.1:7412
    quorumfs_at 1 init DIR --listen 127.0.0.1:7401 --closed yes
    mounts 1
    at 1 cp "$QFS_ROOT/m1/.quorum/snapshot.db" "$QFS_ROOT/closed.db"
    machine_stop 1
    mv "$QFS_ROOT/d1" "$QFS_ROOT/closed"
    for from in closed closed.db; do
        quorumfs_at 1 restore "$QFS_ROOT/$from" DIR --listen 127.0.0.1:7401
        mounts 1
        fails_with 'this cluster needs TLS' quorumfs_at 1 join "$QFS_ROOT/in" 127.0.0.1:7401 --listen 127.0.0.1:7402
        machine_stop 1
        rm -r "$QFS_ROOT/d1"
    done
    fails_with 'that cluster had TLS: give --key' quorumfs_at 1 restore "$QFS_ROOT/closed.db" DIR --id 1 --cluster $list
    quorumfs_at 1 restore "$QFS_ROOT/closed.db" DIR --listen 127.0.0.1:7401 --closed no
    mounts 1
    same closed "$(setting 1 closed)" no
}
