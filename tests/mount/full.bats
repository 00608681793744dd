#!/usr/bin/env bats
# A full disk hangs no start, and a follower waits for room.
load ../lib/harness
load ../lib/cluster
load ../lib/alone

teardown() { end_members && umount -l "$S/disk"; }

small_disk() { mkdir disk && mount -t tmpfs -o size=200m none disk; }

fill_disk() { # fill_disk BYTES-LEFT
    fallocate -l $(($(stat -f -c '%a * %S' "$S/disk") - $1)) "$(mktemp "$S"/disk/filler.XXXXXX)"
}

stands_still() { ! grep -h '^State:' /proc/"$1"/task/*/status | grep -qv stopped; }

health_has() { grep -q "$1" "$MNT/.quorum/health"; }

@test "a start that has no room for a session serves reads, and writes when there is room" {
    small_disk
    mkdir disk/data && ln -s disk/data "$DIR"
    daemon_start
    save "$MNT/f" kept
    daemon_stop
    allow_log 'ballast|no session yet|for reading: a disk is full|no space left'
    rm "$DIR/ballast"
    fill_disk $((200 << 10))
    daemon_start
    holds "$MNT/f" 'kept\n'
    fails_with 'No space left' mkdir "$MNT/d"
    rm "$S"/disk/filler.*
    wait_until 30 mkdir "$MNT/d"
}

# Member 2 is a standby with a small disk.
two_members() {
    local port
    port=$(next_ports)
    allow_coming_and_going
    allow_log 'ballast|takes no changes until there is room|replica: .*2 voters|no space left'
    small_disk
    quorumfs init "$DIR" --listen "127.0.0.1:$port"
    daemon_start
    ln -s disk/data "$DIR.2"
    quorumfs init disk/data --join "127.0.0.1:$port" --listen "127.0.0.1:$((port + 1))"
    second daemon_start
    becomes role voter cat "$MNT/.quorum/members/2/role"
    echo standby >"$MNT/.quorum/members/2/role"
    save "$MNT.2/f" kept
}

# bats test_tags=long
@test "a follower whose database has no room for what it has taken waits for room" {
    local i
    two_members
    head -c 1000000 /dev/urandom >large
    kill -STOP "$(second daemon_pid)" # or it takes room while the disk is being filled
    wait_until 10 stands_still "$(second daemon_pid)"
    rm disk/data/ballast
    fill_disk $((20 << 20))
    for i in {1..30}; do cp large "$MNT/large$i"; done
    kill -CONT "$(second daemon_pid)"
    wait_until 30 health_has '^member 2: the disk of the data directory is full'
    holds "$MNT.2/.quorum/local/f" 'kept\n'
    rm "$S"/disk/filler.*
    wait_until 30 cmp large "$MNT.2/large30"
    save "$MNT.2/f" again
}

# bats test_tags=long
@test "a follower with a full disk stays mounted, says so on all members, and catches up" {
    local i
    two_members
    fill_disk 0
    head -c 1000000 /dev/zero >large
    for i in {1..40}; do cp large "$MNT/large$i"; done
    wait_until 30 health_has '^member 2: the disk of the data directory is full'
    holds "$MNT.2/.quorum/local/f" 'kept\n'
    rm "$S"/disk/filler.*
    wait_until 30 cmp large "$MNT.2/large40"
    save "$MNT.2/f" again
}
