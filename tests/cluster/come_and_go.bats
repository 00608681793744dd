#!/usr/bin/env bats
# Readers that are forgotten, find no room, or move to another cluster. Each test has a cluster of one.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/readers

setup_file() {
    root_file && allow_readers && allow_coming_and_going || return 1
    allow_log 'serving .* before it has caught up|was removed from the cluster|has joined again'
    mount --bind "$QFS_ROOT" "$QFS_ROOT" # so that a test can choose its propagation
}
teardown_file() { umount -l "$QFS_ROOT" && log_check && nothing_left; }
setup() {
    A=a$BATS_TEST_NUMBER R=r$BATS_TEST_NUMBER
    M=$QFS_ROOT/m$A
    export INVITER=$A
    mount --make-private "$QFS_ROOT"
    q init "$QFS_ROOT/d$A" --listen "127.0.0.1:$(free_port)" --closed yes "${PATIENT[@]}" >/dev/null
    members_start "$A"
    write_on "$A" f one
}
teardown() {
    local rc=0
    rm -f "$QFS_ROOT/cats" "$QFS_ROOT/hold"
    actors_end
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    readers_end || rc=1
    ! member_runs "$A" || member_end "$A" || rc=1
    log_check && return $rc
}

q() { within 60 "$QUORUMFS" "$@" 3>&-; }
has() { [[ $1 == *"$2"* ]] || fail "expected '$2' in '$1'"; }
again() { as_host "$R" "$QUORUMFS" join "$QFS_ROOT/d$R" "$1" --replace --feeds 0 2>&1; }
names() { cut -d' ' -f2 "$M/.quorum/readers" | paste -sd' '; }
away_for() { awk -v id="$1" '$1 == id {print $3}' "$M/.quorum/readers-seen"; }
is_away_for() { (($(away_for "$1") >= $2)); }

# restore [TEXT]: the member begins a new cluster from its backup, at the same address.
restore() {
    local listen
    listen=$(cat "$M/.quorum/config/listen")
    cp "$M/.quorum/snapshot.db" "$QFS_ROOT/$A.db"
    member_end "$A"
    rm -r "$QFS_ROOT/d$A"
    q restore "$QFS_ROOT/$A.db" "$QFS_ROOT/d$A" --listen "$listen" >/dev/null
    members_start "$A"
    write_on "$A" f "${1:-two}"
}

# ---- join --replace ----

@test "one line joins, leaves a sound reader alone, and moves a running one to a restored cluster" {
    local old new
    old=$(reader_line --reads local)
    has "$(again "$old")" 'joined the cluster as reader 2'
    readers_start "$R"
    has "$(again "$old")" 'is a reader of this cluster already'
    restore
    run again "$old"
    same "the status with the old line" "$status" 0
    has "$output" 'stays as it is'
    new=$(reader_line)
    echo "revoke $(cut -d' ' -f1 "$M/.quorum/invitations")" >"$M/.quorum/invitations"
    fails_with 'get a new join token' again "$new"
    file_is "$R" f one

    new=$(reader_line)
    fails_with 'another join is replacing it' flock "$QFS_ROOT/d$R" "$QUORUMFS" join "$QFS_ROOT/d$R" "$new" --replace
    has "$(again "$new")" 'the running reader stops now'
    on "$R" daemon_gone 1
    umount -l "$QFS_ROOT/m$R"
    has "$(again "$new")" 'has joined again already'
    readers_start "$R"
    file_is "$R" f two
    same "what is left" "$(compgen -G "$QFS_ROOT/d$R/next*")" ''
    same "readers" "$(names)" "$R"

    fails_with "works only for a reader" q join "$QFS_ROOT/d$A" "$new" --replace
    fails_with 'needs a join token for readers' q join "$QFS_ROOT/d$R" "$(q member add --mount "$M")" --replace
    fails_with 'has a cluster already' q join "$QFS_ROOT/d$R" "$new"
}

