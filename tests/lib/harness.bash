# What every test of the mounted tree shares: start and stop of the program, the checks after each test, and clean-up that happens
# however the test ends. Loaded by the .bats files:
#
#     load ../lib/harness
#     setup_file() { mount_file; }        # one fresh mount for the file: $QFS_ROOT, $DIR, $MNT
#     teardown_file() { unmount_file; }
#     setup() { enter_test; }             # a fresh directory $T on the mount, and into it; $S is one beside the mount
#     teardown() { leave_test; }          # fails the test on unexpected log lines, sanitizer reports or a dead daemon
#
# From the environment: QUORUMFS the program; QFS_TESTBIN the programs of tests/lib; QFS_TIME_SCALE says how slow the build is;
# QFS_TEST_ON=tmpfs mounts a tmpfs instead (tests of plain POSIX behaviour must pass there: it tests the tests);
# QFS_TEST_FAILPOINTS: failpoints of every daemon, beside those that a test sets.
# QFS_TEST_UMASK and QFS_TEST_UID: how the commands given to `x` are run. QFS_LONG=1 is the hunt; QFS_SEED the seed of all that is random.
# QFS_TIMED=1 is for the cases with the tag `timed`: the program then has its own timeouts.

QFS_LIB=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
: "${QFS_TEST_ON:=quorumfs}" "${QFS_TIME_SCALE:=1}" "${QFS_TEST_UMASK:=022}" "${QFS_TEST_UID:=0}" "${QFS_TESTBIN:?names the directory of the test programs}"
: "${TMPDIR:=/tmp}" "${QFS_SEED:=1}"
RANDOM=$QFS_SEED
export QFS_SEED QFS_TEST_ON QFS_TIME_SCALE QFS_TEST_UMASK QFS_TEST_UID QFS_TESTBIN QUORUMFS
[ "$QFS_TEST_ON" = tmpfs ] || : "${QUORUMFS:?names the program}"

. "$QFS_LIB/cleanup.bash"
. "$QFS_LIB/actor.bash"
. "$QFS_LIB/trace.bash"

# ---- Conditions and verdicts --------------------------------------------------------------------------------------------------

# A deadline only ends what hangs. It is PATIENCE seconds at least, and is multiplied by STRETCH: a sanitizer makes all slow, and in a build
# without one, ten tests share two processors.
PATIENCE=30
STRETCH=$((QFS_TIME_SCALE > 4 ? QFS_TIME_SCALE : 4))

fail() {
    printf '%s\n' "$*" >&2
    return 1
}

# wait_until SECONDS COMMAND...: until it succeeds. It shows that something happens, never that it happens soon.
wait_until() {
    local seconds=$(($1 > PATIENCE ? $1 : PATIENCE))
    local end=$((SECONDS + seconds * STRETCH + 1)) polls=0
    shift
    until "$@" >/dev/null 2>&1; do
        ((SECONDS <= end)) || { fail "gave up waiting for: $*"; return 1; }
        nap_after $((polls++))
    done
}

# becomes WHAT EXPECTED COMMAND...: what the command says is that in the end.
becomes() {
    local what=$1 expected=$2 end=$((SECONDS + PATIENCE * STRETCH)) seen polls=0
    shift 2
    while :; do
        seen=$("$@") || true
        [ "$seen" != "$expected" ] || return 0
        ((SECONDS <= end)) || break
        nap_after $((polls++))
    done
    same "$what" "$seen" "$expected"
}

# nap [SECONDS]: by default a fiftieth of a second, without a process for it. A guest, where looking is dear, sets QFS_NAP to more.
nap() {
    [ -n "${QFS_SILENCE:-}" ] || exec {QFS_SILENCE}<> <(:)
    read -r -t "${1:-${QFS_NAP:-0.02}}" -u "$QFS_SILENCE" || true
}

# nap_after POLLS: a poll often starts a program, which takes the processors from the other tests. So
# polls become rarer after the first tries, except in the tests that measure times.
nap_after() {
    if (($1 < 2)) || [ -n "${QFS_TIMED:-}${QFS_NAP:-}" ]; then nap; elif (($1 < 5)); then nap 0.06; else nap 0.2; fi
}

