# What clients on three members see while members die, sleep and lose their network can be explained by one order of all calls, each at
# one instant between its beginning and its end. lincheck decides; linear/planted shows that it would notice.
#
# QFS_SEED repeats a run's clients and faults (not the instants at which they meet); QFS_ROUNDS is how often (20
# histories a round).
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/trouble
setup_file() {
    export QUORUMFS_TIMEOUT=2s QUORUMFS_INSECURE=yes QFS_TIMEOUTS=wanted
    netns_file 3 && cluster_file 3
    allow_log 'commit: commit of .* failed: (timed out without a quorum|input/output error)'
    allow_log 'commit: uncommitted changes to .* are lost: the member stops' # the client is told, too
    allow_log 'replay: replaced a worker that was stuck' # a member that was paused thinks that it has waited for long
}
teardown_file() { netns_cluster_end; }
setup() { enter_cluster_test && wait_all_serve; }
teardown() { leave_cluster_test; }

# rounds KIND...: histories under these faults. One that lincheck cannot decide has shown nothing, and fails.
rounds() {
    local round seed h mounts=("$M1" "$M2" "$M3")
    for round in $(seq "${QFS_ROUNDS:-$(rounds_of 1 3)}"); do
        seed=$((QFS_SEED + BATS_TEST_NUMBER * 100 + round))
        h=$QFS_ROOT/$T.$round
        mkdir -p "$M1/$T.$round"
        trouble_during "$*" "$seed" within 300 linload run "$h" "$seed" 4 200 20 20 "$T.$round" "${mounts[@]}" ||
            { fail "seed $seed: the load failed; faults: $(cat "$QFS_ROOT/trouble.log" 2>/dev/null)"; return 1; }
        within 150 linload final "$h" 20 "$T.$round" "${mounts[@]}"
        lincheck "$h".* >"$h" || true
        case $(tail -1 "$h") in
            *': linearizable') ;;
            *) fail "seed $seed: $(head -c 30000 "$h") $(grep -h '^#' "$h".* | head -100); faults: $(cat "$QFS_ROOT/trouble.log")"; return 1 ;;
        esac
        tail -1 "$h" >&3
    done
}

# bats test_tags=slow
@test "without faults" { rounds; }
# bats test_tags=timed
@test "members are killed" { rounds kill leader-kill; }
# bats test_tags=timed
@test "members are paused" { rounds pause leader-pause; }
# bats test_tags=timed
@test "members lose their network" { rounds unplug leader-unplug; }
# bats test_tags=timed
@test "members end and come back" { rounds stop leader-stop; }
# bats test_tags=timed
@test "a member is slow to apply" {
    needs_failpoints
    with_slow_member 2 rounds
}
anew() { # anew: all members, one after the other; as the environment says
    local id
    for id in $(members); do member_stop "$id" && members_start "$id" || return 1; done
    wait_all_serve
}
# bats test_tags=timed
@test "of the requests of one call some are answered by a read lease, and others not" {
    needs_failpoints
    QUORUMFS_FAILPOINTS=replica.fresh.none=half anew
    QFS_ROUNDS=${QFS_ROUNDS:-$(rounds_of 2 6)} rounds
    anew
}
# bats test_tags=timed
@test "nobody takes a read lease" {
    QUORUMFS_READS=linearizable anew
    rounds kill pause unplug leader-kill leader-pause leader-unplug
    anew
}
# bats test_tags=timed
@test "all of it" { rounds kill pause unplug stop leader-kill leader-pause leader-unplug leader-stop; }