# bats test_tags=slow
@test "a reader that was removed or has lost its key joins anew, and a crash at any step harms nothing" {
    local line point
    needs_failpoints
    line=$(reader_line --uses 9)
    again "$line"
    for point in join.committed=crash@1 successor.wiped=crash@1 successor.move=crash@{1,2,3,4}; do
        q member remove "$R" --mount "$M"
        QUORUMFS_FAILPOINTS=replica.$point run again "$line"
        [ "$status" != 0 ] || fail "no crash at $point"
        again "$line"
        readers_start "$R"
        write_on "$R" f "$point"
        file_is "$A" f "$point"
        readers_end "$R"
    done
    echo damage >"$QFS_ROOT/d$R/member.pem"
    has "$(again "$line")" 'its key is lost'
    readers_start "$R"
}

# ---- Reads during a move ----

begin_lingering() { # begin_lingering LINGER
    export QUORUMFS_LINGER=$1
    RM=$QFS_ROOT/m$R
    again "$(reader_line --reads local)"
    readers_start "$R"
}
leave_old_cluster() { restore "$@" && again "$(reader_line --reads local)" && on "$R" daemon_gone 1; }
mounts_there() { grep -c " $RM " /proc/self/mountinfo; }
is_detached() { ! grep -q " $1 / $RM " /proc/self/mountinfo; }
old_mounts_ended() { grep -c 'the mount of the old cluster has ended' "$RM.log"; }

# The next daemon stands still just after it has detached the old mount.
open_files_go_on() {
    local long old
    needs_failpoints
    long=$(printf '%0200d' 0)
    mkdir "$M/d" "$M/d/$long"{100..399}
    begin_lingering 10m
    old=$(findmnt -rno MAJ:MIN "$RM")
    actor_start A
    actor_start B
    A open 3 "$RM/f" r
    A open 4 "$RM/f" r
    A open 5 "$RM/d" rD
    A read 3 1
    mv "$M/f" "$M/g"
    rm "$M/g" # the backup lacks this file
    leave_old_cluster

    actor_begin B get "$RM/f"
    waits "${ACTOR_PID[B]}"
    touch "$QFS_ROOT/hold"
    QUORUMFS_FAILPOINTS=fs.beneath.detached=hold:$QFS_ROOT/hold$1 on "$R" daemon_launch
    wait_until 30 is_detached "$old"
    same "mounts" "$(mounts_there)" 1
    rm "$QFS_ROOT/hold"
    actor_end B
    same "a read that has waited" "$(said)" 'two\n'

    A size 3
    same "the size" "$(said)" 4
    A read 3 9
    same "the rest of the file" "$(said)" 'ne\n'
    A read 3 9
    same "its end" "$(said)" ''
    A read 4 9
    same "a file that was not read before" "$(said)" 'one\n'
    A close 3
    A close 4
    A list 5
    same "the entries of a directory" "$(said)" 302
    A close 5
    A exit
    B exit
    becomes "old mounts that have ended" 1 old_mounts_ended
}

# bats test_tags=slow
@test "a move ends no read: open files go on, and the mount point is never bare" {
    mount --make-shared "$QFS_ROOT"
    open_files_go_on ,fs.beneath.flag=error
}

# bats test_tags=slow
@test "so it is in a private mount" {
    needs_linux 6.5 "mounts beneath others"
    open_files_go_on
}

# bats test_tags=slow
@test "a move replaces only the topmost mount of the mount point" {
    mount --make-shared "$QFS_ROOT"
    mkdir "$QFS_ROOT/m$R"
    mount -t tmpfs below "$QFS_ROOT/m$R"
    begin_lingering 10m
    leave_old_cluster
    readers_start "$R"
    file_is "$R" f two
    readers_end "$R"
    same "what stays" "$(findmnt -no SOURCE "$RM")" below
    umount "$RM"
}

