#!/usr/bin/env bats
# Each command that ends a user's command does so with SIGTERM and then SIGKILL, for all descendants.
# shellcheck disable=SC2016 # the inner shells expand it
load ../lib/harness
load ../lib/commands
setup_file() {
    mount_file
    install "$QUORUMFS" "$QFS_ROOT/program"
}
teardown_file() { unmount_file; }
setup() {
    enter_test
    echo 1 >conf
    cd "$S" || return 1
    : >begun
    user=() name=l$BATS_TEST_NUMBER
    # A step notes SIGTERM, and goes on. One is an orphan in a session of its own, and has no descriptor.
    cat >step <<END
exec 2>/dev/null
trap 'echo \$\$ >>$S/termed' TERM
echo \$\$ >>$S/begun
until [ -e $S/end ]; do sleep 0.05; done
END
    cat >job <<END
python3 -c 'import subprocess, sys; subprocess.Popen(sys.argv[1:], start_new_session=True)' sh $S/step
sh $S/step
END
}
teardown() {
    touch "$S/end"
    [ -z "${job:-}" ] || ! process_runs "$job" || kill -9 "$job"
    wait_until 10 none_runs
    ! mounted "$S/suid" || umount -l "$S/suid"
    leave_test
}

# start ARGUMENT...: $job is the process of quorumfs. It returns when both steps run.
start() {
    install -m 666 /dev/null "$S/begun"
    install -m 666 /dev/null "$S/termed"
    "${user[@]}" "$QFS_ROOT/program" "$@" >"$S/out" 2>&1 3>&- </dev/null &
    job=$!
    wait_until 30 eval '[ "$(wc -l <"$S/begun")" = 2 ]'
}

job_ends_with() {
    local status=0
    wait_until 30 eval "! process_runs $job"
    wait "$job" || status=$?
    same "exit status, after: $(<"$S/out")" "$status" "$1"
}

none_runs() {
    local pid
    while read -r pid; do ! process_runs "$pid" || return 1; done <"$S/begun"
}

all_are_ended() {
    none_runs || fail "a process runs on"
    same "who got SIGTERM" "$(sort "$S/termed")" "$(sort "$S/begun")"
}

watches() { start watch "$T" --since "$(($(rev) - 1))" -- "$@"; }

# The job is a user's, and its steps are root's, as under sudo.
under_sudo() {
    mkdir suid home
    mount -t tmpfs -o mode=750,gid=1234 none suid
    install -m 4755 "$(command -v setpriv)" suid/
    chown 1234 home
    chmod 644 job
    sed -i "s,sh $S/step,$S/suid/setpriv --reuid 0 &," job
    user=(setpriv --reuid 1234 --regid 1234 --clear-groups)
}

each_is_named() {
    local pid
    while read -r pid; do
        grep -qF "process $pid (sh) could not be ended: Operation not permitted" "$S/out" || fail "$(<"$S/out")"
    done <"$S/begun"
}

@test "lock ends its job when the lock is lost, also one that announces" {
    start lock "$name" --mount "$MNT" -- "$QUORUMFS" announce "$T/up" v -- sh job
    daemon_kill
    job_ends_with 1
    daemon_start
    all_are_ended
}

@test "lock ends its job when it is killed, and holds the lock until then" {
    start lock "$name" --mount "$MNT" -- sh job
    kill -9 "$job"
    job_ends_with 137
    quorumfs lock "$name" --mount "$MNT" -- true
    all_are_ended
}

@test "announce ends its command if it cannot look after the file" {
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 ends_with 1 'cannot be kept announced' within 30 \
        strace -fo trace -e inject=eventfd2:error=EMFILE "$QUORUMFS" announce "$T/up" v -- sleep 5 3>&-
    absent "$T/up"
}

@test "the command of a killed announce lives on, and so does its file" {
    start announce "$T/up" v -- sh job
    kill -9 "$job"
    job_ends_with 137
    holds "$T/up" 'v\n'
    touch end
    wait_until 10 test ! -e "$T/up"
    holds termed ''
}

@test "watch ends its command before it stops, and after it is killed" {
    watches sh job
    kill "$job"
    job_ends_with 143
    all_are_ended
    watches sh job
    kill -9 "$job"
    job_ends_with 137
    wait_until 10 none_runs
    all_are_ended
}

