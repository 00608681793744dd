#!/usr/bin/env bats
# A full disk hangs no start, and a follower waits for room.
load ../lib/harness
load ../lib/cluster
load ../lib/alone

teardown() { end_members && umount -l "$S/disk"; }

small_disk() { mkdir disk && mount -t tmpfs -o "${1:-size=200m}" none disk; }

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
    allow_log 'reserved space|emergency reserve|no session yet|for reading: a disk is full|no space left'
    rm "$DIR/ballast"
    fill_disk $((200 << 10))
    daemon_start
    holds "$MNT/f" 'kept\n'
    fails_with 'No space left' mkdir "$MNT/d"
    rm "$S"/disk/filler.*
    wait_until 30 mkdir "$MNT/d"
}

start_on_disk() { mkdir disk/data && ln -s disk/data "$DIR" && daemon_start "$@"; }
put_large() { dd if=/dev/urandom of="$MNT/$1" bs=1M count=1 conv=fsync status=none; }
has_forgotten() { (($(<"$MNT/.quorum/compact") > $1)); }

@test "a file system that reports no size works" {
    small_disk size=0
    start_on_disk
    save "$MNT/f" kept
    quorumfs backup "$MNT" "$S/backup.db"
    becomes health ok cat "$MNT/.quorum/health"
    [ -s "$DIR/ballast" ]
}

# bats test_tags=long
@test "a file system of 8 EiB takes writes after history was forgotten" {
    small_disk nr_blocks=2251799813685247
    start_on_disk --retain bytes:8M
    for _ in {1..250}; do put_large f; done
    quorumfs backup "$MNT" "$S/backup.db"
    holds "$MNT/.quorum/health" 'ok\n'
}

# bats test_tags=long
@test "health warns before history goes, each passed bookmark is logged, and a backup still fits" {
    local second warned=0
    small_disk size=400m
    start_on_disk
    allow_log 'is filling up'
    mkdir "$MNT/.quorum/bookmarks/first"
    put_large f
    mkdir "$MNT/.quorum/bookmarks/second"
    second=$(rev)
    until has_forgotten "$second"; do
        if ! has_forgotten 0 && health_has 'little space for more history'; then warned=$((warned + 1)); fi
        put_large f
    done
    ((warned >= 64)) || fail "health has warned only $warned MiB before"
    expect_log 'despite the bookmark "first"'
    expect_log 'despite the bookmark "second"'
    for _ in {1..200}; do put_large f; done
    quorumfs backup "$MNT" "$S/backup.db"
}

# bats test_tags=long
@test "a backup that begins at the end of a compaction still makes history go" {
    local small
    needs_failpoints
    small_disk size=400m
    QUORUMFS_FAILPOINTS=store.compact=stall:200 start_on_disk
    allow_log 'is filling up'
    for i in {1..600}; do echo "$i" >"$MNT/f"; done
    small=$(rev)
    for _ in {1..120}; do put_large f; done
    fill_disk $((130 << 20))
    echo "$small" >"$MNT/.quorum/compact"
    quorumfs backup "$MNT" "$S/backup.db"
}

# The copy fits only if less than a fifth of the history stays.
# bats test_tags=long
@test "a backup makes history go until its copy fits, also if little is left of it" {
    small_disk size=400m
    start_on_disk
    allow_log 'is filling up'
    for _ in {1..24}; do put_large f; done
    daemon_stop # the log and the WAL then have their lasting sizes
    daemon_start
    save "$MNT/f" small
    fill_disk $((70 << 20))
    quorumfs backup "$MNT" "$S/backup.db"
}