within() { # within SECONDS COMMAND...: runs a program, and kills it when it hangs
    local seconds=$((($1 > PATIENCE ? $1 : PATIENCE) * STRETCH))
    shift
    timeout -k 2 $seconds "$@"
}

in_hunt() { [ -n "${QFS_LONG:-}" ]; }
is_timed() { [ -n "${QFS_TIMED:-}" ]; }

# rounds_of EVERYDAY LONG: how often a test repeats what is a matter of chance.
rounds_of() { if in_hunt; then echo "$2"; else echo "$1"; fi; }

ms_since() { echo $((($(date +%s%N) - $1) / 1000000)); } # ms_since "$(date +%s%N)"

waits() { # waits PID: it waits for an answer of ours
    wait_until 5 grep -qs request_wait "/proc/$1/wchan" "/proc/$1/stack" # Linux 5.10 has no wchan
}

same() { # same WHAT SEEN EXPECTED
    [ "$2" = "$3" ] || fail "$1: expected '$3', seen '$2'"
}

holds() { # holds FILE TEXT: the file's content is exactly that (printf escapes; no newline added)
    cmp -s "$1" <(printf "$2") || fail "$1: expected $(printf "$2" | od -An -c | head -3), seen $(od -An -c "$1" | head -3)"
}

# What a process of another session sees, to whom pending files and edits are hidden.
others_see() { # others_see FILE TEXT: a process of another session reads exactly that
    local seen
    seen=$(setsid -w cat "$1" && echo .) || { fail "$1 cannot be read in another session"; return 1; }
    [ "$seen" = "$(printf "$2"; echo .)" ] || fail "$1 in another session: expected '$2', seen '${seen%.}'"
}

others_miss() { # the name does not exist for a process of another session
    ! setsid -w test -e "$1" || fail "$1 exists in another session"
}

absent() {
    [ ! -e "$1" ] && [ ! -L "$1" ] || fail "$1 is there"
}

# shellcheck disable=SC2034
TIMED_OUT='imed out' # GNU's coreutils say "Connection timed out", and uutils says "Timed out"

# fails_with TEXT COMMAND...: the command fails and says TEXT (say, "File exists").
fails_with() {
    local text=$1 out
    shift
    if out=$("$@" 2>&1); then
        fail "did not fail: $*"
    elif [[ $out != *"$text"* ]]; then
        fail "$*: expected '$text', seen '$out'"
    fi
}

# The daemon commits appends and locked files after a second. A case that needs each commit at a
# certain step calls no_timed_commits, and its file calls may_stop_timed_commits before its daemons start.
may_stop_timed_commits() {
    export QFS_TEST_FAILPOINTS=${QFS_TEST_FAILPOINTS:+$QFS_TEST_FAILPOINTS,}fs.commit.no_rest=while:$BATS_FILE_TMPDIR/no_rest
}
no_timed_commits() { touch "$BATS_FILE_TMPDIR/no_rest"; }
resume_timed_commits() { rm -f "$BATS_FILE_TMPDIR/no_rest"; }

needs_quorumfs() { # for what tmpfs does not have
    [ "$QFS_TEST_ON" = quorumfs ] || skip "says nothing about $QFS_TEST_ON"
}

needs_failpoints() {
    [ "${QFS_FAILPOINTS:-1}" = 1 ] || skip "built without failpoints"
}

# let_users_mount: without udev, /dev/fuse is only for root. This covers it with one that all may open,
# until the mount namespace of lib/alone.sh ends.
let_users_mount() {
    local place=$QFS_ROOT/devices
    [ "$(stat -c %a /dev/fuse)" != 666 ] || return 0
    [ -n "${QFS_ALONE:-}" ] || skip "other users cannot open /dev/fuse, and lib/alone.sh does not run this test"
    mkdir "$place" && mount -t tmpfs none "$place" && mknod -m 666 "$place/fuse" c 10 229 &&
        mount --bind "$place/fuse" /dev/fuse && umount "$place"
}

linux_is_at_least() { printf '%s\n' "$1" "$(uname -r)" | sort -VC; }

needs_linux() { # needs_linux VERSION FEATURE
    linux_is_at_least "$1" || skip "Linux before $1 has no $2"
}

