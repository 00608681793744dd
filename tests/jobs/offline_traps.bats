#!/usr/bin/env bats
# A wait for a majority is no trap. Member 3 is cut off, and the others go on changing the tree.
# bats file_tags=slow
# shellcheck disable=SC2016 # inner shells expand them
# shellcheck disable=SC2030,SC2031 # each test has its own PIDS
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/linger

setup_file() {
    export PATIENT=(--session-ttl 1h)
    # The leak check of a sanitizer cannot run in a pid namespace.
    export ASAN_OPTIONS="$ASAN_OPTIONS:detect_leaks=0"
    netns_file 3
    cluster_file 3
    allow_log 'majority|lock: |timed out|session|pid namespace'
}

teardown_file() { netns_cluster_end; }

setup() {
    enter_cluster_test
    S=$QFS_ROOT/$T
    N=$M3/$T # names in the root begin so
    PIDS=()
    mkdir "$S"
    wait_until 60 mkdir -p "$M1/$T.dir"
    write_on 1 "$T.dir/f" old
    write_on 1 "$T.file" old
}

# The next test starts member 3 anew, with its usual settings.
teardown() {
    exec 8<&-
    plug 3
    kill -9 "${PIDS[@]}" 2>/dev/null || true
    for pid in "${PIDS[@]}"; do wait_until 60 has_ended "$pid"; done
    wait_until 60 file_is 3 "$T.file" old
    member_stop 3
    leave_cluster_test
}

is_offline() { [[ $("$QUORUMFS" status "$M3" 2>&1) == *'writes are refused'* ]]; }
cut_off() { unplug 3 && wait_until 60 is_offline && wait_until 60 is_led_by_another 3; }

# start_cut_off [WRAPPER]: Linux has cached no name then.
start_cut_off() {
    printf '#!/bin/sh\nexec %s "%s" "$@"\n' "${1:-}" "$QUORUMFS" >"$S/wrapper"
    chmod 755 "$S/wrapper"
    wait_until 60 file_is 3 "$T.file" old
    member_end 3
    unplug 3
    QUORUMFS=$S/wrapper QUORUMFS_TIMEOUT=1s members_start 3
    cut_off
}

start_in_container() { start_cut_off 'unshare --pid --fork --kill-child'; }

# The kernel checks no rights on such a mount.
start_as_user() {
    needs_failpoints
    needs_calls
    export QUORUMFS_FAILPOINTS=fs.mount.as_user=error
    start_cut_off
    [[ $(findmnt -no OPTIONS "$M3") != *default_permissions* ]]
}

# begin COMMAND...: it has to wait, where a signal can reach it.
begin() {
    "$@" &>"$S/out${#PIDS[@]}" 3>&- &
    PIDS+=($!)
    waits $!
}

# ends_with I STATUS TEXT: the command of that number. The status `any` is any failure.
ends_with() {
    local status=0
    wait_until 60 has_ended "${PIDS[$1]}"
    wait "${PIDS[$1]}" || status=$?
    [[ ($status == "$2" || ($2 == any && $status != 0)) && $(<"$S/out$1") == *"$3"* ]] ||
        fail "command $1: expected $2 and '$3', seen $status and '$(<"$S/out$1")'"
}

times_out() { fails_with "$TIMED_OUT" within 30 "$@"; }

