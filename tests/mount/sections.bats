#!/usr/bin/env bats
# A lock guards the other files too. cluster/programs.bats has holders on several members.
# shellcheck disable=SC2016 # texts for other shells
load ../lib/harness
load ../lib/linger
setup_file() {
    root_file || return
    export QUORUMFS_FAILPOINTS="fs.commit.fail=while:$QFS_ROOT/fail"
    may_stop_timed_commits
    daemon_start && allow_restarts
}
teardown_file() { unmount_file; }
setup() { started=() && enter_test; }
teardown() {
    rm -f "$QFS_ROOT/fail"
    kill "${started[@]}" 2>/dev/null || true
    leave_test
}

KINDS=(flock fcntl named named_open)

# takes ACTOR KIND: an exclusive lock by descriptor 9, for which it waits.
takes() {
    local named=$MNT/.quorum/locks/${T##*/}
    case $2 in
        flock) "$1" open 9 "$T/lock" +c && "$1" flockw 9 x ;;
        fcntl) "$1" open 9 "$T/lock" +c && "$1" lockw 9 w ;;
        named) "$1" open 9 "$named" r && "$1" flockw 9 x ;;
        named_open) "$1" open 9 "$named" w ;;
    esac
}

# asks ACTOR KIND HOW: changes that lock to s or u.
asks() {
    if [ "$2" = fcntl ]; then "$1" lock 9 "${3/s/r}"; else "$1" flock 9 "$3"; fi
}

next_holder_reads() { # next_holder_reads KIND FILE TEXT
    takes N "$1"
    N get "$T/$2"
    same "$2 under the next lock of $1" "$(said)" "$3"
    N close 9
}

begin() {
    actor_start A setsid
    actor_start N setsid
}

@test "what was begun under a lock is committed before its close: a content, edits, lines, a new file" {
    local kind
    begin
    for kind in "${KINDS[@]}"; do
        put whole old
        put edited 'an old one'
        put log 1
        put emptied old
        takes A "$kind"
        A open 3 whole wt
        A write 3 new
        A open 4 edited w
        A pwrite 4 3 odd
        A open 5 log wa
        A write 5 2
        A open 6 "new-$kind" wc
        A write 6 made
        A open 7 emptied wt
        A close 9
        next_holder_reads "$kind" whole new
        holds edited 'an odd one'
        holds log 12
        holds "new-$kind" made
        holds emptied ''
        A write 3 er
        for fd in 3 4 5 6 7; do A close $fd; done
        holds whole newer
    done
}

@test "so it is before an unlock, and before the lock becomes a shared one" {
    local kind how
    begin
    for kind in flock fcntl named; do
        for how in u s; do
            put f old
            A open 3 f wt
            takes A $kind
            A write 3 "$kind $how"
            asks A $kind $how
            holds f "$kind $how"
            A close 3
            A close 9
        done
    done
}

@test "so it is when the holder removes or replaces the lock file, which lets the next one in" {
    local kind how
    begin
    for kind in flock fcntl; do
        for how in unlink rename; do
            put f old
            put spare ''
            takes A $kind
            A open 3 f wt
            A write 3 "$kind $how"
            if [ $how = unlink ]; then A unlink lock; else A rename spare lock; fi
            next_holder_reads $kind f "$kind $how"
            A close 3
            A close 9
        done
    done
}

@test "lines that were appended under a lock are committed, also behind older ones" {
    no_timed_commits
    begin
    put log 1
    A open 3 log wa
    A write 3 2
    takes A flock
    A write 3 3
    A close 9
    next_holder_reads flock log 123
}

@test "a program that leaves its files to its exit loses no update" {
    local kind
    for kind in lockf flock; do
        put count 0
        within 120 python3 -B "$BATS_TEST_DIRNAME/../programs/counters.py" exit $kind 10 "$T" "$T"
        holds count 20
    done
}

@test "nor does one that closes after its unlock, or has opened the file before its lock" {
    local way
    for way in late early; do
        put count 0
        within 120 python3 -B "$BATS_TEST_DIRNAME/../programs/counters.py" $way flock 10 "$T" "$T"
        holds count 20
    done
}

@test "the output of a job is committed, although a shell has opened it and keeps it open" {
    local locker
    mkfifo "$S/go"
    begin
    for locker in "flock:flock lock" "named:$QUORUMFS lock ${T##*/} --mount $MNT --"; do
        dash -c "{ ${locker#*:} sh -c '/bin/echo -n job; :'; echo >$S/go; read -r _ <$S/go; } >>${locker%%:*}" 3>&- &
        started+=($!)
        read -r _ <"$S/go"
        next_holder_reads "${locker%%:*}" "${locker%%:*}" job
        echo >"$S/go"
        wait $!
    done
}

