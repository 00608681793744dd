# A network namespace for each member, joined by a switch in another one: cables can be pulled. Loaded behind lib/cluster.bash.
#
#     setup_file() { netns_file 3 && cluster_file 3; }
#     teardown_file() { cluster_file_end; netns_file_end; }
#
# The namespaces' names are in $QFS_NETNS.list, from where cleanup takes them away when a test was killed. No packet leaves them.

netns_name() { echo "$QFS_NETNS-$1"; }

# netns_file N: namespaces 1 to N and the switch. Members are then reached at 10.77.0.N.
netns_file() {
    local id ns sw
    export QFS_NETNS=qfs$$
    "$QFS_TESTBIN/guard" $$ bash -c "ip netns pids $QFS_NETNS-sw | xargs -r kill; for ns in \$(ip netns list | grep -o '^$QFS_NETNS-[a-z0-9]*'); do ip netns del \$ns; done" </dev/null >/dev/null 2>&1 3>&-
    sw=$(netns_name sw)
    ip netns add "$sw" && ip -n "$sw" link add br0 type bridge && ip -n "$sw" link set br0 up || return 1
    for id in $(seq "$1"); do
        ns=$(netns_name "$id")
        ip netns add "$ns" &&
            ip link add "port$id" netns "$sw" type veth peer name eth0 netns "$ns" &&
            ip -n "$sw" link set "port$id" master br0 up &&
            ip -n "$ns" address add "10.77.0.$id/24" dev eth0 &&
            ip -n "$ns" link set eth0 up && ip -n "$ns" link set lo up || return 1
    done
}

netns_file_end() {
    local ns
    for ns in $(ip netns list | grep -o "^$QFS_NETNS-[a-z0-9]*"); do ip netns del "$ns"; done
}

# netns_cluster_end: ends the file's cluster and its network, whatever fails.
netns_cluster_end() {
    local rc=0
    cluster_file_end || rc=1
    netns_file_end || rc=1
    return $rc
}

# netns_readers_end: the same, with the readers of lib/readers.bash.
netns_readers_end() {
    local rc=0
    readers_end || rc=1
    netns_cluster_end && return $rc
}

# unplug N, plug N: pulls the cable of a member, and puts it back. Nobody is told: packets just do not come.
unplug() { ip -n "$(netns_name sw)" link set "port$1" down; }
plug() { ip -n "$(netns_name sw)" link set "port$1" up; }

# throttle N RATE: no more than that comes to N, as in 20mbit. Without RATE the limit ends.
throttle() {
    local sw
    sw=$(netns_name sw)
    tc -n "$sw" qdisc del dev "port$1" root 2>/dev/null || true
    [ -z "${2:-}" ] || tc -n "$sw" qdisc add dev "port$1" root tbf rate "$2" burst 16k latency 200ms
}

in_netns() { nsenter --net="/run/netns/$(netns_name "$1")" "${@:2}"; } # in_netns N COMMAND...
netns_ids() { printf '%s\n' /run/netns/* | grep -oP "/$QFS_NETNS-\K[0-9]+"; }

# netns_reader N: joins a reader with the name rN in the namespace N. Needs lib/readers.bash.
netns_reader() {
    touch "/run/netns/$(netns_name "r$1")"
    mount --bind "/run/netns/$(netns_name "$1")" "/run/netns/$(netns_name "r$1")"
    as_host "r$1" nsenter --net="/run/netns/$(netns_name "$1")" \
        "$QUORUMFS" join "$QFS_ROOT/dr$1" "$(reader_line)" >/dev/null
}

# use_cubic: new connections slow down at each lost packet, as by Linux's default, whatever this machine's setting is.
use_cubic() {
    local id
    for id in $(netns_ids); do
        ip -n "$(netns_name "$id")" route replace 10.77.0.0/24 dev eth0 congctl cubic || return 1
    done
}

# filter N RULE: a rule of nftables for the packets that come to that machine, until `unfilter N`.
filter() {
    in_netns "$1" nft "table ip rules { chain input { type filter hook input priority 0; $2; }; }"
}
unfilter() { in_netns "$1" nft 'add table ip rules; delete table ip rules'; }

# tunnel N...: packets to and from these machines vanish if they have more than 1280 bytes, and nobody is told.
# Without N, the tunnels end. A sender must not pass on many segments as one packet, which no wire would carry.
tunnel() {
    local id machines
    machines=$(printf '10.77.0.%s,' "$@")
    for id in $(netns_ids); do
        in_netns "$id" nft delete table ip tunnel 2>/dev/null || true
        [ $# -gt 0 ] || continue
        ip -n "$(netns_name "$id")" link set eth0 gso_max_segs 1 || return 1
        in_netns "$id" nft "table ip tunnel { chain input { type filter hook input priority 0;
            iif eth0 ip saddr { $machines } ip length > 1280 drop; iif eth0 ip daddr { $machines } ip length > 1280 drop; }; }" || return 1
    done
}

# move_away N MILLISECONDS PERCENT: a round trip to N takes that long, and each way loses that share of the packets.
move_away() {
    local sw tap
    sw=$(netns_name sw)
    ip -n "$sw" link add "far$1" up type bridge || return 1
    for tap in "inner$1" "outer$1"; do ip -n "$sw" tuntap add "$tap" mode tap || return 1; done
    nsenter --net="/run/netns/$sw" "$QFS_TESTBIN/faraway" "inner$1" "outer$1" $(($2 / 2)) "$3" </dev/null >/dev/null 2>&1 3>&- &
    echo $! >"$QFS_ROOT/far$1.pid"
    disown
    ip -n "$sw" link set "inner$1" master br0 up && ip -n "$sw" link set "outer$1" master "far$1" up &&
        ip -n "$sw" link set "port$1" master "far$1"
}

# move_back N: does nothing if N is near. The program of move_away ends when its devices go.
move_back() {
    local sw device
    sw=$(netns_name sw)
    [ -e "$QFS_ROOT/far$1.pid" ] || return 0
    ip -n "$sw" link set "port$1" master br0 || return 1
    for device in inner outer far; do ip -n "$sw" link del "$device$1" || return 1; done
    wait_until 30 has_ended "$(<"$QFS_ROOT/far$1.pid")" && rm "$QFS_ROOT/far$1.pid"
}
