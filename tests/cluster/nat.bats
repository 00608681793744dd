#!/usr/bin/env bats
# Machines behind NAT: each message leads to the setting that helps, and following it works.
load ../lib/harness
load ../lib/netns
load ../lib/machines
load ../lib/hosts
load ../lib/firewall

setup() { machines_file 3; }
teardown() { hosts_end; }

# The last member to stop waits for two election timeouts.
start_first() {
    on 1 init DIR --election-timeout 3s "$@"
    on 1 mount DIR MNT
}

status_of() { on "$1" status --mount MNT || true; }
says() { [[ $(status_of "$1") == *"$2"* ]]; }
joins() { on "$1" join DIR "$(on 1 member add --mount MNT)" "${@:2}"; }
is_healthy() { wait_until 60 on "$1" status --mount MNT; }

# On a busy machine, the time may be over before the member has called another one.
mount_names_advertise() {
    if at "$1" mountpoint -q "$QFS_ROOT/m$1"; then machine_stop "$1" || return 1; fi
    [[ $(on "$1" mount DIR MNT --timeout 1s 2>&1) == *'behind NAT the setting advertise'* ]]
}

advises_no_harm() { # advises_no_harm TEXT
    same 'harmful advice' "$(grep -iE 'remove|recover|replace' <<<"$1")" ''
}

@test "init with the public address names advertise, and that works" {
    behind_nat 1 192.168.1.2
    fails_with 'behind NAT, put it into the setting advertise' on 1 init DIR --listen 10.77.0.1
    start_first --listen 0.0.0.0 --advertise 10.77.0.1
    behind_nat 2 192.168.2.2
    same 'what join says' "$(joins 2 --advertise 10.77.0.2 2>&1)" "joined the cluster as member 2 in $QFS_ROOT/d2"
    on 2 mount DIR MNT
    is_healthy 2
}

@test "join, status and the logs name advertise for a member with a private address" {
    local said advice='it runs and calls from 10.77.0.2; if it is behind NAT, give it the setting advertise'
    start_first --listen 10.77.0.1
    behind_nat 2 192.168.2.2
    said=$(joins 2 2>&1)
    [[ $said == *'call it at 192.168.2.2:7400, but see it as 10.77.0.2'* ]]
    wait_until 60 mount_names_advertise 2
    wait_until 30 says 1 "unreachable at \"192.168.2.2:7400\": $advice"
    wait_until 30 says 2 'connections work in one direction only'
    grep -F "$advice" "$QFS_ROOT/d1/log"
    grep 'setting advertise' "$QFS_ROOT/d2/log"
    advises_no_harm "$(status_of 1 && status_of 2 && cat "$QFS_ROOT"/d[12]/log)"
    machine_stop 2
    grep -o 'advertise = .*:7400' <<<"$said" >>"$QFS_ROOT/d2/quorumfs.conf"
    on 2 mount DIR MNT
    is_healthy 1
    is_healthy 2
}

@test "a join from the private address of a running member names advertise" {
    local said
    behind_nat 1 172.17.0.2
    behind_nat 2 172.17.0.2
    behind_nat 3 172.17.0.2
    start_first --listen 0.0.0.0 --advertise 10.77.0.1
    joins 2
    on 2 mount DIR MNT --timeout 1s
    wait_until 30 says 1 'calls from 10.77.0.2; if it is behind NAT'
    wait_until 30 eval "status_of 1 | grep -E '^ +2 .* host2 '"
    if said=$(joins 3 2>&1); then fail "it has joined: $said"; fi
    [[ $said == *'member 2 runs at the address 172.17.0.2:7400'*'behind NAT with advertise'* ]]
    advises_no_harm "$said $(status_of 1) $(status_of 2)"
    joins 3 --advertise 10.77.0.3
}

@test "a join that reaches no private address says what helps" {
    behind_nat 1 192.168.1.2
    start_first --listen 192.168.1.2
    at 2 ip route add 192.168.1.0/24 via 10.77.0.3
    firewall 2 output 'ip daddr 192.168.1.2 reject with icmp host-unreachable'
    fails_with 'if the members are behind NAT, give them the setting advertise' joins 2
    fails_with 'with --seeds' on 2 join DIR "$(on 1 member add --reader --mount MNT)"
    at 2 ip route del 192.168.1.0/24
    at 2 timeout 60 "$QUORUMFS" join "$QFS_ROOT/d2" "$(on 1 member add --mount MNT)" 2>"$QFS_ROOT/said" &
    wait_until 30 grep 'no route.*behind NAT' "$QFS_ROOT/said"
    at 2 ip route add 192.168.1.0/24 via 10.77.0.3
    wait $! || true
}

@test "a reader joins by a seed, and keeps using it" {
    local token
    behind_nat 1 192.168.1.2
    behind_nat 2 192.168.2.2
    start_first --listen 192.168.1.2
    token=$(on 1 member add --reader --uses 2 --mount MNT)
    on 2 join DIR "$token" --seeds 10.77.0.3,10.77.0.1
    mkdir "$QFS_ROOT/d3"
    echo 'seeds = 10.77.0.1' >"$QFS_ROOT/d3/quorumfs.conf"
    on 3 join DIR "$token" --replace # as the unit does
    on 2 mount DIR MNT
    on 3 mount DIR MNT
    writes 2 f 1
    becomes 'the first value' 1 reads 3 f
    machine_stop 2
    machine_stop 1
    on 1 mount DIR MNT
    writes 1 f 2
    on 2 mount DIR MNT
    becomes 'after a restart of the reader' 2 reads 2 f
    becomes 'after a restart of the member' 2 reads 3 f
    on 2 join DIR "$token" --replace 2>&1 | grep 'is a reader of this cluster already'
    fails_with 'at 10.77.0.1:7400: the member refused' on 3 join DIR.other "$token" --seeds 10.77.0.1
}

# bats test_tags=timed
@test "a reader stays with a seed that is the leader, and asks it first after a reset" {
    local port began
    start_first --listen 10.77.0.1
    joins 2
    on 2 mount DIR MNT
    is_healthy 2
    at 1 ip address add 10.77.0.100/24 dev eth0
    at 1 nft 'add table ip nat; add chain ip nat inward { type nat hook prerouting priority dstnat; }
        add rule ip nat inward ip daddr 10.77.0.100 tcp dport 7500 dnat to 10.77.0.1:7400'
    firewall 3 output 'tcp dport 7400 drop'
    on 3 join DIR "$(on 1 member add --reader --mount MNT)" --seeds 10.77.0.100:7500
    on 3 mount DIR MNT
    writes 3 f 1
    port=$(at 3 ss -Htn state established 'dport = :7500' | awk '{ sub(/.*:/, "", $3); print $3 }')
    firewall 3 output 'tcp dport 7400 drop' "tcp sport $port reject with tcp reset"
    writes 2 f 2
    wait_until 30 eval "! at 3 ss -Htn state established 'sport = :$port' | grep ."
    began=$(date +%s%N)
    becomes value 2 reads 3 f
    (($(ms_since "$began") < 1500))
}