# crowd_ends PATH...: three programs wait for each. The last one is killed first.
# A mkdir beside them has to fail, unless BESIDE says otherwise.
crowd_ends() {
    local path i first=${#PIDS[@]}
    for path in "$@" "$@" "$@"; do begin cat "$path"; done
    "${BESIDE:-times_out}" mkdir "${1%/*}/$T.new"
    for ((i = ${#PIDS[@]} - 1; i >= first; i--)); do
        kill "${PIDS[i]}"
        ends_with "$i" 143 ''
    done
}

outage_is_no_trap() {
    begin cat "$N.file"
    crowd_ends "$N.file" "$N.dir/f" "$N.missing"
    times_out unlink "$N.file"
    times_out "$QUORUMFS" get "$N.file"
    holds "$M3/.quorum/local/$T.file" 'old\n'
    within 30 stat -f "$M3"
    is_offline
    plug 3
    ends_with 0 0 old
}

@test "after a start, each caller of a name ends by its own signal, and all else goes on" {
    start_cut_off
    outage_is_no_trap
}

@test "so does each caller on an ordinary user's mount" {
    start_as_user
    outage_is_no_trap
}

@test "so does each caller in a directory whose rights Linux has just checked" {
    needs_failpoints
    member_end 3
    QUORUMFS_FAILPOINTS=fs.directory.long=error members_start 3
    wait_until 60 stat "$N.dir"
    exec 8<"$N.dir"
    cut_off
    crowd_ends /dev/fd/8/missing
}

@test "so does each caller of a watched directory whose name Linux has dropped" {
    wait_until 60 file_is 3 "$T.file" old
    inotifywait -m "$N.dir" &>"$S/events" 3>&- &
    PIDS+=($!)
    wait_until 30 grep -q established "$S/events"
    cut_off
    mount -i -o remount "$M3" # drops all unused names
    crowd_ends "$N.dir"
}

# The daemon cannot tell a change from a read then. So it waits, or is refused.
can_be_killed() {
    "$@" 2>/dev/null 3>&- &
    wait_until 30 eval "has_ended $! || grep -qs request_wait /proc/$!/stack"
    kill $! || true
    wait_until 30 has_ended $!
    ! wait $!
}

@test "so does each caller that the daemon cannot see" {
    start_in_container
    BESIDE=can_be_killed crowd_ends "$N.file" "$N.dir/f" "$N.missing"
}

@test "our commands fail also where the daemon cannot see them" {
    ln -s "$N.dir" "$S/link"
    start_in_container
    fails_with 'timed out' within 30 "$QUORUMFS" get "$N.file"
    fails_with 'timed out' within 30 "$QUORUMFS" ls "$S/link"
    fails_with 'timed out' within 30 "$QUORUMFS" put "$T.dir/f" new --mount "$M3"
    fails_with 'bad name' within 30 "$QUORUMFS" lock "$N.file" -- true # its hints look at the path
}

@test "a signal that dumps core ends a wait too" {
    local signal
    start_cut_off
    ulimit -c 0
    for signal in QUIT ABRT; do
        begin env --default-signal=QUIT cat "$N.file"
        kill -"$signal" "${PIDS[-1]}"
        wait_until 60 has_ended "${PIDS[-1]}"
    done
}

@test "an alarm ends a wait, and the signals of a reload, a child, a window and Go do not" {
    local signal
    start_cut_off
    begin dash -c 'trap : HUP CHLD WINCH URG USR1; test -e "$0"' "$N.file"
    for signal in HUP CHLD WINCH URG USR1; do kill -"$signal" "${PIDS[0]}"; done
    begin python3 -I -c 'import signal, sys
signal.signal(signal.SIGALRM, lambda *_: print("tick", flush=True))
print(open(sys.argv[1]).read())' "$N.file"
    begin python3 -I -c 'import os, signal, sys
signal.signal(signal.SIGALRM, lambda *_: sys.exit(7))
os.path.exists(sys.argv[1])' "$N.file"
    begin perl -e '$SIG{ALRM} = sub { exit 7 }; open F, "<", $ARGV[0]' "$N.dir/f"
    kill -ALRM "${PIDS[@]:1}"
    ends_with 2 7 ''
    ends_with 3 7 ''
    wait_until 30 grep -q tick "$S/out1"
    plug 3
    ends_with 0 0 ''
    ends_with 1 0 old
}

# Calls wait while their names are made, removed, moved, or get another type. $1 begins the outage.
calls_see_what_has_changed() {
    local name open='import os, sys; print(os.fstat(os.open(sys.argv[1], eval(sys.argv[2]))).st_size)'
    for name in gone to_dir to_link; do write_on 1 "$T.$name" old; done
    mkdir "$M1/$T.to_file" "$M1/$T.dir/moves"
    write_on 1 "$T.dir/moves/f" moved
    wait_until 60 file_is 3 "$T.dir/moves/f" moved
    stat "$N".* >/dev/null
    "$1"
    begin cat "$N.made"
    begin cat "$N.made"
    begin stat "$N.gone"
    begin cat "$N.to_dir/f"
    begin cat "$N.to_file"
    begin readlink -v "$N.to_link"
    begin cat "$N.moved/f"
    begin python3 -I -c "$open" "$N.made" os.O_NOFOLLOW
    begin python3 -I -c "$open" "$N.made" 'os.O_NOFOLLOW | os.O_PATH'
    begin env -C "$M3" stat -c %F "$T.missing"
    rm -d "$M1/$T".{gone,to_dir,to_link,to_file}
    mkdir "$M1/$T.to_dir"
    for name in made to_dir/f to_file; do write_on 1 "$T.$name" "new $name"; done
    ln -s target "$M1/$T.to_link"
    mv "$M1/$T.dir/moves" "$M1/$T.moved"
    "${@:2}"
    plug 3
    ends_with 0 0 'new made'
    ends_with 1 0 'new made'
    ends_with 2 1 'No such file'
    ends_with 3 0 'new to_dir/f'
    ends_with 4 0 'new to_file'
    ends_with 5 0 target
    ends_with 6 0 moved
    ends_with 7 0 9
    ends_with 8 0 9
    ends_with 9 1 'No such file'
}

@test "calls that have waited see what has changed, if Linux had cached the names" {
    calls_see_what_has_changed cut_off true
}

@test "they do after a start" {
    calls_see_what_has_changed start_cut_off true
}

@test "they do if the daemon cannot see them" {
    calls_see_what_has_changed start_in_container true
}

restart_twice() {
    on 3 restart HUP --timeout 1s
    wait_until 60 is_offline
    on 3 restart HUP --timeout 1s
    wait_until 60 is_offline
    crowd_ends "$N.made"
}

@test "they do after restarts of the daemon, which make no trap either" {
    needs_linux 6.9 "resending of requests"
    calls_see_what_has_changed start_cut_off restart_twice
}

@test "they do on an ordinary user's mount" {
    local meanwhile=true
    ! linux_is_at_least 6.9 || meanwhile=restart_twice
    calls_see_what_has_changed start_as_user "$meanwhile"
}

# count_under LOCK: a job takes the lock on member 3. When $S/go exists, it adds 1 to a file.
count_under() {
    local out=$S/out${#PIDS[@]}
    setsid -w flock "$1" sh -c 'echo held; until [ -e "$0" ]; do sleep 0.1; done
        n=$(cat "$1"); echo $((n + 1)) >"$1"' "$S/go" "$N.count" &>"$out" 3>&- &
    PIDS+=($!)
    wait_until 60 grep -qx held "$out"
}

has_cat_waiting() { grep -q request_wait "/proc/$(pgrep -fx "cat $N.count")/stack"; }

@test "a job whose lock outlasts the outage waits in its read, and goes on" {
    wait_until 60 write_on 3 "$T.count" 5
    count_under "$N.lock"
    cut_off
    touch "$S/go"
    wait_until 30 has_cat_waiting
    plug 3
    ends_with 0 0 ''
    everywhere "$T.count" 6
}

@test "a job that loses its lock fails in its read, and other programs wait on" {
    set_session_ttl 6s
    member_end 3 # its session has been kept alive for an hour
    members_start 3
    wait_until 60 write_on 3 "$T.count" 5
    count_under "$N.lock"
    count_under "$M3/.quorum/locks/$T"
    cut_off
    touch "$S/go"
    begin cat "$N.file"
    ends_with 0 any "$TIMED_OUT"
    ends_with 1 any "$TIMED_OUT"
    plug 3
    ends_with 2 0 old
    everywhere "$T.count" 5
}
