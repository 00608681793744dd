#!/usr/bin/env bats
# Three members and a reader on small disks of different sizes. Large writes meet absences, backups,
# joins, wipes and flipped bits. Whenever `status` says that one more voter may fail, any one is
# stopped, and writes go on. No member ends by itself, no read is wrong, and in the end all are equal
# without a person. QFS_HARDSHIP_SECONDS says for how long (240).
# shellcheck disable=SC2153,SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load ../lib/readers
load ../lib/disks

setup_file() {
    export CLUSTER_SIZE=3 QUORUMFS_TEST_SCRUB_MS=3000
    root_file && allow_coming_and_going && allow_readers && allow_full_disks || return 1
    allow_log '(replica|replay|commit|txn|control): '
    small_disk 1 700m && small_disk 2 520m && small_disk 3 400m && small_disk r1 900m &&
        cluster_init && members_start && wait_all_serve && readers_add r1
}
teardown_file() { readers_end && disks_cluster_end; }
setup() { enter_cluster_test; }
teardown() {
    touch "$QFS_ROOT/end"
    [ -n "${BATS_TEST_COMPLETED:-}" ] || { readers_report && cat "$QFS_ROOT/troubles"; }
    leave_cluster_test
}

for_a_while() { # for_a_while MS: a fault, or the quiet after it, lasts so long at most
    local end=$(($(date +%s%3N) + RANDOM % $1))
    while (($(date +%s%3N) < end)); do nap; done
}

is_healthy() { [ "$(said_by 1 may_fail)" = 1 ] && [ "$(said_by 2 may_fail)" = 1 ]; }
stop_machine() { if ((RANDOM % 2)); then member_kill "$1"; else member_end "$1"; fi; }

# The programs may fill the disks meanwhile, but deleting always works.
writes_go_on() { rm -f "$QFS_ROOT/m$1"/zeros/* && write_on "$1" probe "$SECONDS"; }

stop_any_voter() {
    is_healthy || return 0
    stop_machine "$1"
    wait_until 90 writes_go_on "$(others "$1" | head -1)"
    echo "stopped $1" >>"$QFS_ROOT/troubles"
    for_a_while 8000
    members_start "$1"
}

flip_a_bit() {
    python3 - "$(database_of "$1")" "$RANDOM" <<'END'
import os, random, sys
rng, fd = random.Random(sys.argv[2]), os.open(sys.argv[1], os.O_RDWR)
size = os.fstat(fd).st_size
at = rng.randrange(size if rng.random() < 0.5 else min(size, 40 * 4096))
os.pwrite(fd, bytes([os.pread(fd, 1, at)[0] ^ 1 << rng.randrange(8)]), at)
END
}

# One member keeps a sound database, or there would be none to fetch.
damage() {
    [ "$1" != 1 ] && [ -e "$(database_of "$1")" ] || return 0
    if ((RANDOM % 2)); then
        flip_a_bit "$1" || true # its database may just have been replaced
    elif [ "$1" = r1 ] || is_healthy; then
        stop_machine "$1"
        flip_a_bit "$1"
        members_start "$1"
    fi
}

back_up() {
    within 200 "$QUORUMFS" backup "$QFS_ROOT/m$1" "$QFS_ROOT/backup.db" >>"$QFS_ROOT/troubles" 2>&1 3>&- || true
    rm -f "$QFS_ROOT/backup.db"
}

join_a_reader() {
    local line
    line=$(reader_line 2>/dev/null) || return 0
    reader_join rnew "$line" >>"$QFS_ROOT/troubles" 2>&1 || true
    within 60 "$QUORUMFS" member remove rnew --mount "$M1" >/dev/null 2>&1 || true
    rm -rf "$QFS_ROOT/drnew"
}

make_trouble() {
    local names=(1 2 3 r1) kind=$((RANDOM % 10)) voter=$((RANDOM % 3 + 1))
    echo "$(date +%T) $kind $voter" >>"$QFS_ROOT/troubles"
    case $kind in
        0 | 1 | 2) stop_any_voter $voter ;;
        3 | 4 | 5) damage "${names[voter]}" ;;
        6) back_up $voter ;;
        7) join_a_reader ;;
        8) within 20 bash -c "echo wipe >'$M1/.quorum/compact'" 2>/dev/null || true ;;
        9) within 20 bash -c "echo $voter >'$M1/.quorum/leader'" 2>/dev/null || true ;;
    esac
}

are_equal() {
    local name
    for name in 2 3 r1; do
        within 30 cmp "$M1/.quorum/hash" "$QFS_ROOT/m$name/.quorum/hash" && [ "$(said_by $name alarm)" = none ] || return 1
    done
    is_healthy
}

@test "whenever a voter may fail, it may; nothing wrong is read, and all are equal in the end" {
    local seconds=${QFS_HARDSHIP_SECONDS:-240} programs end name
    RANDOM=$QFS_SEED
    within $((seconds + 900)) python3 -B "$BATS_TEST_DIRNAME/hardship.py" "$QFS_ROOT/end" \
        "$M1" "$M2" "$M3" "$QFS_ROOT/mr1" >&3 &
    programs=$! end=$((SECONDS + seconds))
    while ((SECONDS < end)) && process_runs "$programs"; do
        for_a_while 5000
        make_trouble
        for name in 1 2 3 r1; do member_runs $name || fail "$name has ended by itself"; done
    done
    touch "$QFS_ROOT/end"
    wait "$programs"
    wait_until 120 writes_go_on 1
    wait_until 300 are_equal
    echo "# $(grep -c '^[0-9:]* [0-9] [0-9]$' "$QFS_ROOT/troubles") troubles, $(grep -c '^stopped' "$QFS_ROOT/troubles") voters stopped" >&3
}
