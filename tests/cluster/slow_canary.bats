#!/usr/bin/env bats
# publish --wait beside a canary whose member has little bandwidth.
# shellcheck disable=SC2153,SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/netns

setup_file() { netns_file 3 && cluster_file 3 && allow_log 'behind|has not been heard|peer: '; }
teardown_file() { netns_cluster_end; }
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER jobs=()
    mkdir -p "$S"/{src,large}
}
teardown() {
    throttle 3
    [ ${#jobs[@]} = 0 ] || { kill "${jobs[@]}"; wait "${jobs[@]}"; } 2>/dev/null || true
    leave_cluster_test
}

follow() {
    "$QUORUMFS" follow "$QFS_ROOT/m$1/$T" "$S/live$1" "${@:2}" >>"$S/out" 2>&1 3>&- </dev/null &
    jobs+=("$!")
}
both_run() { quorumfs rollout "$M1/$T" | grep '2 run it$'; }

@test "a change that the slow canary refuses is undone" {
    hand_over 1
    echo good >"$S/src/conf"
    quorumfs publish "$S/src" "$M1/$T"
    follow 1
    follow 3 --check '! grep typo conf'
    wait_until 30 both_run
    throttle 3 500kbit
    head -c 900000 /dev/urandom >"$S/large/1"
    head -c 900000 /dev/urandom >"$S/large/2"
    quorumfs publish "$S/large" "$M1/$T.large"
    echo typo >"$S/src/conf"
    fails_with 'was refused' within 120 "$QUORUMFS" publish "$S/src" "$M1/$T" --wait --undo --timeout 90s
    holds "$M1/$T/conf" 'good\n'
}