# bats test_tags=slow
@test "the old mount ends after linger, also where Linux cannot mount beneath it" {
    needs_failpoints
    begin_lingering 15s # it has to outlast the next start and one read
    actor_start A
    A open 3 "$RM/f" r
    leave_old_cluster
    QUORUMFS_FAILPOINTS=fs.beneath.flag=error readers_start "$R"
    A read 3 1
    file_is "$R" f two
    grep -q 'was empty for a moment' "$RM.log"
    becomes "old mounts that have ended" 1 old_mounts_ended
    A fails ENOTCONN read 3 1
    A _exit
}

# reads NAME COMMAND...: repeats it, and notes all that it prints and each failure.
reads() {
    while [ -e "$QFS_ROOT/cats" ]; do "${@:2}" || echo "failed with $?"; done >"$QFS_ROOT/read.$1" 2>&1 3>&-
}
without_fork() { local line && read -r line <"$1" && echo "$line"; }
all_have_read() { ! grep -Lx "$1" "$QFS_ROOT"/read.f* | grep -q .; }

# bats test_tags=slow
@test "no cat fails in 30 moves" {
    local round pids=()
    mount --make-shared "$QFS_ROOT"
    write_on "$A" f round0
    begin_lingering 10m
    touch "$QFS_ROOT/cats"
    for round in 1 2; do
        reads "f$round" cat "$RM/f" &
        pids+=($!)
        reads "fast$round" without_fork "$RM/f" &
        pids+=($!)
    done
    reads ls ls "$RM" &
    pids+=($!)
    for round in $(seq 30); do
        leave_old_cluster "round$round"
        readers_start "$R"
        wait_until 30 all_have_read "round$round"
    done
    rm "$QFS_ROOT/cats"
    wait "${pids[@]}"
    echo "# $(cat "$QFS_ROOT"/read.* | wc -l) reads" >&3
    same "failures" "$(grep -hvxE 'round[0-9]+|f' "$QFS_ROOT"/read.* | sort | uniq -c)" ''
    same "mounts" "$(mounts_there)" 1
    becomes "old mounts that have ended" 30 old_mounts_ended
}

# ---- Settings of a line ----

setting() { cat "$QFS_ROOT/m$R/.quorum/config/$1"; }

# bats test_tags=slow
@test "the settings of a line go with it, and those of the administrator stay" {
    local line
    again "$(reader_line --reads local --forget-after 1h)"
    echo 'reads-behind = 7s' >>"$QFS_ROOT/d$R/quorumfs.conf"
    restore
    line=$(reader_line --forget-after 2h)
    echo "revoke $(cut -d' ' -f1 "$M/.quorum/invitations")" >"$M/.quorum/invitations"
    fails_with 'get a new join token' again "$line"
    same "after a failed join" "$(grep -hE '^(reads|forget-after) ' "$QFS_ROOT/d$R"/*.conf)" $'reads = local\nforget-after = 3600s'

    again "$(reader_line)"
    readers_start "$R"
    same "settings" "$(setting reads),$(setting forget-after),$(setting reads-behind)" leased,,7s
    same "what the member knows" "$(cut -d' ' -f4 "$M/.quorum/readers-seen" | sort -u)" 0
    same "lines that stand twice" "$(sort "$QFS_ROOT/d$R/quorumfs.conf" | uniq -d)" ''
    readers_end "$R"

    echo 'forget-after = 3h' >>"$QFS_ROOT/d$R/quorumfs.conf"
    q member remove "$R" --mount "$M"
    again "$(reader_line --reads local --forget-after 2h)"
    readers_start "$R"
    same "settings" "$(setting reads),$(setting forget-after)" local,10800s
}

