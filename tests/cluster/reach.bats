# Machines that were installed as usual find each other by the commands of quorumfs(7), whatever /etc/hosts says of their own names.
load ../lib/harness
load ../lib/netns
load ../lib/machines
setup_file() { machines_file 3; }
teardown_file() { machines_file_end; }
teardown() {
    local id
    for id in 1 2 3; do
        at "$id" mountpoint -q "$QFS_ROOT/m$id" && machine_stop "$id"
        rm -rf "$QFS_ROOT/d$id"
    done
}

# ---- Helpers --------------------------------------------------------------------------------------------------------------------

quorumfs_at() { # quorumfs_at N WORD...: as typed there, for its directory d
    local id=$1
    shift
    at "$id" timeout 60 "$QUORUMFS" "${@/#DIR/$QFS_ROOT/d$id}"
}
mounts() { quorumfs_at "$1" mount DIR "$QFS_ROOT/m$1"; }
reads() { at "$1" timeout 60 cat "$QFS_ROOT/m$1/$2"; }
writes() { at "$1" timeout 60 sh -c 'echo "$2" >"$1" && sync "$1"' sh "$QFS_ROOT/m$1/$2" "$3"; }
settings() { printf '%s\n' "$@" >>"$QFS_ROOT/d1/quorumfs.conf"; }
begin_alone() { mounts 1 && writes 1 f one && machine_stop 1; }
address_of() { at 1 cat "$QFS_ROOT/m1/.quorum/members/$1/address"; }
waits_at() { at 1 ss -Hltn 'sport = 7400' | awk '{print $4}'; }

# ---- Three at once ----------------------------------------------------------------------------------------------------------------

@test "three machines that take their own names for 127.0.1.1 become a cluster by init --cluster" {
    local id
    for id in 1 2 3; do
        quorumfs_at "$id" init DIR --id "$id" --cluster 1=host1:7400,2=host2:7400,3=host3:7400 --insecure yes
    done
    local pids=()
    for id in 1 2 3; do mounts "$id" 3>&- & pids+=($!); done
    wait "${pids[@]}"
    wait_until 30 writes 1 f one
    becomes "what is written on host1, on host3" one reads 3 f
    becomes "what is written on host1, on host2" one reads 2 f
    same "the address that the others are told" "$(address_of 1)" host1:7400
}

# bats test_tags=slow
@test "the first of three machines says whom it waits for, when it is mounted and in health" {
    export QUORUMFS_TIMEOUT=5s # a start waits so long for a majority, which never comes here
    quorumfs_at 1 init DIR --id 1 --cluster 1=host1:7400,2=host2:7400,3=host3:7400 --insecure yes
    [[ $(mounts 1 2>&1) == *'waits for a majority: host2:7400 and host3:7400 do not answer'* ]]
    at 1 grep -qx 'waits for a majority: host2:7400 and host3:7400 do not answer' "$QFS_ROOT/m1/.quorum/health"
    [[ $(quorumfs_at 1 status --mount "$QFS_ROOT/m1") == *'this member is empty; start the others'* ]]
}

# bats test_tags=slow
@test "a machine that was given another list is told so, as are the others, and init shows the difference" {
    export QUORUMFS_TIMEOUT=5s # a start waits so long for a majority, which never comes here
    local id pids=() said=()
    for id in 1 2 3; do
        said[id]=$(quorumfs_at "$id" init DIR --id "$id" --cluster "1=host1:7400,2=host2:7400,3=host3:740$((id / 3))" --insecure yes --listen 0.0.0.0:7400)
        mounts "$id" 3>&- & pids+=($!)
    done
    wait "${pids[@]}"
    same "clusters" "$(printf '%s\n' "${said[@]}" | sed -n 's/^cluster \([0-9a-f]*\):.*/\1/p' | sort | uniq -c | awk '{print $1}' | sort | paste -sd' ')" "1 2"
    for id in 1 3; do
        wait_until 30 at "$id" grep -q 'another cluster: after a restore, join again; with --cluster, the list, token, settings' "$QFS_ROOT/m$id/.quorum/health"
    done
    wait_until 10 at 1 grep -q 'replica: member [12] leads term=' "$QFS_ROOT/d1/log"
}

# ---- One, and then others ---------------------------------------------------------------------------------------------------------

# bats test_tags=slow
@test "a cluster of one whose listen is the name of its machine is joined from others, also after another start" {
    begin_alone
    settings 'listen = host1:7400' 'insecure = yes'
    mounts 1
    quorumfs_at 2 join DIR host1:7400 --listen host2:7400 --insecure yes
    mounts 2
    wait_until 30 writes 2 g two
    becomes "what is written on host2, on host1" two reads 1 g
    machine_stop 1
    mounts 1
    wait_until 30 writes 1 h three # the two have a leader again
    quorumfs_at 3 join DIR host1:7400 --insecure yes
    mounts 3
    becomes "what was there before, on host3" one reads 3 f
    same "the address of who gave none" "$(address_of 3)" 10.77.0.3:7400
}

# bats test_tags=slow
@test "a member that listens on all interfaces is known by the address at which the first newcomer found it, and so is the newcomer" {
    begin_alone
    settings 'listen = 0.0.0.0:7400' 'insecure = yes'
    mounts 1
    quorumfs_at 2 join DIR host1:7400 --listen 0.0.0.0:7400 --insecure yes
    mounts 2
    wait_until 30 writes 2 g two
    becomes "what is written on host2, on host1" two reads 1 g
    same "the first one's address" "$(address_of 1)" 10.77.0.1:7400
    same "the newcomer's address" "$(address_of 2)" 10.77.0.2:7400
}

