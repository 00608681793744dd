#!/usr/bin/env bats
# History goes only when a write would otherwise be refused, and only if that helps.
# bats file_tags=slow
# shellcheck disable=SC2154
load ../../lib/harness
load ../../lib/cluster
load ../../lib/disks
load sick

setup() {
    sick_root && small_disk 1 1200m && small_disk 2 1200m && small_disk 3 1200m &&
        QUORUMFS_TIMEOUT=60s sick_cluster --election-timeout 3s
}
teardown() { sick_end; }

put_large() {
    for _ in $(seq "$1"); do dd if=/dev/urandom of="$M1/f" bs=1M count=1 conv=fsync status=none; done
}

# Writes are tried for three seconds, since the leader looks at the disks once a second.
history_stays() {
    local end=$((SECONDS + 4))
    while ((SECONDS < end)); do
        write_on 1 small "$SECONDS" || true
        same compacted "$(said_by 1 compacted)" 0
        QFS_NAP=0.2 nap
    done
}

@test "history stays for one low disk, for low disks that take writes, and where it is no help" {
    put_large 10
    fill_disk 3 $((120 << 20))
    history_stays
    for n in 1 2; do fill_disk $n $((120 << 20)); done
    history_stays
    write_on 1 small fits
    # Filling takes a while. A member that looked meanwhile would see a disk on which forgetting helps.
    for n in 2 3; do
        member_pause $n
        fill_disk $n 0
        member_resume $n
    done
    wait_until 30 refuses_writes 1
    history_stays
}

@test "a leader whose disk alone runs out hands over, refuses no write, and keeps history" {
    fill_disk 1 $((90 << 20))
    until is_led_by_another 1; do put_large 1; done
    history_stays
}

@test "history makes room on the disks of a majority, and no write is refused" {
    for n in 2 3; do fill_disk $n $((90 << 20)); done
    put_large 100
    (($(said_by 1 compacted) > 0))
}
