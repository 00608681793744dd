#!/usr/bin/env bats
# Power failures lose no acknowledged write, and leave nothing that needs a repair. Each member has
# a disk of its own. disks.py records them, and makes the disks of any moment from that record.
#
# QFS_CUTS says how many moments of each record are tried.
# bats file_tags=slow
# shellcheck disable=SC2119 # members_start starts all
load ../lib/harness
load ../lib/cluster
load ../crash/refused
load disks

setup() {
    root_file
    cd "$QFS_ROOT" || return 1
    mkdir images shown
    # These tests write too little for a checkpoint beside commits. Even seeds make such ones early.
    ((QFS_SEED % 2)) || export QFS_TEST_FAILPOINTS=store.round.early=error
    allow_coming_and_going
    allow_log 'the disk of the data directory is slow' # it is, since one Python process serves all disks
    allow_log 'commit: (commit of .* failed|uncommitted changes to .* are lost)'
}

teardown() {
    local id rc=0
    cd / || return 1
    [ -n "${BATS_TEST_COMPLETED:-}" ] || members_report
    log_check || rc=1
    for id in $(members); do force_unmount "$QFS_ROOT/m$id"; done
    cleanup "$QFS_ROOT"
    return $rc
}

# ---- Disks ----

# cluster_on TYPE SIZE [RECORDED]: a cluster whose first members, or all, have recorded disks.
cluster_on() {
    local id
    export CLUSTER_SIZE=$2
    for id in $(seq "${3:-$2}"); do
        truncate -s "${DISK_SIZE:-320M}" "images/d$id"
        "mkfs.$1" -q "images/d$id"
    done
    recording_begins
    [ "$1" != ext4 ] || rmdir d?/lost+found
    cluster_init
    members_start
    wait_all_serve
}

# ---- Writers ----

# The members without a recorded disk are far quicker. Writers without a limit would outrun the
# others, and fill their disks. 1000 commits have about 30M, which is enough for a marker.
writers_begin() { # writers_begin N: on that member
    ackwriter write "$QFS_ROOT/m$1" "$QFS_ROOT/state" "$RANDOM" 4 1 1000 >>writers 2>&1 3>&- &
    writers=$!
    wait_until 20 writer_began "$writers" "$QFS_ROOT/m$1"
}

writers_end() {
    kill "$writers"
    wait "$writers" || fail "a writer has failed: $(tail -5 writers)"
}

revision_is_above() { (($(on "$1" rev) > $2)); }
writes_go_on() { wait_until 60 revision_is_above "$1" $(($(on "$1" rev) + $2)); } # N COUNT

hashes_agree() { [ "$(cat m?/.quorum/hash | sort -u | wc -l)" = 1 ]; }

# The record has writes, a backup, a start after kill -9, a stop and a start.
record_a_life() {
    local how
    for how in member_kill member_end; do
        writers_begin 1
        writes_go_on 1 150
        [ "$how" != member_end ] || within 60 "$QUORUMFS" backup m1 d1/backup.db
        writers_end
        "$how" 1
        members_start 1
        wait_all_serve
    done
    all_killed
    recording_ends
}

# ---- After the failure ----

power_returns() { # power_returns ARGUMENT of `disks cut`...
    rm -rf cut
    disks cut images record cut "$@"
    plug_in cut
    members_start
    wait_all_serve
}

all_is_sound() {
    local id
    wait_until 30 hashes_agree
    all_killed
    for id in $(members); do within 60 "$QUORUMFS" check "d$id" >said || fail "$(<said)"; done
    [ ! -e d1/backup.db ] || within 60 "$QUORUMFS" check d1/backup.db
}

survives_cut() { # survives_cut SEED
    power_returns "$1"
    within 60 ackwriter verify "$QFS_ROOT/m1" "$QFS_ROOT/cut/state"
    all_is_sound
    unplug
}

