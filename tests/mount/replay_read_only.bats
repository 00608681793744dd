#!/usr/bin/env bats
# The option `ro`: watchers are told, commands read, and nobody changes anything. `inject` makes the
# changes of another member.
# shellcheck disable=SC2016,SC2030,SC2031
load ../lib/harness
load ../lib/linger
load ../lib/read_only

setup() {
    needs_failpoints
    root_file
    S=$QFS_ROOT/s started=() as=()
    install -d -m 777 "$S"
    export QUORUMFS_TEST_INJECT=$S/inject
    allow_log 'name no setting, and are ignored: QUORUMFS_TEST_INJECT' # 0.11.0 has no failpoints
    cd /
}

teardown() {
    kill "${started[@]}" 2>/dev/null || true
    umount -l "$S/bound" 2>/dev/null || true
    ! daemon_alive || daemon_end
    log_check && nothing_left
}

remote() { within 60 "${as[@]}" inject "$@" >/dev/null; }
fill_tree() { remote mkdir t && remote mkdir t/d && remote put t/f old; }
by_old() { QUORUMFS=$old QFS_TEST_FAILPOINTS='' QFS_FAILPOINTS=0 "$@"; }

listen() { # listen DIRECTORY
    "${as[@]}" inotifywait -m -e close_write --format %f "$1" >"$S/heard" 2>"$S/said" 3>&- &
    started+=($!)
    wait_until 10 grep 'Watches established' "$S/said"
}

hears() { remote put "t/$1" new && wait_until 10 grep -x "$1" "$S/heard"; } # hears NAME

# From here on, an ordinary user runs the program and all else. Root cannot use that mount.
as_user() {
    let_users_mount
    as=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    DIR=$S/data
    install -d -o 65534 -g 65534 "$MNT"
    cp "$QUORUMFS" "$S/new"
    QUORUMFS=$S/new
}

start_as_user() { # start_as_user PROGRAM [OPTION...]
    local before
    before=$(starts 2>/dev/null) || before=0
    printf '#!/bin/sh\nexec %s %s "$@"\n' "${as[*]}" "$1" >"$S/daemon"
    chmod +x "$S/daemon"
    QUORUMFS=$S/daemon daemon_launch "${@:2}"
    becomes starts $((before + 1)) starts
}

@test "a bind mount of it has the events, and takes no change even without the flag" {
    daemon_start -o ro
    fill_tree
    mkdir "$S/bound"
    mount --bind "$MNT" "$S/bound"
    mount -i -o remount,bind,rw "$S/bound"
    listen "$S/bound/t"
    hears g
    refuses_changes "$S/bound" t
    looks_read_only "$MNT" "$MNT/t/f"
}

@test "a remount does not make it writable" {
    daemon_start -o ro
    fill_tree
    fails_with 'remount is not supported' "$QUORUMFS" mount "$DIR" "$MNT" -o remount,rw
    mount -i -o remount,rw "$MNT"
    refuses_changes "$MNT" t
}

@test "where the mount propagates to, it is read-only too" {
    mkdir -p "$S/shared/mnt" "$S/bound"
    mount --bind "$S/shared" "$S/shared"
    mount --make-shared "$S/shared"
    mount --bind "$S/shared" "$S/bound"
    MNT=$S/shared/mnt
    daemon_start -o ro
    fill_tree
    listen "$S/bound/mnt/t"
    hears g
    looks_read_only "$S/bound/mnt" "$S/bound/mnt/t/f"
    looks_read_only "$MNT" "$MNT/t/f"
    daemon_end
    log_check "$S/shared"
    umount -l "$S/shared"
}

@test "umount ends it after watchers were told" {
    daemon_start -o ro
    fill_tree
    listen "$MNT/t"
    hears g
    daemon_stop
}

