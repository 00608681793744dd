#!/usr/bin/env bats
# While a member is down or starting, a put or a lock on its mount point fails.
# shellcheck disable=SC2030,SC2031 # two cases have their own mount point
load ../lib/harness
load ../lib/alone
load ../lib/recipes

teardown() { end_members && chattr -i "$MNT"; }

refuses_programs() {
    fails_with "$1" mkdir "$MNT/log"
    fails_with "$1" flock -n "$MNT/lock" true
}

# by_mount8 FSTAB OPTIONS: mounts and unmounts as mount(8) does, with that text in /etc/fstab.
by_mount8() {
    mkdir -p etc
    echo "$1" >etc/fstab
    # shellcheck disable=SC2016
    within 30 unshare --mount --propagation private sh -ec '
        mount --bind etc /etc
        "$1" "$2" "$3" -o "$4"
        umount "$3"' sh "$QUORUMFS" "$DIR" "$MNT" "$2" 3>&-
    wait_until 10 flock -n "$DIR/lock" true
}

@test "with protect the mount point refuses programs after a stop, and is mounted on again" {
    daemon_start -o protect
    save "$MNT/f" kept
    daemon_end
    refuses_programs 'not permitted'
    daemon_start -o protect
    holds "$MNT/f" 'kept\n'
}

@test "so it does after a start that failed" {
    fails_with 'does not exist' quorumfs mount "$DIR" "$MNT" -o nocreate,protect
    refuses_programs 'not permitted'
}

@test "a start without a data directory leaves a mount point alone that has files" {
    echo other >"$MNT/f"
    QUORUMFS_UNIT=yes fails_with 'does not exist' quorumfs mount "$DIR" "$MNT" -o nocreate,protect
    mkdir "$MNT/new"
}

@test "a mount point of /etc/fstab is protected by itself, and others are left as they are" {
    quorumfs init "$DIR"
    by_mount8 "$DIR /elsewhere fuse.quorumfs defaults 0 0" rw
    by_mount8 "$DIR $MNT fuse.quorumfs noprotect 0 0" noprotect
    rmdir "$MNT" && mkdir "$MNT"
    by_mount8 "$DIR $MNT/ fuse.quorumfs defaults 0 0" rw
    refuses_programs 'not permitted'
}

@test "a dead mount stays for as long as the next start fails" {
    daemon_start
    kill -9 "$(daemon_pid)"
    daemon_gone 137
    mv "$DIR/CURRENT" .
    fails_with CURRENT quorumfs mount "$DIR" "$MNT"
    refuses_programs 'not connected'
    mv CURRENT "$DIR"
    daemon_start -o protect
    daemon_stop
    refuses_programs 'not permitted'
}

@test "mount warns of what lies in the mount point" {
    echo acknowledged >"$MNT/stray"
    run quorumfs mount "$DIR" "$MNT"
    [[ $status == 0 && $output == *'is not empty: it holds "stray"'* ]]
    unmount "$MNT"
    wait_until 10 flock -n "$DIR/lock" true
}

@test "protect does not hide a directory of a mounted tree" {
    daemon_start
    mkdir "$MNT/app"
    fails_with 'is inside the tree' quorumfs protect "$MNT/app"
    touch "$MNT/app/f"
}

@test "after quorumfs protect, calls fail whenever no tree is mounted" {
    quorumfs protect "$MNT"
    fails_with 'not connected' ls "$MNT"
    fails_with 'not connected' python3 -c 'import ctypes, os, sys
c = ctypes.CDLL(None, use_errno=True)
c.inotify_add_watch(c.inotify_init(), sys.argv[1].encode(), 2) >= 0 or sys.exit(os.strerror(ctypes.get_errno()))' "$MNT"
    quorumfs protect "$MNT/"
    daemon_start -o protect
    quorumfs protect "$MNT"
    save "$MNT/f" kept
    kill -9 "$(daemon_pid)"
    daemon_gone 137
    daemon_start
    holds "$MNT/f" 'kept\n'
    kill "$(daemon_pid)"
    daemon_gone 0
    fails_with 'not connected' ls "$MNT"
    umount "$MNT"
    refuses_programs 'not permitted'
}

# hide_mount_point: a disk comes late, above $MNT, and has a directory of that name.
hide_mount_point() { mount -t tmpfs tmpfs "${MNT%/*}" && mkdir "$MNT"; }

@test "a placeholder that a later disk hides does not count" {
    local MNT=$S/disk/q
    mkdir -p "$MNT"
    quorumfs protect "$MNT"
    hide_mount_point
    quorumfs protect "$MNT"
    fails_with 'not connected' ls "$MNT"
    umount -l "$S/disk"
    hide_mount_point
    QUORUMFS_UNIT=yes fails_with 'does not exist' quorumfs mount "$DIR" "$MNT" -o nocreate,protect
    fails_with 'not connected' ls "$MNT"
    umount -l "$S/disk"
    umount "$MNT"
    chattr -i "$MNT"
}

@test "a restart mounts a tree anew that a later disk hides" {
    local MNT=$S/disk/q pid
    mkdir -p "$MNT"
    allow_log 'cannot be reused'
    daemon_start -o linger=60s
    save "$MNT/f" kept
    pid=$(daemon_pid)
    hide_mount_point
    echo "$pid" >"$MNT.pid"
    fails_with 'no quorumfs is mounted' quorumfs status "$MNT"
    kill -HUP "$pid"
    daemon_gone 0
    daemon_start
    holds "$MNT/f" 'kept\n'
    kill "$(daemon_pid)"
    daemon_gone 0
    umount "$S/disk"
    umount "$MNT"
}

@test "above the placeholder, a subscriber still tells a stop from a crash" {
    local examples=$BATS_TEST_DIRNAME/../../examples case signal daemon_status subscriber_status
    quorumfs protect "$MNT"
    for case in 'TERM 0 0' 'KILL 137 1'; do
        read -r signal daemon_status subscriber_status <<<"$case"
        daemon_start
        QFS_EXAMPLES=$examples start "$signal" subscribe.sh "$MNT" / "$S/$signal.state" cat
        wait_until 30 test -s "$S/$signal.state"
        save "$MNT/$signal" message
        prints "$signal" message
        kill -"$signal" "$(daemon_pid)"
        daemon_gone "$daemon_status"
        exits "$signal" "$subscriber_status"
    done
    umount "$MNT"
    umount "$MNT"
}
