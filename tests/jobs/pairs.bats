#!/usr/bin/env bats
# The README's jobs through two events at once. The seed draws eight pairs, their machines and their
# distance in time. QFS_PAIRS is `all`, or a list like "restart+short_cut crash+loss".
# bats file_tags=timed
# shellcheck disable=SC2034 # the libraries use these variables
load events

# ---- The events. Each gets a machine, and has to expect that there is no majority. ----

FAULTS=(long_cut short_cut loss crash restart upgrade)
CHORES=(members handover compaction)

# with_daemon N COMMAND...: one event at a time ends and starts that daemon.
with_daemon() { wait_until 180 mkdir "$OUT/busy.$1" && "${@:2}" && rmdir "$OUT/busy.$1"; }

restart_slowly() { # restart_slowly N HUP|KILL
    kill -"$2" "$(on "$1" daemon_pid)" && wait_until 150 has_exited "$1" && nap 1 && on "$1" back
}

power_cycle() { power_off "$1" && nap 12 && plug "$1" && machines_start "$1"; }
cut_for() { unplug "$1" && nap "$2" && plug "$1"; }

# until_both_are_done COMMAND...: a short event is repeated, so that it meets each part of the other.
until_both_are_done() {
    local end=$((SECONDS + 3))
    while ((SECONDS < end)) || [ -e "$OUT/first.lasts" ]; do
        within 60 "$@" 2>/dev/null || true
        nap 2.1
    done
    wait_until 60 within 60 "$@"
}

event_long_cut() { cut_for "$1" 30; }
event_short_cut() { cut_for "$1" 3; }
event_loss() { with_daemon "$1" power_cycle "$1"; }
event_crash() { with_daemon "$1" restart_slowly "$1" KILL; }
event_restart() { with_daemon "$1" restart_slowly "$1" HUP; }
event_upgrade() { for n in 0 1 2; do event_restart $((($1 + n - 1) % 3 + 1)); done; }
event_compaction() { until_both_are_done "$QUORUMFS" compact --mount "$QFS_ROOT/m$1" head; }

event_handover() {
    # shellcheck disable=SC2016 # the inner shell expands it
    until_both_are_done bash -c 'echo $((RANDOM % 3 + 1)) >"$0"' "$QFS_ROOT/m$1/.quorum/leader"
}

has_removed() { rmdir "$1/$2" || { ls "$1" >"$OUT/members" && ! grep -qx "$2" "$OUT/members"; }; }

event_members() {
    local mount=$QFS_ROOT/m$1
    wait_until 90 "$QUORUMFS" member add --mount "$mount" --uses 9 -o "$OUT/token"
    wait_until 90 on 4 in_its_network "$QUORUMFS" join "$QFS_ROOT/d4" "$OUT/token"
    TSAN_OPTIONS=$TSAN_OPTIONS:report_thread_leaks=0 members_start 4
    wait_until 90 has_removed "$mount/.quorum/members" "$(said_by 4 member)"
    on 4 daemon_gone 3
    umount -l "$QFS_ROOT/m4"
    rm -r "$QFS_ROOT/d4"
}

# ---- A pair ----

is_fault() { [[ " ${FAULTS[*]} " == *" $1 "* ]]; }

expect_limits() { # expect_limits EVENT N
    case $1 in
    crash) meets_limits "$2" crash ;;
    long_cut) meets_limits "$2" outage doubt expired ;;
    loss) mapfile -t MACHINES < <(others "$2") ;;
    esac
}

# Two faults can leave the whole cluster without a majority, for as long as the shorter one lasts.
expect_no_majority() { # expect_no_majority FIRST SECOND
    local n
    is_fault "$2" || return 0
    for n in 1 2 3; do
        meets_limits "$n" outage
        [ "$1+$2" != long_cut+loss ] || meets_limits "$n" doubt
    done
}

play_pair() { # play_pair FIRST SECOND
    local a=$((RANDOM % 3 + 1)) distance=0.$((RANDOM % 10)) b first second
    b=$(((a + RANDOM % 2) % 3 + 1))
    # A daemon can also end on the machine that is cut off.
    if [[ $1+$2 =~ cut\+(crash|restart|upgrade) ]] && ((RANDOM % 3)); then b=$a; fi
    echo "$1 on machine $a, and after $distance s $2 on machine $b"
    jobs_start
    expect_limits "$1" "$a"
    expect_limits "$2" "$b"
    expect_no_majority "$1" "$2"
    hold_slow_jobs "$a"
    [ "$1" = handover ] || touch "$OUT/first.lasts"
    (trap 'rm -f "$OUT/first.lasts"' EXIT && "event_$1" "$a") 3>&- &
    first=$!
    (nap "$distance" && "event_$2" "$b") 3>&- &
    second=$!
    nap "$((RANDOM % 3)).5"
    rm "$OUT/slow"
    wait_until 90 write_on $((a == b ? a % 3 + 1 : 6 - a - b)) "$T/quiet" "$EPOCHREALTIME"
    wait "$first"
    wait "$second"
    wait_all_follow
    jobs_judge "$1 $a, $2 $b"
    jobs_kill 1 2 3
}

all_pairs() {
    local events=("${FAULTS[@]}" "${CHORES[@]}") i other
    for i in "${!events[@]}"; do
        for other in "${events[@]:i+1}"; do echo "${events[i]}+$other"; done
    done
    printf '%s\n' short_cut+short_cut crash+crash restart+restart
}

@test "two events at once" {
    local pairs pair count=0
    RANDOM=${QFS_SEED:-1}
    case ${QFS_PAIRS:-} in
    '') pairs=$(all_pairs | shuf -n 8 --random-source <(sha512sum <<<"${QFS_SEED:-1}")) ;;
    all) pairs=$(all_pairs) ;;
    *) pairs=$QFS_PAIRS ;;
    esac
    flushes_take 30
    for pair in $pairs; do
        T=pair$((++count))
        play_pair "${pair%+*}" "${pair#*+}"
    done
}