@test "a watch outlasts a restart and a crash" {
    daemon_start -o ro
    fill_tree
    listen "$MNT/t"
    restart HUP -o ro
    hears g
    restart KILL -o ro
    hears h
    looks_read_only "$MNT" "$MNT/t/f"
    refuses_changes "$MNT" t
}

@test "an ordinary user's mount tells its watchers, serves commands, and refuses changes" {
    as_user
    start_as_user "$QUORUMFS" -o ro
    fill_tree
    listen "$MNT/t"
    hears g
    refuses_changes "$MNT" t "${as[@]}"
    same reading "$("${as[@]}" syscall access "$MNT/t/f" 4)" ok
    same writing "$("${as[@]}" syscall access "$MNT/t/f" 2)" EROFS
    same names "$("${as[@]}" "$QUORUMFS" ls -r "$MNT/t" | wc -l)" 3
    "${as[@]}" flock "$MNT/t/f" true
}

@test "a request by a read-only bind mount of a writable tree changes nothing" {
    daemon_start
    fill_tree
    mkdir "$S/bound"
    mount -o bind,ro "$MNT" "$S/bound"
    refuses_changes "$S/bound" t
    "$QUORUMFS" put --mount "$MNT" t/f new
}

@test "a request that needs several ioctls arrives whole" {
    local i name
    daemon_start
    printf -v name '%0200d' 0
    mkdir "$MNT/t"
    for i in {1..100}; do mkdir "$MNT/t/$name$i" && echo "$i" >"$MNT/t/$name$i/f"; done
    mkdir "$S/bound"
    mount -o bind,ro "$MNT" "$S/bound"
    "$QUORUMFS" get -r --mount "$MNT" t >"$S/expected"
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -o "$S/calls" -e ioctl \
        "$QUORUMFS" get -r --mount "$S/bound" t | cmp - "$S/expected"
    grep -F '0x51, 0x1, 0x1f40' "$S/calls" # a piece of the largest size
}

@test "root's mount of 0.11.0 begins to tell its watchers, and 0.11.0 mounts it again" {
    old=$("$QFS_LIB/release.sh")
    "$old" init "$DIR"
    by_old daemon_start -o ro
    fails_with 'runs an older release' "$QUORUMFS" lease list "$MNT"
    fails_with 'runs an older release' "$QUORUMFS" ls -r "$MNT"
    restart HUP -o ro
    grep 'took over the mount' "$MNT.log"
    fill_tree
    listen "$MNT/t"
    hears g
    refuses_changes "$MNT" t
    same "a command of 0.11.0" "$("$old" ls -r "$MNT/t" | wc -l)" 3
    by_old restart HUP -o ro
    expect_log 'cannot be reused.*other mount options'
    looks_read_only "$MNT" "$MNT/t/f"
    holds "$MNT/t/g" new
}

@test "a user's mount of 0.11.0 is kept both ways, and the log asks for a new one" {
    cp "$("$QFS_LIB/release.sh")" "$S/old"
    as_user
    QFS_FAILPOINTS=0 start_as_user "$S/old" -o ro
    away HUP
    start_as_user "$QUORUMFS" -o ro
    expect_log 'an older release has made this read-only mount.*stop this daemon and start it again'
    allow_log 'watchers were not told of a change.*Read-only'
    fill_tree
    refuses_changes "$MNT" t "${as[@]}"
    away HUP
    QFS_FAILPOINTS=0 start_as_user "$S/old" -o ro
    same takeovers "$(grep -c 'took over the mount' "$MNT.log")" 2
}

@test "0.11.0 does not take over a user's mount, whose changes it would carry out" {
    cp "$("$QFS_LIB/release.sh")" "$S/old"
    as_user
    "${as[@]}" "$S/old" init "$DIR"
    start_as_user "$QUORUMFS" -o ro
    away HUP
    QFS_FAILPOINTS=0 start_as_user "$S/old" -o ro
    expect_log 'cannot be reused.*other mount options'
    same mkdir "$("${as[@]}" syscall mkdir "$MNT/d" 755)" EROFS
}
