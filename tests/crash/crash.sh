#!/bin/bash
# crash.sh [ROUNDS]: kills a mounted member again and again while writers run, and after each death mounts the same directory
# and looks whether every acknowledged commit is there, whole. First it dies once at each named point of the program (QUORUMFS_FAILPOINTS):
# in the middle of an apply, a checkpoint, a compaction, a marker snapshot. A point that is not reached fails the test. In each of the ROUNDS
# after that, a death is kill -9 at a random moment, or at a point, or while starting. The same QFS_SEED makes the same decisions (not the
# same timing).
set -u
. "$(dirname "${BASH_SOURCE[0]}")/../lib/harness.bash"
ROUNDS=${1:-200} SEED=$QFS_SEED

POINTS=(store.apply store.commit store.committed store.checkpoint store.round.flush store.compact replica.propose replica.committed replica.store
    replica.applied)
declare -A DEATHS=()
STARTED=$SECONDS

# ---- Helpers --------------------------------------------------------------------------------------------------------------------

draw() { # draw N: a number below N into DRAWN
    STATE=$(((STATE * 1103515245 + 12345) & 0x7fffffff))
    DRAWN=$((STATE / 65536 % $1))
}

give_up() {
    echo "round $round (seed $SEED): $*"
    echo "how it died: $how"
    tail -20 "$MNT.log"
    [ -z "${KEEP:-}" ] || { cp -a "$DIR" "$KEEP/" && echo "the data directory is in $KEEP"; }
    cd /
    cleanup "$QFS_ROOT"
    exit 1
}

await_death() { # await_death MILLISECONDS: not polled too eagerly, as there are two cores
    local end=$(($(date +%s%N) + $1 * QFS_TIME_SCALE * 1000000))
    until [ -s "$MNT.exit" ]; do
        (($(date +%s%N) <= end)) || return 1
        sleep 0.02
    done
}

# start_again [FAILPOINTS]: a point may kill it while it starts; then it starts without.
start_again() {
    umount -l "$MNT" 2>/dev/null
    if [ -n "${1:-}" ]; then
        QUORUMFS_FAILPOINTS=$1 daemon_start 2>"$QFS_ROOT/start.err" && return
        DEATHS[starting]=$((${DEATHS[starting]:-0} + 1))
        await_death $((PATIENCE * 1000)) || give_up "did not start, and did not die: $(cat "$QFS_ROOT/start.err")"
        umount -l "$MNT" 2>/dev/null
    fi
    daemon_start || give_up "does not start again"
}

verify() { within 20 ackwriter verify "$MNT" "$QFS_ROOT/state"; }

verify_or_again() { # a point may kill it while it is looked at
    verify && return
    if await_death $((PATIENCE * 1000)); then # its status is written a moment after the tree has failed
        start_again
        verify && return
    fi
    give_up "acknowledged commits are missing, or what is there is not whole"
}

check() {
    "$QUORUMFS" check "$DIR" >"$QFS_ROOT/check" 2>&1 || { cat "$QFS_ROOT/check"; give_up "check found damage"; }
}

# choose_death: sets points, for the next daemon, and how. Marker snapshots are rare, so whatever else is drawn may meet one as well.
choose_death() {
    points= how=random
    [ "${QFS_FAILPOINTS:-1}" = 1 ] || return 0
    draw 10
    if ((DRAWN >= 6)); then
        draw ${#POINTS[@]}
        how=${POINTS[DRAWN]}
        case $how in
            store.checkpoint | store.round.flush | store.compact) draw 3 ;;
            *) draw 300 ;;
        esac
        points=$how=crash@$((DRAWN + 1)),
    fi
    draw 4
    case $DRAWN in
        0) points+=replica.marker=crash@1 how+=', or at a marker' ;;
        1) points+=replica.marked=crash@1 how+=', or after a marker' ;;
    esac
}

writers_start() { # writers_start BIG
    within 60 ackwriter write "$MNT" "$QFS_ROOT/state" "$SEED$round" 8 "$1" >"$QFS_ROOT/writer" 2>&1 &
    writer=$!
}