# statvfs does not show the quota of a subvolume. If the log meets it first, the member stops.
# bats test_tags=slow
@test "a used-up quota is a full disk: the member starts, refuses writes, and goes on with a larger one" {
    local n=0
    truncate -s 2G image && mkfs.btrfs -q image >/dev/null && mkdir disk && mount -o loop image disk
    btrfs quota enable disk && btrfs qgroup limit 180M disk
    start_on_disk
    allow_log 'reserved space|emergency reserve|no space left|disk.* (is|nearly) full|is filling up|commit: |no session yet'
    while put_large "f$n" 2>"$S/err"; do n=$((n + 1)); done
    grep -i 'no space left' "$S/err" "$MNT.log" || fail "$(cat "$S/err" "$MNT.log")"
    force_unmount "$MNT"
    wait_until 30 test -s "$MNT.exit"
    daemon_start
    expect_log 'a quota of the file system leaves no disk space'
    same "the last acknowledged file" "$(wc -c <"$MNT/f$((n - 1))")" 1048576
    # btrfs may have refused a write while it held space in reserve, so a few more can fit.
    for n in {1..48}; do put_large "more$n" 2>"$S/err" || break; done
    grep 'No space left' "$S/err"
    daemon_alive
    health_has 'disk'
    wait_until 30 rm "$MNT/f0" || fail "$(rm "$MNT/f0" 2>&1; btrfs qgroup show disk; cat "$MNT.log")"
    btrfs qgroup limit 1G disk
    wait_until 30 put_large more
    wait_until 30 health_has '^ok$'
}

# bats test_tags=slow
@test "deletions and then writes work again when a used-up quota is raised in small steps" {
    truncate -s 2G image && mkfs.btrfs -q image >/dev/null && mkdir disk && mount -o loop image disk
    btrfs quota enable disk
    start_on_disk
    save "$MNT/f" old
    daemon_stop
    allow_log 'reserved space|emergency reserve|no space left|disk.* (is|nearly) full|is filling up|commit: |no session yet'
    rm "$DIR/ballast"
    btrfs filesystem sync "$S/disk"
    btrfs qgroup limit 14M "$S/disk"
    daemon_start
    expect_log 'a quota of the file system leaves no disk space'
    fails_with 'No space left' rm "$MNT/f"
    btrfs qgroup limit 90M "$S/disk"
    wait_until 30 rm "$MNT/f"
    fails_with 'No space left' mkdir "$MNT/d"
    btrfs qgroup limit 140M "$S/disk"
    wait_until 30 mkdir "$MNT/d"
    for n in {1..100}; do put_large "f$n" 2>/dev/null || break; done
    btrfs qgroup limit 200M "$S/disk"
    for n in {1..20}; do wait_until 30 put_large "more$n"; done
}

# A member that runs may take room while its disk is being filled.
pause_second() {
    kill -STOP "$(second daemon_pid)"
    wait_until 10 stands_still "$(second daemon_pid)"
}

# Member 2 is a standby with a small disk.
two_members() {
    local port
    port=$(next_ports)
    allow_coming_and_going
    allow_log 'reserved space|emergency reserve|takes no changes until there is disk space|replica: .*2 voters|no space left'
    small_disk
    quorumfs init "$DIR" --listen "127.0.0.1:$port" "${PATIENT[@]}"
    daemon_start
    ln -s disk/data "$DIR.2"
    quorumfs join disk/data "127.0.0.1:$port" --listen "127.0.0.1:$((port + 1))"
    second daemon_start
    becomes role voter cat "$MNT/.quorum/members/2/role"
    echo standby >"$MNT/.quorum/members/2/role"
    save "$MNT.2/f" kept
}

# bats test_tags=slow
@test "a follower whose database has no room for what it has taken waits for room" {
    local i
    two_members
    head -c 1000000 /dev/urandom >large
    pause_second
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

# bats test_tags=slow
@test "a follower with a full disk stays mounted, says so on all members, and catches up" {
    local i
    two_members
    pause_second
    fill_disk 0
    kill -CONT "$(second daemon_pid)"
    head -c 1000000 /dev/zero >large
    for i in {1..40}; do cp large "$MNT/large$i"; done
    wait_until 30 health_has '^member 2: the disk of the data directory is full'
    holds "$MNT.2/.quorum/local/f" 'kept\n'
    rm "$S"/disk/filler.*
    wait_until 30 cmp large "$MNT.2/large40"
    save "$MNT.2/f" again
}