# bats test_tags=slow
@test "when two of three machines are lost the third goes on as a new cluster, which others join as before" {
    local id pids=()
    for id in 1 2 3; do
        quorumfs_at "$id" init DIR --id "$id" --cluster 1=host1:7400,2=host2:7400,3=host3:7400 --insecure yes
        mounts "$id" 3>&- & pids+=($!)
    done
    wait "${pids[@]}"
    wait_until 30 writes 1 f one
    machine_stop 3
    machine_stop 2
    unmount "$QFS_ROOT/m1" at 1
    quorumfs_at 1 restore "$QFS_ROOT/d1" DIR.new
    mv "$QFS_ROOT/d1" "$QFS_ROOT/d1.old"
    mv "$QFS_ROOT/d1.new" "$QFS_ROOT/d1"
    mounts 1
    rm -rf "$QFS_ROOT/d2"
    quorumfs_at 2 join DIR host1:7400 --listen host2:7400 --insecure yes
    mounts 2
    becomes "what was acknowledged before" one reads 2 f
    same "the address that the others are told" "$(address_of 1)" host1:7400
    rm -rf "$QFS_ROOT/d1.old"
}

# bats test_tags=slow
@test "who restores a backup is told how others can join" {
    begin_alone
    mounts 1
    at 1 cp "$QFS_ROOT/m1/.quorum/snapshot.db" "$QFS_ROOT/b.db"
    machine_stop 1
    rm -r "$QFS_ROOT/d1"
    [[ $(quorumfs_at 1 restore "$QFS_ROOT/b.db" DIR) == *'other machines can join it when'*'listen = HOST:PORT'* ]]
    rm -r "$QFS_ROOT/d1"
    quorumfs_at 1 restore "$QFS_ROOT/b.db" DIR --listen host1:7400 --insecure yes
    mounts 1
    quorumfs_at 2 join DIR host1:7400 --listen host2:7400 --insecure yes
}

# bats test_tags=slow
@test "a member that could not accept two connections goes on listening" {
    needs_failpoints
    begin_alone
    settings 'listen = host1:7400' 'insecure = yes'
    at 1 env QUORUMFS_FAILPOINTS=replica.accept=error@1,replica.accept=error@2 timeout 60 "$QUORUMFS" mount "$QFS_ROOT/d1" "$QFS_ROOT/m1"
    ! quorumfs_at 2 join DIR host1:7400 --insecure yes || false
    ! quorumfs_at 2 join DIR host1:7400 --insecure yes || false
    quorumfs_at 2 join DIR host1:7400 --insecure yes
}

# ---- What must not open by itself ---------------------------------------------------------------------------------------------------

# bats test_tags=slow
@test "a member that waited on loopback at the name of its machine goes on doing so, and says how others would reach it" {
    quorumfs_at 1 init DIR --listen host1:7400 --closed no
    settings 'insecure = yes' # an old data directory has both, and its cluster knows it by this name
    mounts 1
    same "where it waits" "$(waits_at)" 127.0.1.1:7400
    grep -q 'warning: peer: "host1" is a loopback address on this machine.*listen = 0.0.0.0:7400 and advertise = host1:7400' "$QFS_ROOT/d1/log"
    fails_with 'connection refused' quorumfs_at 2 join DIR host1:7400 --listen host2:7400 --insecure yes
    machine_stop 1
    sed -i '/^listen /d' "$QFS_ROOT/d1/quorumfs.conf"
    settings 'listen = 0.0.0.0:7400' 'advertise = host1:7400'
    mounts 1
    quorumfs_at 2 join DIR host1:7400 --listen host2:7400 --insecure yes
}

# bats test_tags=slow
@test "without insecure = yes nobody outside gets in by a name" {
    quorumfs_at 1 init DIR --id 1 --cluster 1=host1:7400
    mounts 1
    same "where it waits" "$(waits_at)" 127.0.1.1:7400
}

# bats test_tags=slow
@test "a member that is stopped while the name server is silent logs no error" {
    export QUORUMFS_TIMEOUT=5s # a start waits so long for a majority, which never comes here
    local server member
    echo 'nameserver 127.0.0.1' >"$QFS_ROOT/resolv.conf"
    at 1 mount --bind "$QFS_ROOT/resolv.conf" /etc/resolv.conf
    quorumfs_at 1 init DIR --id 1 --cluster 1=host1:7400,2=b:7400,3=c:7400 --insecure yes
    at 1 timeout 60 python3 -c 'import socket, sys, os
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", 53)); open(sys.argv[1], "w").write(str(os.getpid()))
s.recv(512); open(sys.argv[2], "w")
while True: s.recv(512)' "$QFS_ROOT/server" "$QFS_ROOT/asked" &
    server=$!
    wait_until 10 test -s "$QFS_ROOT/server"
    at 1 sh -c 'echo $$ >"$1" && shift && exec "$@"' sh "$QFS_ROOT/member" \
        env RES_OPTIONS='timeout:3 attempts:1' "$QUORUMFS" serve "$QFS_ROOT/d1" 2>"$QFS_ROOT/log" &
    member=$!
    wait_until 30 test -e "$QFS_ROOT/asked"
    kill "$(cat "$QFS_ROOT/member")"
    wait "$member"
    kill "$(cat "$QFS_ROOT/server")"
    wait "$server" || true
    at 1 umount /etc/resolv.conf
    same "the errors in its log" "$(grep error "$QFS_ROOT/log")" ""
}