needs_calls() {
    [[ ${QFS_TEST_FAILPOINTS:-} != *fs.call.fo* ]] || skip "the daemon cannot see system calls"
}

# A container has that. A mount that 0.11.0 makes there truncates in OPEN: see releases/kept.bats.
has_own_pids() { [[ $(readlink /proc/self/ns/pid) != 'pid:[4026531836]' ]]; }

needs_shared_mappings() { needs_linux 6.6 "shared mappings with direct I/O"; }

# events_of STREAM: the lines of a stream up to now, as far as the member has come with them: what is missing comes later.
events_of() {
    within 30 python3 -c '
import os, select, sys
fd = os.open(sys.argv[1], os.O_RDONLY | os.O_NONBLOCK)
quiet = 0
while quiet < 2: # there is nothing to read twice, after the feed has had a moment to look
    try:
        os.write(1, os.read(fd, 65536))
        quiet = 0
    except BlockingIOError:
        select.select([fd], [], [], 0.15)
        quiet += 1' "$1"
}

# watch OUT ARGUMENT...: starts inotifywait, and returns when it has all its watches. Its pid is added to the array `started`.
watch() {
    local out=$1
    shift
    rm -f "$out.err" # what an earlier watcher has said there must not count
    inotifywait "$@" >"$out" 2>"$out.err" 3>&- 9>&- &
    started+=($!)
    wait_until 10 grep -q 'Watches established' "$out.err"
}

# ---- Revisions ------------------------------------------------------------------------------------------------------------------

rev() {
    local r=0
    [ "$QFS_TEST_ON" != quorumfs ] || read -r r <"$MNT/.quorum/revision"
    echo "$r"
}

# x TEXT: runs a piece of shell as the user, with the umask and by the shell ($QFS_SHELL) of this run.
x() {
    local as=()
    [ "$QFS_TEST_UID" = 0 ] || as=(setpriv --reuid="$QFS_TEST_UID" --regid="$QFS_TEST_UID" --clear-groups)
    (umask "$QFS_TEST_UMASK" && exec "${as[@]}" "${QFS_SHELL:-bash}" -c "$1") 3>&-
}

# put FILE TEXT: one commit by that user; printf escapes, no newline added.
put() { x "printf '$2' > '$1'"; }

# expect_revisions N TEXT: the piece of shell succeeds and takes exactly N revisions.
expect_revisions() {
    local before after
    before=$(rev)
    x "$2" || { fail "exit status $?: $2"; return 1; }
    after=$(rev)
    [ "$QFS_TEST_ON" != quorumfs ] || ((after - before == $1)) || fail "took $((after - before)) revisions, expected $1: $2"
}

# in_bash_and_dash COMMAND...: the shells differ in how they juggle descriptors.
in_bash_and_dash() {
    QFS_SHELL=bash "$@" && QFS_SHELL=dash "$@"
}

# fact FILE NAME: user.quorum.NAME of a file.
fact() { getfattr --absolute-names --only-values -n "user.quorum.$2" "$1"; }

# setting_of FILE NAME: the value of a `name: value` line.
setting_of() { sed -n "s/^$2: *//p" "$1"; }

# ---- The daemon -----------------------------------------------------------------------------------------------------------------

# What is asked again and again needs no process of its own.

mounted() {
    local mounts
    mapfile -t mounts </proc/self/mountinfo && [[ ${mounts[*]} == *" ${1:-$MNT} "* ]]
}

daemon_pid() { cat "${1:-$MNT}.pid"; }

daemon_alive() {
    local pid
    read -r pid <"${1:-$MNT}.pid" && process_runs "$pid"
} 2>/dev/null

check_machine() {
    local why=
    [ -c /dev/fuse ] || why="there is no /dev/fuse: load the fuse module, or start the container with --device /dev/fuse"
    [ "$(id -u)" = 0 ] || [ -n "${QFS_GUEST:-}" ] || why="the tests mount filesystems: run them as root"
    [[ $TMPDIR != *[[:space:]]* ]] || why="TMPDIR is \"$TMPDIR\": the tests need a path without spaces"
    [ -z "$why" ] || fail "$why"
}

