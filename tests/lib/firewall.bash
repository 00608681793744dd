# shellcheck shell=bash
# Firewalls and NAT for the machines of lib/machines.bash, by nftables.

# firewall N HOOK RULE...: the rules replace those that machine N has had at that hook.
firewall() {
    local id=$1 hook=$2
    at "$id" nft -f - <<END
add table inet $hook
delete table inet $hook
table inet $hook {
    chain rules {
        type filter hook $hook priority 0
        $(printf '%s\n' "${@:3}")
    }
}
END
}

# forgets_after N SECONDS: the firewall of machine N drops the packets of a connection that was idle
# for so long.
forgets_after() {
    firewall "$1" input 'ct state invalid drop'
    firewall "$1" output 'ct state invalid drop'
    at "$1" sysctl -q net.netfilter.nf_conntrack_tcp_loose=0 \
        "net.netfilter.nf_conntrack_tcp_timeout_established=$2"
}

# behind_nat N PRIVATE: machine N gets that address in the place of 10.77.0.N. A router takes the
# latter as its public address, and forwards the port 7400.
behind_nat() {
    local id=$1 private=$2 router
    router=$(netns_name "nat$id")
    ip netns add "$router"
    ip -n "$(netns_name "$id")" link set eth0 netns "$router"
    ip -n "$router" link add inside type veth peer name eth0 netns "$(netns_name "$id")"
    ip -n "$router" -batch - <<END
address add 10.77.0.$id/24 dev eth0
address add ${private%.*}.254/24 dev inside
link set eth0 up
link set inside up
END
    at "$id" ip -batch - <<END
address add $private/24 dev eth0
link set eth0 up
route add default via ${private%.*}.254
END
    ip netns exec "$router" sysctl -q net.ipv4.ip_forward=1
    ip netns exec "$router" nft -f - <<END
table ip nat {
    chain inward {
        type nat hook prerouting priority dstnat
        iif eth0 tcp dport 7400 dnat to $private
    }
    chain outward {
        type nat hook postrouting priority srcnat
        oif eth0 masquerade
    }
}
END
}