# The kernel hangs up an orphaned process group with a stopped process when its last link to another
# group of the session ends.
@test "the end of watch's command sends no SIGHUP to a stopped process beside it" {
    echo 'until [ "$(ps -o pgid= -p $PPID)" != "$(ps -o pgid= -p $$)" ]; do sleep 0.05; done; echo >ran; exit 1' >handler
    cat >script <<END
sleep 600 & kill -STOP \$!
until grep -q stopped /proc/\$!/status; do sleep 0.05; done
"$QUORUMFS" watch "$T" --since $(($(rev) - 1)) -- sh $S/handler
grep State /proc/\$!/status >state
kill -9 \$!
END
    within 30 env --default-signal=HUP setsid -w sh script 3>&- || true
    [ -e ran ]
    grep stopped state
}

@test "follow ends a check that takes too long" {
    start follow --once "$T" live --timeout 3s --check "sh $S/job"
    job_ends_with 1
    grep -q 'the check did not end within 3 s' out
    all_are_ended
}

@test "follow ends a reload before it stops, and after it is killed" {
    start follow "$T" live --reload "sh $S/job"
    kill "$job"
    job_ends_with 143
    all_are_ended
    start follow "$T" other --reload "sh $S/job"
    kill -9 "$job"
    job_ends_with 137
    wait_until 10 none_runs
    all_are_ended
}

@test "stop --end-holders ends a holder's descendants" {
    flock "$T/conf" sh -c 'setsid sh step & sh step' 3>&- &>/dev/null &
    wait_until 30 eval '[ "$(wc -l <begun)" = 2 ]'
    quorumfs stop --end-holders 1s "$MNT"
    all_are_ended
    daemon_gone
    daemon_start
}

@test "a daemon that an earlier reload or handler has started lives on" {
    local command="[ -e $S/daemon ] && exec sh $S/job; sleep 600 >/dev/null 2>&1 & echo \$! >$S/daemon" way
    for way in follow watch; do
        rm -f daemon
        { wait_until 30 test -s daemon && echo "$way" >"$T/conf"; } 3>&- &
        if [ $way = watch ]; then watches sh -c "$command"; else start follow "$T" live --reload "$command"; fi
        : >daemon.was && mv daemon daemon.was # so that the way back does not hang
        kill "$job"
        job_ends_with 143
        all_are_ended
        process_runs "$(<daemon.was)"
        cat daemon* | xargs kill
    done
}

@test "a service that the way back has started outlives the timeout of that reload" {
    quorumfs follow --once "$T" live
    echo bad >"$T/conf"
    start follow --once "$T" live --timeout 3s --reload "sh $S/job"
    job_ends_with 1
    holds live/conf '1\n'
    same 'processes that were started' "$(wc -l <begun)" 4
    same 'those that were ended' "$(wc -l <termed)" 3
    service=$(grep -vxFf termed begun)
    process_runs "$service"
    same 'its session' "$(ps -o sid= -p "$service" | xargs)" "$service"
    tail -2 begun | grep -x "$service"
}

@test "lock names the processes of root that it cannot end" {
    under_sudo
    start lock "$name" --mount "$MNT" -- sh job
    daemon_kill
    job_ends_with 1
    daemon_start
    each_is_named
}

@test "a lock that is not lost stays with the processes that cannot be ended" {
    under_sudo
    start lock "$name" --mount "$MNT" -- sh job
    kill -9 "$job"
    job_ends_with 137
    wait_until 30 grep -q "process $(tail -1 begun) " out
    ends_with 75 'held by another' quorumfs lock "$name" --mount "$MNT" --timeout 0 -- true
    touch end
    quorumfs lock "$name" --mount "$MNT" -- true
}

@test "watch names the processes of root that it cannot end, and fails" {
    under_sudo
    watches sh job
    kill "$job"
    job_ends_with 1
    each_is_named
}

@test "a follower names the processes of root that it cannot end, as long as they run" {
    under_sudo
    { wait_until 30 grep -qs 'is in use' out && echo hangs >"$T/conf"; } 3>&- &
    start follow "$T" home/live --state home/state --timeout 3s --reload "! grep -q hangs conf || sh $S/job"
    wait_until 30 eval "quorumfs rollout '$T' | grep 'did not end within 3 s, and process .* could not be ended'"
    each_is_named
    echo 2 >"$T/conf" # it may be a revocation, so it must not wait
    becomes copy 2 cat home/live/conf
    wait_until 30 eval "quorumfs rollout '$T' 2>&1 | tr '\n' ' ' | grep '1 runs it' | grep 'could not be ended'"
    touch end
    wait_until 10 eval "! pgrep -P $job -r S"
    echo 3 >"$T/conf"
    wait_until 30 eval "! quorumfs rollout '$T' 2>&1 | grep 'could not be ended'"
    kill "$job"
    job_ends_with 143
}
