#!/usr/bin/env bats
# Clean restarts under clients of etcd's API. Each member applies slowly, so that a stop meets calls.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/linger

setup_file() {
    export QUORUMFS_FAILPOINTS=store.apply=stall:20
    api_cluster_file 3
}
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { touch "$QFS_ROOT/stop" && leave_cluster_test; }

puts_through() { grep -c "^ok $1 " "$QFS_ROOT/puts"; }
has_served() { (($(puts_through "$1") >= $2)); }
keys_that() { awk -v outcome="$1" '$1 == outcome { print $3 }' "$QFS_ROOT/puts" | sort; }

@test "six restarts of followers under eight clients fail no write that takes effect" {
    local followers endpoints=('' "$E1" "$E2" "$E3") n clients
    mapfile -t followers < <(others "$(wait_leader)")
    touch "$QFS_ROOT/puts"
    "$DEBIAN_PYTHON" -B "$BATS_TEST_DIRNAME/rude.py" writers "${endpoints[followers[0]]}" \
        "${endpoints[followers[1]]}" "$QFS_ROOT/stop" >>"$QFS_ROOT/puts" 3>&- &
    clients=$!
    for n in "${followers[@]}" "${followers[@]}" "${followers[@]}"; do
        wait_until 60 has_served "${endpoints[n]}" $(($(puts_through "${endpoints[n]}") + 20))
        on "$n" restart HUP
    done
    touch "$QFS_ROOT/stop"
    wait $clients
    ctl get --prefix /w/ --keys-only | grep . | sort >"$QFS_ROOT/stored"
    same "failed writes that took effect" "$(keys_that failed | comm -12 - "$QFS_ROOT/stored")" ''
    same "lost writes" "$(keys_that ok | comm -23 - "$QFS_ROOT/stored")" ''
}