# The hunt also takes the way back to 0.11.0.
survives_cuts() { # survives_cuts TYPE SIZE
    local round old
    ! in_hunt || { old=$("$QFS_LIB/release.sh") && created_by_old; }
    cluster_on "$@"
    record_a_life
    for round in $(seq "${QFS_CUTS:-10}"); do
        survives_cut "$QFS_SEED.$round"
        ! in_hunt || QUORUMFS=$old QFS_FAILPOINTS=0 survives_cut "$QFS_SEED.$round"
    done
}

survives_cut_of_refusal() { # survives_cut_of_refusal STATE ARGUMENT of `disks cut`...
    power_returns "${@:2}"
    nothing_is_lost "$1"
    all_is_sound
    unplug
}

# The power fails at the moment of the kill, and then at earlier ones.
survives_cuts_of_refusal() { # survives_cuts_of_refusal FUNCTION of refused.bash
    local length round
    allow_log quota
    DISK_SIZE=1G QUORUMFS_TIMEOUT=120s cluster_on ext4 1
    "$1"
    length=$(stat -c %s record)
    recording_ends
    survives_cut_of_refusal state "$QFS_SEED" --at "$length"
    for round in $(seq "${QFS_CUTS:-4}"); do survives_cut_of_refusal cut/state "$QFS_SEED.$round"; done
}

# ---- Tests ----

@test "one member on ext4 keeps what it has acknowledged" {
    survives_cuts ext4 1
}

@test "one member on xfs keeps what it has acknowledged" {
    survives_cuts xfs 1
}

@test "three members that lose power at once keep what they have acknowledged" {
    survives_cuts ext4 3
}

@test "a power failure around a refused publish damages nothing" {
    survives_cuts_of_refusal killed_in_checkpoint_after_refusal
}

@test "a power failure during a backup loses no write that followed a refused publish" {
    backups_can_be_held
    survives_cuts_of_refusal killed_in_backup_after_refusal
}

@test "the control: with a disk that ignores flushes, the check finds lost writes" {
    local round
    cluster_on ext4 1
    record_a_life
    for round in 1 2 3 4 5; do # a cut before the first acknowledgement loses nothing
        power_returns "$QFS_SEED.$round" --ignore-flushes
        run within 60 ackwriter verify "$QFS_ROOT/m1" "$QFS_ROOT/cut/state"
        [[ $status != 1 || $output != *'acknowledged '*', found '* ]] || return 0
        all_killed
        unplug
    done
    fail "no loss was found"
}

@test "one member loses power while the others go on, and catches up" {
    local round length
    DISK_SIZE=1G cluster_on ext4 3 1
    for round in $(seq "${QFS_CUTS:-4}"); do
        hand_over $((round % 2 ? 1 : 3)) # it leads in every second round
        writers_begin 2
        writes_go_on 2 $((20 + RANDOM % 100))
        kill -9 "$(on 1 daemon_pid)"
        on 1 daemon_gone 137
        length=$(stat -c %s record)
        umount -l m1
        writes_go_on 2 50
        recording_ends
        disks cut images record cut "$QFS_SEED.$round" --at "$length"
        rm -r images
        mv cut images
        recording_begins
        members_start 1
        writes_go_on 1 20
        writers_end
        within 60 ackwriter verify "$QFS_ROOT/m1" "$QFS_ROOT/state"
        wait_until 30 hashes_agree
    done
    all_is_sound
    recording_ends
}

@test "stale reads do not go back when one machine returns alone from a power failure" {
    local length
    export QUORUMFS_OFFLINE_READS=stale
    allow_log 'reads are stale'
    cluster_on ext4 3 1
    write_on 2 users 'alice mallory'
    sync -f d1
    write_on 2 users alice
    holds m1/users 'alice\n'
    length=$(stat -c %s record)
    all_killed
    recording_ends
    disks cut images record cut "$QFS_SEED" --at "$length"
    plug_in cut
    QUORUMFS_TIMEOUT=1s members_start 1
    holds m1/users 'alice\n'
    member_end 1
    unplug
}
