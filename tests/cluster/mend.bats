#!/usr/bin/env bats
# A reader starts whatever has become of it, and mends itself. Each test has a closed cluster of one.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/readers
load ../lib/disks

setup_file() {
    root_file && allow_readers && allow_coming_and_going || return 1
    allow_log 'serving .* before it has caught up'
}
teardown_file() { log_check && nothing_left; }
setup() {
    A=a$BATS_TEST_NUMBER R=r$BATS_TEST_NUMBER
    export INVITER=$A
    q init "$QFS_ROOT/d$A" --listen "127.0.0.1:$(free_port)" --closed yes "${PATIENT[@]}" >/dev/null
    members_start "$A"
    write_on "$A" f one
}
teardown() {
    local name rc=0
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    readers_end || rc=1
    for name in {a,b}"$BATS_TEST_NUMBER"; do
        ! member_runs "$name" 2>/dev/null || { member_resume "$name" && member_end "$name"; } || rc=1
    done
    log_check && return $rc
}

q() { within 60 "$QUORUMFS" "$@" 3>&-; }
health_of() { cat "$QFS_ROOT/m$1/.quorum/health"; }
listen_of() { cat "$QFS_ROOT/m$1/.quorum/config/listen"; }
is_like_member() { [ "$(cat "$QFS_ROOT/m$1/.quorum/hash")" = "$(cat "$QFS_ROOT/m$INVITER/.quorum/hash")" ]; }

@test "a reader whose database is overwritten mounts, shows no empty tree, and fetches another" {
    allow_log 'this reader discards its database'
    readers_add "$R"
    readers_end "$R"
    member_end "$A"
    head -c 50000 /dev/urandom >"$(database_of "$R")"
    QUORUMFS_READS=local QUORUMFS_TIMEOUT=200ms members_start "$R"
    says "$R" 'the database of this reader is damaged: it looks for a member'
    fails_with 'Input/output error' cat "$QFS_ROOT/m$R/f"
    fails_with 'Input/output error' ls "$QFS_ROOT/m$R/.quorum/local"
    members_start "$A"
    wait_until 30 file_is "$R" f one
    becomes "health" ok health_of "$R"
    allow_log 'commit of .* failed: timed out' # its timeout is still short
    wait_until 30 write_on "$R" f two
    file_is "$A" f two
}

# bats test_tags=slow
@test "a reader mends each kind of damage, also if it is stopped before it has a copy" {
    local damage
    allow_log 'this reader discards its database'
    readers_add "$R"
    for damage in 'rm "$0"' ': >"$0"' 'truncate -s 9000 "$0"' 'echo x >"${0%/*}/CURRENT"' 'rm "${0%/*}/CURRENT"' \
        'dd if=/dev/zero of="$0" bs=4096 seek=2 count=3 conv=notrunc status=none'; do
        readers_end "$R"
        sh -c "$damage" "$(database_of "$R")"
        member_pause "$A"
        QUORUMFS_TIMEOUT=200ms members_start "$R"
        member_kill "$R"
        member_resume "$A"
        write_on "$A" f "$damage"
        readers_start "$R"
        wait_until 30 file_is "$R" f "$damage"
    done
}

# bats test_tags=slow
@test "a running reader that meets damage fetches another database, and keeps its mount" {
    local at pid i
    allow_log 'damaged|corrupt'
    write_on "$A" value "$(printf '%020000d%020000d' 0 0 | sed 's/0/MIDDLE/20000')"
    readers_add "$R"
    readers_end "$R"
    readers_start "$R"
    # The first scrub must not find the damage before the read does. No cache has the middle of the file.
    becomes scrubs 1 said_by "$R" scrubs
    at=$(grep -abo MIDDLE "$(database_of "$R")" | cut -d: -f1)
    printf x | dd of="$(database_of "$R")" bs=1 seek="$at" conv=notrunc status=none
    pid=$(on "$R" daemon_pid)
    fails_with 'Input/output error' cat "$QFS_ROOT/m$R/value"
    wait_until 30 file_is "$R" value "$(cat "$QFS_ROOT/m$A/value")"
    same "warnings" "$(grep -c 'warn.*database .* is damaged.*check its disk' "$QFS_ROOT/m$R.log")" 1
    same "false causes" "$(grep 'too far behind' "$QFS_ROOT/m$R.log")" ''

    dd if=/dev/urandom of="$(database_of "$R")" bs=4096 count=100 conv=notrunc status=none
    for i in {1..20}; do mkdir "$QFS_ROOT/m$A/d$i" && write_on "$A" "d$i/f" "$i"; done
    wait_until 30 file_is "$R" d20/f 20
    wait_until 30 file_is "$R" f one
    wait_until 30 is_like_member "$R"
    same "its process" "$(on "$R" daemon_pid)" "$pid"
}