# The check for leaks takes a third of the time of a short command. So the everyday run checks only
# the daemons, whose subshells call check_leaks. The hunt checks every process.
NO_LEAK_CHECK=detect_leaks=0:malloc_context_size=0:
check_leaks() { ASAN_OPTIONS=${ASAN_OPTIONS//"$NO_LEAK_CHECK"/}; }

# daemon_launch [OPTION...]: starts `quorumfs mount $DIR $MNT -f` in the background. $MNT.pid, .log and .exit are about it.
daemon_launch() {
    mounted || mkdir -p "$MNT"
    rm -f "$MNT.exit" "$MNT.pid"
    (
        set +e
        umask 022
        check_leaks
        [ -z "${QFS_TEST_FAILPOINTS-}" ] || export QUORUMFS_FAILPOINTS=$QFS_TEST_FAILPOINTS${QUORUMFS_FAILPOINTS:+,$QUORUMFS_FAILPOINTS}
        [ "${QFS_FAILPOINTS:-1}" = 1 ] || unset QUORUMFS_FAILPOINTS # such a build would warn of the name
        # A background process of a script ignores Ctrl-C unless it is told not to.
        ${QFS_IN:+nsenter --net="$QFS_IN"} env --default-signal=INT,QUIT \
            "$QUORUMFS" mount "$DIR" "$MNT" -f "$@" </dev/null >>"$MNT.log" 2>&1 &
        echo $! >"$MNT.pid.new"
        mv "$MNT.pid.new" "$MNT.pid"
        wait $!
        echo $? >"$MNT.exit"
    ) 3>&- >/dev/null 2>&1 &
    wait_until 5 test -s "$MNT.pid"
}

# A dead mount that is being replaced is mounted, too, and for an instant there is none: only a living one has this file.
daemon_ready_or_dead() { { mounted && timeout 5 stat "$MNT/.quorum/revision"; } || [ -e "$MNT.exit" ]; }

# daemon_start [OPTION...]: ... and waits until the tree is usable.
daemon_start() {
    if [ "$QFS_TEST_ON" = tmpfs ]; then
        mkdir -p "$MNT" && mount -t tmpfs -o mode=755 none "$MNT" && return
    fi
    daemon_launch "$@" || return 1
    wait_until 20 daemon_ready_or_dead || { daemon_threads >&2; cat "$MNT.log" >&2; return 1; }
    [ ! -e "$MNT.exit" ] && mounted || { cat "$MNT.log" >&2; fail "the daemon did not start: exit status $(cat "$MNT.exit" 2>/dev/null)"; return 1; }
}

# daemon_threads: what each thread of the daemon is doing, for a failure that may not come again.
daemon_threads() {
    local pid task
    pid=$(daemon_pid) || return 0
    for task in "/proc/$pid/task"/*; do
        echo "thread $(cat "$task/comm" 2>/dev/null): $(cat "$task/wchan" 2>/dev/null) $(grep State "$task/status" 2>/dev/null)"
    done
    ! command -v gdb >/dev/null || timeout 30 gdb -p "$pid" -batch -ex 'thread apply all bt 12' 2>/dev/null | grep -E '^(#|Thread)' | cut -c 1-160
}

daemon_gone() { # daemon_gone [STATUS]: waits for the end of the process and checks its exit status
    wait_until 20 test -s "$MNT.exit" || { daemon_threads >&2; return 1; }
    same "exit status of the daemon" "$(cat "$MNT.exit")" "${1:-0}"
}

# unmount MOUNTPOINT [COMMAND that runs it elsewhere...]: umount is refused until a process that was killed has ended.
unmount() { wait_until 10 "${@:2}" timeout 60 umount "$1"; }

# daemon_stop: a clean end by umount.
daemon_stop() {
    cd "$QFS_ROOT" || return 1
    unmount "$MNT" || return 1
    [ "$QFS_TEST_ON" = tmpfs ] || daemon_gone 0
}

# catches_sigterm PID: it can be ended in order, or has come to its end.
catches_sigterm() { [ ! -e "/proc/$1/status" ] || (((0x$(awk '/^SigCgt:/ { print $2 }' "/proc/$1/status") >> 14) & 1)); }

# daemon_end: a mount in use cannot be unmounted. SIGTERM ends it all the same.
daemon_end() {
    cd "$QFS_ROOT" || return 1
    kill -TERM "$(daemon_pid)"
    daemon_gone 0
    ! mounted || umount -l "$MNT"
}

daemon_kill() { # kill -9, and takes the dead mount away
    cd "$QFS_ROOT" || return 1
    kill -9 "$(daemon_pid)"
    daemon_gone 137
    umount -l "$MNT"
}

# ---- The log --------------------------------------------------------------------------------------------------------------------

# allow_log REGEX: errors and warnings that match are expected until the end of this case. In
# setup_file, that holds for all cases.
allow_log() {
    local file=$QFS_ROOT/allowed
    ! in_a_case || file+=$BATS_TEST_NUMBER
    printf '%s\n' "$1" >>"$file"
}

in_a_case() { ((${BATS_TEST_NUMBER:-0} > 0)); } # outside one, newer releases of bats set it to -1

# After the last case, the lines that no teardown has checked can be from any case.
allowed_in_log() {
    if ! in_a_case; then
        cat "$QFS_ROOT"/allowed*
    else
        cat "$QFS_ROOT/allowed"
        [ ! -e "$QFS_ROOT/allowed$BATS_TEST_NUMBER" ] || cat "$QFS_ROOT/allowed$BATS_TEST_NUMBER"
    fi
}

# allow_busy_machine: these warnings can be true of a sound program that gets no processor for a while.
allow_busy_machine() {
    allow_log 'replica: the disk of the data directory is slow or hangs'
    allow_log 'replica: this member has lost the majority'
    allow_log 'peer: (member [0-9]+ at|the connection of member)'
    allow_log 'replica: stopping with requests that were not answered in time'
}

# expect_log REGEX: waits for such a line, which is then no surprise.
expect_log() {
    wait_until 5 grep -Eq -- "$1" "$MNT.log" || { fail "no log line matches: $1"; tail -5 "$MNT.log" >&2; return 1; }
    allow_log "$1"
}

# log_check [DIRECTORY]: fails when a daemon of this file (whose log is there) logged an error or a warning since the last check that nobody expected.
log_check() {
    local log seen new bad rc=0
    for log in "${1:-$QFS_ROOT}"/*.log; do
        [ -e "$log" ] || continue
        seen=0
        [ ! -e "$log.seen" ] || read -r seen <"$log.seen"
        mapfile -t -s "$seen" new <"$log"
        echo $((seen + ${#new[@]})) >"$log.seen"
        [[ ${new[*]} =~ (error|warning):|Assertion|Sanitizer ]] || continue
        bad=$(printf '%s\n' "${new[@]}" | grep -E '(^|: )(error|warning): |Assertion|Sanitizer' | grep -Evf <(allowed_in_log)) || true
        [ -z "$bad" ] || { fail "unexpected in the log: $bad"; rc=1; }
    done
    for log in "$QFS_ROOT"/sanitizer*; do
        [ -e "$log" ] || continue
        fail "a sanitizer has reported in $log: $(cat "$log")" || rc=1 # it is empty if the disk is full
        rm -f "$log"
    done
    return $rc
}

# ---- Files and tests ------------------------------------------------------------------------------------------------------------

# root_file: the temporary directory of a file of tests, which a guard removes, with all mounts and processes, whatever happens.
root_file() {
    TMPDIR=$(realpath -e -- "$TMPDIR") || return 1 # as the kernel lists mounts
    check_machine || return 1
    QFS_ROOT=$(mktemp -d "$TMPDIR/quorumfs-test.XXXXXX")
    chmod 755 "$QFS_ROOT"
    mkdir "$QFS_ROOT/bin"
    cp "$QFS_TESTBIN"/* "$QFS_ROOT/bin/" # where any user may run them
    DIR=$QFS_ROOT/data MNT=$QFS_ROOT/mnt PATH=$QFS_ROOT/bin:$PATH
    printf '%s\n' '^$' 'reads the old content of' >"$QFS_ROOT/allowed" # the second one is about a test's script, not the daemon
    allow_log 'gave up reading' # that is about a test's program, too
    ! has_own_pids || allow_log 'an older release has made this mount, so sendfile'
    allow_log 'commit: writes to .* are dropped' # tests kill writers, and check the errors of calls
    # A sanitizer's report is a file, so that it is found whoever made it.
    # In the preset asan, undefined behaviour is an illegal instruction.
    ASAN_OPTIONS="log_path=$QFS_ROOT/sanitizer:exitcode=99:handle_sigill=1:${ASAN_OPTIONS:-}"
    UBSAN_OPTIONS="log_path=$QFS_ROOT/sanitizer:print_stacktrace=1:${UBSAN_OPTIONS:-}"
    TSAN_OPTIONS="log_path=$QFS_ROOT/sanitizer:exitcode=99:${TSAN_OPTIONS:-}"
    # libfuse 3.14 copies the path of an ordinary user's mount, once, and fuse_session_destroy does
    # not free it. Only fuse_session_unmount does, which would also unmount another mount at that path.
    echo 'leak:^fuse_session_mount$' >"$QFS_ROOT/known-leaks"
    LSAN_OPTIONS="suppressions=$QFS_ROOT/known-leaks:print_suppressions=0:${LSAN_OPTIONS:-}"
    export QFS_ROOT DIR MNT PATH ASAN_OPTIONS UBSAN_OPTIONS TSAN_OPTIONS LSAN_OPTIONS
    in_hunt || ASAN_OPTIONS=$NO_LEAK_CHECK$ASAN_OPTIONS
    if is_timed; then
        # What a slow build needs longer for is no timeout. (QFS_TIMEOUTS=wanted: for tests that are about what comes of one.)
        [ "$QFS_TIME_SCALE" = 1 ] || [ "${QFS_TIMEOUTS:-}" = wanted ] || export QUORUMFS_TIMEOUT=$((5 * QFS_TIME_SCALE))s
    else
        export QUORUMFS_TIMEOUT=60s
        allow_busy_machine
    fi
    guard $$ bash "$QFS_LIB/cleanup.bash" "$QFS_ROOT" </dev/null >/dev/null 2>&1 3>&-
}

mount_file() {
    root_file && daemon_start "$@"
}

left_behind() { # processes and mounts that name our directory; guard waits for this very process
    grep " $QFS_ROOT" /proc/self/mountinfo
    pgrep -af -- "$QFS_ROOT" | grep -Ev "^[0-9]+ ([^ ]*/)?guard |cleanup.bash|pgrep"
}

# nothing_left: everything of this file is gone; else says what is left, takes it away, and fails.
nothing_left() {
    local left
    [ -n "${QFS_ROOT:-}" ] || return 0 # root_file has failed, and every process would match
    wait_until 2 eval 'left=$(left_behind); [ -z "$left" ]' 2>/dev/null || true
    cleanup "$QFS_ROOT"
    [ -z "$left" ] || fail "left behind: $left"
}

unmount_file() {
    local rc=0
    cd / || return 1
    if mounted; then daemon_stop || rc=1; fi
    log_check || rc=1
    nothing_left || rc=1
    return $rc
}

# enter_test: a directory of its own. A daemon that an earlier test lost is replaced, so that one failure stays one.
enter_test() {
    if [ "$QFS_TEST_ON" = quorumfs ] && ! { daemon_alive && timeout 30 stat "$MNT"; } >/dev/null 2>&1; then
        force_unmount "$MNT"
        DIR=$(mktemp -d "$QFS_ROOT/data.XXXXXX")
        daemon_start || return 1
    fi
    T=$MNT/t$BATS_TEST_NUMBER S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir -p "$T"
    mkdir -m 1777 "$S"
    [ "$QFS_TEST_UID" = 0 ] || chown "$QFS_TEST_UID:$QFS_TEST_UID" "$T"
    cd "$T" || return 1
    umask "$QFS_TEST_UMASK"
}

leave_test() {
    local rc=0
    resume_timed_commits
    actors_end
    cd / || return 1
    within 60 rm -rf "$T" || { fail "the test's directory was not removed: status $?"; rc=1; }
    [ "$QFS_TEST_ON" = tmpfs ] || daemon_alive || { fail "the daemon is gone: exit status $(cat "$MNT.exit"), its log ends: $(tail -3 "$MNT.log")"; rc=1; }
    log_check || rc=1
    return $rc
}