compact() { timeout 5 bash -c "r=\$(cat $MNT/.quorum/revision) && echo \$((r > 50 ? r - 50 : 1)) > $MNT/.quorum/compact"; } 2>/dev/null

count_death() { # the daemon was killed, and its writers have seen nothing else than that
    local rc=0
    [ "$(cat "$MNT.exit")" = 137 ] || give_up "it ended by itself with status $(cat "$MNT.exit")"
    wait $writer || rc=$?
    ((rc == 0)) || { cat "$QFS_ROOT/writer"; give_up "a writer got an error that a death does not explain, or hung (status $rc)"; }
    how=${how%%,*}
    DEATHS[$how]=$((${DEATHS[$how]:-0} + 1))
}

is_dead_or_compacts() { [ -s "$MNT.exit" ] || { [ "$how" != store.compact ] || compact; false; }; }

# die_at POINT HIT: under load, at that hit of the point. If the start gets there by itself, at a later one.
die_at() {
    local hit=$2
    how=$1
    daemon_stop || give_up "no clean end"
    until QUORUMFS_TEST_MARKER_BYTES=2000000 QUORUMFS_FAILPOINTS=$how=crash@$hit daemon_start 2>"$QFS_ROOT/start.err"; do
        ((++hit < $2 + 20)) || give_up "does not start: $(cat "$QFS_ROOT/start.err")"
        umount -l "$MNT" 2>/dev/null
    done
    writers_start 1
    wait_until 30 is_dead_or_compacts || give_up "the point was never reached"
    count_death
    start_again
    verify || give_up "acknowledged commits are missing, or what is there is not whole"
}

die_at_each_point() {
    local point
    for point in "${POINTS[@]}" replica.marker replica.marked; do
        round=$((round + 1))
        case $point in
            store.checkpoint | store.round.flush | store.compact | replica.mark*) die_at "$point" 2 ;;
            *) draw 20 && die_at "$point" $((DRAWN + 20)) ;;
        esac
    done
}

write_and_die() {
    draw 2
    writers_start $((DRAWN == 0))
    draw 200
    sleep 0.$(printf %03d $((DRAWN + 30)))
    draw 3
    ((DRAWN)) || [ -s "$MNT.exit" ] || compact
    [[ $how == random* ]] || await_death 300 || how=random
    if [ -s "$MNT.exit" ]; then
        how=${how#random, or } # it met the other point
    else
        kill -9 "$(daemon_pid)" 2>/dev/null
    fi
    await_death $((PATIENCE * 1000)) || give_up "kill -9 did not end it"
    count_death
}

# ---- The run ---------------------------------------------------------------------------------------------------------------------

root_file || exit 1
trap 'cd /; cleanup "$QFS_ROOT"' EXIT
trap 'exit 130' INT TERM
echo "seed $SEED, $ROUNDS rounds"
STATE=$((10#$SEED % 0x7fffffff)) points= how=random round=0
daemon_start -o retain=revisions:2000 || exit 1
[ "${QFS_FAILPOINTS:-1}" != 1 ] || die_at_each_point
how=random
for ((round += 1, last = round + ROUNDS - 1; round <= last; round++)); do
    write_and_die
    umount -l "$MNT" 2>/dev/null
    draw 5
    ((DRAWN)) || check
    choose_death
    ((round < last)) || points= # the last one is to end cleanly
    start_again "$points"
    verify_or_again
done
daemon_stop || give_up "no clean end"
check
start_again
verify_or_again
daemon_stop || give_up "no clean end"
log_check || give_up "unexpected lines in the log"
marker=$(cd "$DIR/raft" && ls snapshot-*.meta 2>/dev/null | tail -1)
acknowledged=$(cut -d' ' -f2 "$QFS_ROOT/writer")
nothing_left || exit 1
echo "$last deaths in $((SECONDS - STARTED)) s, $acknowledged commits acknowledged, none lost; last marker: ${marker:-none}"
for how in "${!DEATHS[@]}"; do echo "  ${DEATHS[$how]} $how"; done | sort -rn
