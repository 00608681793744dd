#!/usr/bin/env bats
# Many readers share the uplink of one member. They run in one network namespace, and it in another.
# shellcheck disable=SC2016,SC2153,SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/readers

READERS=64

setup_file() {
    netns_file 2 && cluster_file 1 && allow_readers || return 1
    allow_log 'serving .* before it has caught up'
    # A member keeps two copies for readers, and shares each for 10 s. Readers that start later wait.
    allow_log 'fetching the database from member 1 failed: its copy: in use'
}
teardown_file() { netns_cluster_end; }
teardown() { throttle 2 && readers_end && log_check; }

bytes_sent() { tc -n "$(netns_name sw)" -s qdisc show dev port2 | awk '$1 == "Sent" {print $2}'; }
have_copies() { (($(grep -l 'is installed' "$QFS_ROOT"/mr*.log | wc -l) == READERS)); }

@test "64 readers on one uplink get their copies once" {
    local line name names size sent
    mapfile -t names < <(seq -f r%g "$READERS")
    line=$(reader_line --leaf --uses "$READERS")
    for name in "${names[@]}"; do
        touch "/run/netns/$(netns_name "$name")"
        mount --bind "/run/netns/$(netns_name 2)" "/run/netns/$(netns_name "$name")"
        on "$name" in_its_network "$QUORUMFS" join "$QFS_ROOT/d$name" "$line" >/dev/null
    done
    head -c 700000 /dev/urandom | dd of="$M1/f" bs=1M iflag=fullblock conv=fsync status=none
    echo wipe >"$M1/.quorum/compact" # the member forgets its log
    becomes "health" ok cat "$M1/.quorum/health"
    throttle 2 8mbit
    for name in "${names[@]}"; do on "$name" daemon_launch; done
    QFS_NAP=0.3 wait_until 60 have_copies
    sent=$(bytes_sent)
    size=$(stat -c %s "$QFS_ROOT"/dr1/state-*.db | sort -n | tail -1)
    echo "# $sent bytes were sent for $READERS copies of $size" >&3
    ((sent * 10 <= READERS * size * 12))
    throttle 2
    for name in "${names[@]}"; do wait_until 60 cmp "$M1/f" "$QFS_ROOT/m$name/f"; done
}