# A reader that comes before the member has heard of the port stays with the member, because a reader
# leaves only a parent that is slow or gone. Nothing shows when the member has heard, so it starts again.
is_placed_below() {
    [ "$(said_by rbelow parent)" != "$(reader_id "$1")" ] || return 0
    readers_end rbelow && QUORUMFS_FEEDS=0 readers_start rbelow
    return 1
}

# bats test_tags=slow
@test "a reader takes its port when that is free again, and is named to others" {
    export QUORUMFS_FEEDS=1
    member_end "$A" && members_start "$A"
    readers_add rfirst
    reader_join "$R" "$(reader_line)" >/dev/null
    sed -i "s/^listen.*/listen = $(listen_of rfirst)/" "$QFS_ROOT/d$R/quorumfs.conf"
    readers_start "$R"
    wait_until 30 says "$R" 'this reader relays changes to no others'
    readers_end rfirst
    becomes "health" ok health_of "$R"
    # One that can relay would take the reader's place, until the member has heard of its port.
    QUORUMFS_FEEDS=0 readers_add rbelow
    wait_until 30 is_placed_below "$R"
}

# replace_member [ADDRESS]: another member takes the place of the only one, in the end at that address.
replace_member() {
    local new=b$BATS_TEST_NUMBER
    allow_log 'was removed from the cluster|2 voters tolerate'
    q join "$QFS_ROOT/d$new" "$(q member add --mount "$QFS_ROOT/m$A")" --listen "127.0.0.1:$(free_port)" >/dev/null
    members_start "$new"
    becomes "voters" 2 said_by "$new" voters
    wait_until 30 q member remove 1 --mount "$QFS_ROOT/m$new"
    on "$A" daemon_gone 3
    umount -l "$QFS_ROOT/m$A"
    INVITER=$new
    if [ $# -gt 0 ]; then
        member_end "$new"
        echo "listen = $1" >"$QFS_ROOT/d$new/quorumfs.conf"
        members_start "$new"
    fi
    write_on "$new" f two
}

# bats test_tags=slow
@test "a reader that was away while the members were replaced finds them by its seeds" {
    readers_add "$R"
    readers_end "$R"
    replace_member
    QUORUMFS_SEEDS="localhost:1, $(listen_of "$INVITER")" readers_start "$R"
    wait_until 30 file_is "$R" f two
    fails_with 'bad value "a:b"' q init "$QFS_ROOT/dbad" --seeds a:b
}

# bats test_tags=slow
@test "it finds a new member at the address of an old one" {
    readers_add "$R"
    readers_end "$R"
    replace_member "$(listen_of "$A")"
    readers_start "$R"
    wait_until 30 file_is "$R" f two
}

# bats test_tags=slow
@test "it finds them through a reader that it has fed, also if it needs a copy" {
    export QUORUMFS_FEEDS=1
    member_end "$A" && members_start "$A"
    readers_add "$R"
    readers_add rchild
    wait_until 30 grep -q "$(listen_of rchild)" "$QFS_ROOT/d$R/parent"
    readers_end "$R"
    replace_member
    echo wipe >"$QFS_ROOT/m$INVITER/.quorum/compact" # nobody has the entries any more
    wait_until 30 file_is rchild f two
    for name in rchild "$INVITER"; do becomes "health of $name" ok health_of "$name"; done
    readers_start "$R"
    wait_until 30 file_is "$R" f two
    wait_until 30 grep -q 'is installed' "$QFS_ROOT/m$R.log"
}
