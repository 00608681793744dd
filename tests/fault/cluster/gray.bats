#!/usr/bin/env bats
# Gray faults: a machine still runs, but does not do its work. The others write on within three
# seconds, all members tell of it, and it recovers by itself. Member 1 leads, and member 2 writes.
# bats file_tags=timed
# shellcheck disable=SC2034,SC2154
load ../../lib/harness
load ../../lib/netns
load ../../lib/cluster
load sick

SICK_PROBES=1
setup() { netns_file 3 && sick_root && slow_disks && sick_cluster && wait_until 30 all_are_healthy; }
teardown() {
    local rc=0
    sick_end || rc=1
    netns_file_end
    return $rc
}

firewall() { on "$1" in_its_network iptables "${@:2}"; }
signal_helpers() { kill "-$2" "$(pgrep -P "$(on "$1" daemon_pid)" qfs-helpers)"; }

fault_begin() {
    case $2 in
    hang | eio | [0-9]*) disk_is "$1" "$2" ;;
    frozen) fsfreeze -f "$QFS_ROOT/disk$1" ;;
    deaf) firewall "$1" -A INPUT -j DROP ;;
    mute) for n in $(others "$1"); do firewall "$n" -A INPUT -s "10.77.0.$1" -j DROP; done ;;
    large)
        firewall "$1" -A INPUT -m length --length 1200: -j DROP
        for n in $(others "$1"); do firewall "$n" -A INPUT -s "10.77.0.$1" -m length --length 1200: -j DROP; done
        ;;
    esac
}

fault_end() {
    case $2 in
    hang | [0-9]*) disk_is "$1" 0 ;;
    frozen) fsfreeze -u "$QFS_ROOT/disk$1" ;;
    deaf | mute | large) for n in 1 2 3; do firewall "$n" -F; done ;;
    eio) # ext4 has given up its journal, so the machine boots
        machines_kill "$1"
        unmount "$QFS_ROOT/disk$1"
        disk_is "$1" 0
        disk_mount "$1"
        machine_launch "$1"
        ;;
    esac
}

# tells_of N SICK WORD: health, status and the metrics of N agree that no other voter may fail.
tells_of() {
    health_names "$@" && [[ $(said_by "$1" may_fail) =~ ^(0|-1)$ ]] &&
        [ "$(metric_of "$1" healthy)" = 0 ] && [[ $(metric_of "$1" may_fail) =~ ^(0|-1)$ ]] &&
        fails_with 'NOT HEALTHY' ask "$QUORUMFS" status "$QFS_ROOT/m$1"
}

knows_itself_sick() {
    has_exited "$1" || { tells_of "$1" "$1" "$2" && ! probe "$1" readyz && ! probe "$1" health; }
}

# The probes of the others stay good, or a load balancer would take all three out.
all_tell_of() {
    local n
    for n in $(others "$1"); do
        QFS_NAP=0.2 wait_until 30 tells_of "$n" "$1" "$2"
        probe "$n" readyz
        probe "$n" health
    done
    QFS_NAP=0.2 wait_until 30 knows_itself_sick "$1" "$2"
}

# Status says that a voter may fail. So one does, and the others have to go on.
any_one_may_fail() {
    local victim=$(((QFS_SEED + BATS_TEST_NUMBER) % 3 + 1)) n
    machines_kill $victim
    for n in $(others $victim); do write_on "$n" "without-$victim" "$n"; done
}

# row SICK FAULT [WORD that health has to say]
row() {
    local gap
    writer_start 2
    fault_begin "$1" "$2"
    writes_go_on 20
    all_tell_of "$1" "${3:-.}"
    fault_end "$1" "$2"
    recovers "$1"
    writes_go_on 3
    writer_stop
    gap=$(longest_gap_ms)
    figure "writes paused for $gap ms"
    has_all_writes 1 2 3
    any_one_may_fail
    ((gap <= 3000))
}

stopped_helpers() {
    local n
    writer_start 2
    signal_helpers "$1" STOP
    for n in 1 2 3; do QFS_NAP=0.2 wait_until 30 health_names "$n" "$1" helper; done
    writes_go_on 3
    signal_helpers "$1" CONT
    recovers "$1"
    writer_stop
    has_all_writes 1 2 3
    (($(longest_gap_ms) <= 3000))
}

@test "leader: the disk hangs" { row 1 hang disk; }
@test "leader: a flush takes 1 s" { row 1 1000 disk; }
@test "leader: a flush takes 5 s" { row 1 5000 disk; }
@test "leader: the file system is frozen" { row 1 frozen; }
@test "leader: the disk gives EIO" { row 1 eio; }
@test "leader: it hears nothing" { row 1 deaf; }
@test "leader: nobody hears it" { row 1 mute; }
@test "leader: large packets are lost" { row 1 large; }
@test "leader: qfs-helpers is stopped" { stopped_helpers 1; }

@test "follower: the disk hangs" { row 3 hang disk; }
@test "follower: a flush takes 1 s" { row 3 1000 disk; }
@test "follower: a flush takes 5 s" { row 3 5000 disk; }
@test "follower: the file system is frozen" { row 3 frozen; }
@test "follower: the disk gives EIO" { row 3 eio; }
@test "follower: it hears nothing" { row 3 deaf; }
@test "follower: nobody hears it" { row 3 mute; }
@test "follower: large packets are lost" { row 3 large; }
@test "follower: qfs-helpers is stopped" { stopped_helpers 3; }

@test "median of ten: writes resume within 2 s after the leader's disk begins to hang" {
    local gaps=() sick
    while ((${#gaps[@]} < 10)); do
        sick=$(wait_leader)
        writer_start $((sick % 3 + 1))
        disk_is "$sick" hang
        writes_go_on 5
        writer_stop
        gaps+=("$(longest_gap_ms)")
        disk_is "$sick" 0
        recovers "$sick"
        has_all_writes 1 2 3
    done
    mapfile -t gaps < <(printf '%s\n' "${gaps[@]}" | sort -n)
    figure "writes paused for ${gaps[*]} ms"
    (((gaps[4] + gaps[5]) / 2 <= 2000))
}

# all_disks_take MILLISECONDS WRITES
all_disks_take() {
    local n term
    term=$(said_by 1 term)
    writer_start 2
    for n in 1 2 3; do disk_is $n "$1"; done
    for n in $(seq "$2"); do writes_go_on 1; done
    for n in 1 2 3; do disk_is $n 0; done
    recovers 1
    writer_stop
    for n in 1 2 3; do same "the term of member $n" "$(said_by $n term)" "$term"; done
    has_all_writes 1 2 3
}

@test "all disks: there is no election with 300 ms a flush" { all_disks_take 300 20; }

# Each member then reports its disk. A put takes several flushes, and longer than the default timeout.
@test "all disks: there is no election with 700 ms a flush" {
    member_stop 2
    QUORUMFS_TIMEOUT=30s machines_start 2
    all_disks_take 700 4
}