# bats test_tags=slow
@test "a reader that stays is warned of a line of another kind or with other settings" {
    local line said stays="$QFS_ROOT/d$R is a reader of this cluster already"
    line=$(reader_line --forget-after 1h --uses 2)
    again "$line"
    same "the same line" "$(again "$line")" "$stays"
    line=$(reader_line --read-only --reads local --uses 2)
    said=$(again "$line")
    has "$said" 'invited with "--reader" and keeps those rights, but the join token was made with "--reader --read-only"'
    has "$said" 'keeps reads = "leased", but the join token gives "local"'
    has "$said" 'keeps forget-after = "3600s", but the join token gives ""'
    has "$said" 'run "quorumfs member remove 2" on a member'
    q member remove 2 --mount "$M"
    has "$(again "$line")" 'joined the cluster as reader 3'
    same "after that advice" "$(again "$line")" "$stays"
}

# ---- Forgetting ----

# bats test_tags=slow
@test "bad times are refused, and leaves beyond the members' room get a warning" {
    fails_with 'bad value "1s" for --forget-after' reader_line --forget-after 1s
    fails_with '--forget-after needs --reader' q member add --mount "$M" --forget-after 1h
    fails_with 'bad value "0" for --away-for' q member remove --away-for 0 --mount "$M"
    fails_with 'exclude each other' q member remove 2 --away-for 1h --mount "$M"
    fails_with 'MEMBER is missing' q member remove --mount "$M"
    same "a warning" "$(reader_line --leaf --uses 128 2>&1 >/dev/null)" ''
    has "$(reader_line --leaf --uses 129 2>&1 >/dev/null)" 'can relay changes to about 128 readers'
    has "$(reader_join "$R" "$(reader_line --forget-after 1h)")" 'away for 3600s'
    [[ $(cat "$M/.quorum/readers-seen") == "2 "[1-9]*" 0 3600" ]]
}

# bats test_tags=timed
@test "readers that are away are forgotten if they have asked for it, and else by remove --away-for" {
    local line id
    line=$(reader_line --forget-after 4s --uses 3)
    readers_add rkept rgone
    id=$(reader_id rgone)
    for name in rlives rleaves rnever; do
        reader_join "$name" "$line" >/dev/null
        [ "$name" = rnever ] || readers_start "$name"
    done
    readers_end rgone
    member_kill rleaves
    becomes "the readers" 'rkept rgone rlives' names

    wait_until 30 is_away_for "$id" 3
    readers_end rlives
    member_end "$A"
    wait_until 30 is_past $((EPOCHSECONDS + 6)) # nobody can be heard meanwhile, so it does not count
    QUORUMFS_TIMEOUT=100ms members_start rlives
    members_start "$A"
    is_away_for "$id" 3
    wait_until 30 reader_is_fed rkept
    [[ $(q status "$M" --readers) =~ rgone\ +reader\ +away[\ -]+last\ seen\ $(date +%Y) ]]
    has "$(q status "$M" --reader rgone --json)" '"last_seen":'
    same "a longer time" "$(q member remove --away-for 1h --mount "$M")" 'no reader has been offline for so long'
    same "a dry run" "$(q member remove --away-for 3s -n --mount "$M")" "would remove reader $id (rgone)"
    same "remove" "$(q member remove --away-for 3s --mount "$M")" "removed reader $id (rgone)"
    becomes "the readers" 'rkept rlives' names
}

is_past() { ((EPOCHSECONDS > $1)); }

# ---- Room ----

# bats test_tags=slow
@test "when nobody has room to feed a reader, it says so, and so does the member" {
    reader_join "$R" "$(reader_line --leaf)" >/dev/null
    member_end "$A"
    QUORUMFS_FEEDS=0 members_start "$A"
    QUORUMFS_TIMEOUT=200ms members_start "$R"
    wait_until 30 says "$R" 'no machine has capacity to relay changes to this reader: raise the setting feeds'
    wait_until 30 says "$A" 'some readers find no machine with capacity'
    member_end "$A"
    wait_until 30 says "$R" 'cannot reach any member'
    members_start "$A"
    becomes "health" ok cat "$QFS_ROOT/m$R/.quorum/health"
}