@test "so is what a child of the holder is writing, but not what a neighbour in its session is" {
    needs_quorumfs
    put child old
    put neighbour old
    actor_start A
    actor_start B
    takes A fcntl
    actor_fork A C
    C open 3 child wt
    C write 3 new
    B open 3 neighbour wt
    B write 3 half
    asks A fcntl u
    holds child new
    holds neighbour old
}

@test "a file that was being written before the lock stays private, as all do under a shared lock" {
    local kind
    needs_quorumfs
    put f old
    put g old
    begin
    A open 3 f wt
    A write 3 begun
    for kind in "${KINDS[@]}"; do
        takes A "$kind"
        A write 3 more
        A close 9
        next_holder_reads "$kind" f old
    done
    A open 9 lock r
    A flockw 9 s
    A open 4 g wt
    A write 4 half
    A flock 9 u
    holds g old
}

@test "the end of an inner lock leaves alone what was begun under the outer one" {
    needs_quorumfs
    put outer old
    put inner old
    begin
    takes A flock
    A open 3 outer wt
    A write 3 new
    A open 8 second +c
    A lock 8 w
    A open 4 inner wt
    A write 4 new
    A lock 8 u
    holds inner new
    holds outer old
    asks A flock u
    holds outer new
}

@test "a killed holder publishes no half of a content, and the next holder finds its lines" {
    local kind
    needs_quorumfs
    allow_log 'are dropped'
    actor_start N setsid
    for kind in "${KINDS[@]}"; do
        put f old
        put log 1
        actor_start A setsid
        takes A "$kind"
        A open 20 f wt
        A write 20 half
        A open 21 log wa
        A write 21 2
        kill -TERM "${ACTOR_PID[A]}"
        next_holder_reads "$kind" log 12
        wait_until 10 actor_is_gone A
        holds f old
    done
}

@test "a commit that fails is told by the unlock and by the writer's next calls, and the lock ends" {
    local kind
    needs_quorumfs
    needs_failpoints
    put f old
    begin
    for kind in flock fcntl named; do
        takes A $kind
        A open 3 f wt
        A write 3 new
        touch "$QFS_ROOT/fail"
        if [ $kind = fcntl ]; then A fails ETIMEDOUT lock 9 u; else A fails ETIMEDOUT flock 9 u; fi
        rm "$QFS_ROOT/fail"
        next_holder_reads $kind f old
        A fails ETIMEDOUT write 3 rest
        A fails ETIMEDOUT close 3
        A close 9
    done
    expect_log 'commit of ".*/f" .* failed: timed out'
    holds f old
}

@test "such a commit is unfinished: watchers hear of the close only when it comes" {
    put f old
    begin
    takes A flock
    A open 3 f wt
    A write 3 new
    watch "$S/events" -m -e close_write,create --format '%e %f' .
    asks A flock u
    holds f new
    mkdir before
    A close 3
    wait_until 10 grep -qx 'CLOSE_WRITE,CLOSE f' "$S/events"
    same "the first event" "$(grep -m1 -v ' lock$' "$S/events")" 'CREATE,ISDIR before'
}

@test "a descriptor from before the lock reads what the last holder has written" {
    local kind
    begin
    for kind in "${KINDS[@]}"; do
        put f 'old old'
        N open 3 f r
        N open 4 f +
        N pread 4 0 4
        takes A "$kind"
        A open 3 f w
        A pwrite 3 0 'new new'
        A close 9
        takes N "$kind"
        N read 3 99
        same "by an unused descriptor" "$(said)" 'new new'
        N pread 4 4 99
        same "in the middle" "$(said)" new
        N close 3
        N close 4
        N close 9
        A close 3
    done
}

@test "a holder that is reading a file through keeps its version, and so does a stranger" {
    needs_quorumfs
    put f 'old old'
    begin
    A open 3 f r
    A read 3 4
    N open 3 f r
    put f 'new new'
    takes A flock
    A read 3 99
    same "the holder's rest" "$(said)" old
    N read 3 99
    same "the stranger's" "$(said)" 'old old'
}

@test "a restart of the daemon forgets neither what was begun under a lock, nor what before" {
    local kind
    needs_quorumfs
    cd /
    begin
    for kind in "${KINDS[@]}"; do
        put "$T/before" old
        put "$T/under" old
        A open 3 "$T/before" wt
        A write 3 half
        A open 4 "$T/under" wt
        actor_fork A "H_$kind"
        takes "H_$kind" "$kind"
        "H_$kind" write 4 new
        restart HUP
        "H_$kind" close 9
        next_holder_reads "$kind" under new
        holds "$T/before" old
        "H_$kind" exit
        A close 3
        A close 4
    done
}
