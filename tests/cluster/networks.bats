# The README's commands work in networks with IPv4, IPv6 or both, and an upgrade opens no port.
load ../lib/harness
load ../lib/netns
load ../lib/machines
load ../lib/hosts
load ../releases/stored
teardown() { hosts_end; }

restart() { machine_stop 1 && on 1 mount DIR MNT "$@"; }
has_settled() { [ -n "$(at "$1" ip -6 address show dev eth0 "${@:2}" -tentative)" ]; }

# ---- The five commands, a follower and a reader ----

# bats test_tags=slow
@test "IPv4, where nss-myhostname answers for the own name" {
    local id files
    families 4 4 4 4
    files=$("$QFS_LIB/unpacked.sh" myhostname)
    echo 'hosts: files myhostname' >"$QFS_ROOT/nsswitch.conf"
    for id in 1 2 3 4; do
        libraries_from "$files" "$id"
        at "$id" mount --bind "$QFS_ROOT/nsswitch.conf" /etc/nsswitch.conf
        resolves "$id" "host$id"
    done
    wait_until 10 has_settled 1 scope link
    [[ $(at 1 getent ahosts host1) == fe80:* ]]
    whole_cluster
}

# bats test_tags=slow
@test "the first two machines have both families, and the others IPv4" {
    families 46 46 4 4
    whole_cluster
}

# bats test_tags=slow
@test "IPv6 alone, where the own name is 127.0.1.1" {
    local id
    families 6 6 6 6
    for id in 1 2 3 4; do resolves "$id" "host$id" 127.0.1.1; done
    whole_cluster
}

# bats test_tags=slow
@test "IPv6 alone, with a right /etc/hosts" {
    families 6 6 6 6
    whole_cluster
}

# bats test_tags=slow
@test "IPv6 is disabled, and the names still have addresses of it" {
    local id
    families 46 46 46 46
    for id in 1 2 3 4; do at "$id" sysctl -q net.ipv6.conf.all.disable_ipv6=1; done
    whole_cluster
}

# ---- Listening ----

@test "a name is reached by each of its addresses and by no other, also after a restart" {
    families 46 6
    at 1 ip address add 10.78.0.1/24 dev eth0
    first_member
    restart
    same "its sockets" "$(listens_at 1)" '10.77.0.1:7400 [fd77::1]:7400'
    on 2 join DIR "$(on 1 member add --mount MNT)"
    same "the newcomer's address" "$(reads 1 .quorum/members/2/address)" '[fd77::2]:7400'
}

# bats test_tags=slow
@test "so it is if only the command line of a later mount has the name" {
    families 46
    on 1 mount DIR MNT
    restart --listen host1
    becomes "its address" host1:7400 reads 1 .quorum/members/1/address
    restart --listen host1
    same "its sockets" "$(listens_at 1)" '10.77.0.1:7400 [fd77::1]:7400'
}

# bats test_tags=slow
@test "an address of the name that comes after the start is reached" {
    families 46 6
    at 1 ip address del fd77::1/64 dev eth0
    first_member
    at 1 ip address add fd77::1/64 dev eth0 nodad
    follows 2
}

# bats test_tags=slow
@test "all interfaces are those of both families, also with bindv6only" {
    families 46 4 6
    resolves 1 host1 127.0.1.1
    at 1 sysctl -q net.ipv6.bindv6only=1
    first_member
    follows 2
    follows 3
}

# bats test_tags=slow
@test "in a kernel without IPv6, all interfaces are those of IPv4" {
    families 4 4
    resolves 1 host1 127.0.1.1
    at 1 "$QFS_TESTBIN/lacking" ipv6 "$QUORUMFS" init "$QFS_ROOT/d1" --listen host1
    at 1 "$QFS_TESTBIN/lacking" ipv6 "$QUORUMFS" mount "$QFS_ROOT/d1" "$QFS_ROOT/m1"
    same "its sockets" "$(listens_at 1)" 0.0.0.0:7400
    follows 2
}

# bats test_tags=slow
@test "without TLS a name opens one family, as ever" {
    families 46 46
    first_member --insecure yes
    same "the sockets for a name" "$(listens_at 1)" '[fd77::1]:7400'
    resolves 2 host2 127.0.1.1
    on 2 init DIR --listen host2 --insecure yes
    on 2 mount DIR MNT
    same "those for a name on loopback" "$(listens_at 2)" 0.0.0.0:7400
}

# bats test_tags=slow
@test "after an upgrade, members and readers listen where 0.5.0 did" {
    local id before
    families_of_upgrade
    cd "$QFS_ROOT"
    unpack sockets-0.5.0
    mapfile -t -O 1 before <sockets
    same "0.5.0" "${before[*]}" '10.77.0.1:7400 10.77.0.2:7400 0.0.0.0:7400 [fd77::4]:7400'
    for id in 1 2 3 4 1 2 3 4; do
        if at "$id" mountpoint -q "$QFS_ROOT/m$id"; then machine_stop "$id"; fi
        on "$id" mount DIR MNT
        same "the sockets of host$id" "$(listens_at "$id")" "${before[id]}"
    done
    grep -q '"host1" has 2 addresses, and this member listens only on 10.77.0.1' "$QFS_ROOT/d1/log"

    grep -qF 'set advertise = host1:7400, and set listen to that address, or to [::]:7400' "$QFS_ROOT/d1/log"
    restart --advertise host1:7400 --listen 10.77.0.1
    same "with that address" "$(listens_at 1)" 10.77.0.1:7400
    restart --advertise host1:7400 --listen '[::]:7400'
    same "with all interfaces" "$(listens_at 1)" '*:7400'
    same warnings "$(grep -c 'has 2 addresses' "$QFS_ROOT/d1/log")" 2
}

# bats test_tags=slow
@test "a newcomer does not take a temporary address of IPv6" {
    families 6 4
    at 2 sysctl -q net.ipv6.conf.eth0.use_tempaddr=2
    at 2 ip address add fd77::2/64 dev eth0 nodad mngtmpaddr
    wait_until 10 has_settled 2 temporary
    [[ $(at 2 ip route get fd77::1) != *'src fd77::2 '* ]]
    first_member
    on 2 join DIR "$(on 1 member add --mount MNT)"
    same "its address" "$(reads 1 .quorum/members/2/address)" '[fd77::2]:7400'
}

# ---- Calling ----

# bats test_tags=slow
@test "a caller goes on to the next address of a name if the first is silent" {
    local id
    families 4 46 46 46
    for id in 2 3 4; do
        resolves "$id" host1 fd77::1 10.77.0.1
        at "$id" ip neighbour add fd77::1 lladdr 02:00:00:00:00:01 dev eth0
    done
    whole_cluster
}

# bats test_tags=slow
@test "a caller reports the refusal at one address, and not the missing route to another" {
    local token
    families 46 4
    first_member
    token=$(on 1 member add --mount MNT)
    follows 2
    machine_stop 1
    fails_with 'connection refused' on 2 join DIR "$token"
    fails_with 'Connection refused' on 2 follow for2 DIR.again --token-file DIR.line --once
}

# bats test_tags=slow
@test "a reader on 0.0.0.0 calls by IPv4, since other readers will call it at that address" {
    families 46 46
    first_member
    on 2 join DIR "$(on 1 member add --mount MNT --reader)" --listen 0.0.0.0
    on 2 mount DIR MNT
    same "its parent" "$(at 2 ss -Htn state established | awk '{ print $4 }')" 10.77.0.1:7400
}
