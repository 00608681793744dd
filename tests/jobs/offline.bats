#!/usr/bin/env bats
# What reads do without a majority, with each value of `offline-reads`, on member 1 and on a reader.
# bats file_tags=slow
# shellcheck disable=SC2016 # inner shells expand them
load ../lib/harness
load ../lib/cluster
load ../lib/linger
load ../lib/readers

setup_file() {
    export PATIENT=(--session-ttl 1h)
    cluster_file 2
    allow_readers
    allow_log 'majority|2 voters|lock: |before it has caught up|timed out|session'
    readers_add r
}

teardown_file() { readers_end && cluster_file_end; }

setup() {
    enter_cluster_test
    S=$QFS_ROOT/$T
    wait_until 60 mkdir -p "$S" "$M2/$T"
    write_on 2 "$T/a.conf" old
    ln -s a.conf "$M2/$T/link"
}

teardown() {
    [ -z "${NGINX:-}" ] || { member_resume 2 && kill "$NGINX" && wait "$NGINX"; }
    actors_end
    leave_cluster_test
}

# use SESSION_TTL OPTION...: restarts both machines with these options.
use() {
    local n
    "$QUORUMFS" config set session-ttl "$1" --mount "$M2"
    for n in 1 r; do
        on "$n" restart HUP "${@:2}"
        wait_until 60 caught_up "$n"
    done
}

is_offline() { says "$1" 'writes are refused'; }
lose_majority() { member_pause 2 && wait_until 60 is_offline 1 && wait_until 60 is_offline r; }
regain_majority() { member_resume 2 && wait_until 60 caught_up 1 && wait_until 60 caught_up r; }
stale_metric() { sed -n 's/^quorumfs_reads_stale //p' "$QFS_ROOT/m$1/.quorum/metrics"; }
become_stale() { lose_majority && becomes reads stale said_by 1 reads && becomes reads stale said_by r reads; }

# Each of them succeeds only if it has seen the files. $1 is the mount, and $2 the directory.
SCRIPTS=(
    'set -- "$1/$2"/*.conf; [ "${1##*/}" = a.conf ]'
    'set -- "$1"/t*; [ "${1##*/}" != "t*" ]'
    'test -e "$1/$2/a.conf"'
    'read -r value <"$1/$2/link"; [ "$value" = old ]'
)

scripts_begin() {
    local n script
    PIDS=()
    for n in 1 r; do
        for script in "${SCRIPTS[@]}"; do
            dash -c "$script" - "$QFS_ROOT/m$n" "$T" 3>&- &
            PIDS+=($!)
        done
    done
}

scripts_wait() { for pid in "${PIDS[@]}"; do waits "$pid"; done; }

# lookup_waits ACTOR NAME: for its stat of a name in member 1's root.
lookup_waits() {
    actor_begin "$1" stat "$M1/$2"
    waits "${ACTOR_PID[$1]}"
}

scripts_succeed() {
    local i
    for i in "${!PIDS[@]}"; do
        wait_until 60 has_ended "${PIDS[i]}"
        wait "${PIDS[i]}" || fail "script $i has missed the files: ${SCRIPTS[i % ${#SCRIPTS[@]}]}"
    done
}

# The callers set `timeout` to ten minutes, or expect an answer instead of a wait.
times_out() { fails_with "$TIMED_OUT" within 30 "$@"; }

only_reads_are_served() {
    local m
    for m in "$M1" "$QFS_ROOT/mr"; do
        times_out cat "$m/.quorum/revision"
        times_out mkdir "$m/.quorum/txn/$T"
        times_out "$QUORUMFS" get "$m/$T/a.conf"
        times_out "$QUORUMFS" put "$m/$T/a.conf" new
        times_out bash -c 'echo new >"$0"' "$m/$T/a.conf"
        times_out mkdir "$m/$T"
        times_out unlink "$m/$T/missing"
        times_out flock "$m/$T/a.conf" true
    done
}

# is_last_word N TEXT: of that machine's log about programs that wait.
is_last_word() { [[ $(grep -E 'programs? waits? for' "$QFS_ROOT/m$1.log" | tail -1) == *"$2"* ]]; }

@test "fail: wildcards and test -e wait through a short outage, and all else fails at once" {
    use 1h --offline-reads fail --timeout 10m
    lose_majority
    only_reads_are_served
    scripts_begin
    scripts_wait
    regain_majority
    scripts_succeed
}

@test "fail: a read fails after timeout" {
    use 1h --offline-reads fail --timeout 1s --close-timeout 10m
    lose_majority
    for n in 1 r; do times_out cat "$QFS_ROOT/m$n/$T/a.conf"; done
}

@test "fail: a read fails at once when the outage has lasted for session-ttl" {
    use 4s --offline-reads fail --timeout 10m
    lose_majority
    for n in 1 r 1 r; do times_out cat "$QFS_ROOT/m$n/$T/a.conf"; done
    same metric "$(stale_metric 1)" 0
}

@test "by default, reads outlast timeout, close-timeout and session-ttl, and a signal ends them" {
    use 4s --timeout 4s --close-timeout 4s
    lose_majority
    only_reads_are_served
    scripts_begin
    for name in A B; do # neither waits in the kernel behind the other
        actor_start $name
        lookup_waits $name $name
    done
    actor_signal B TERM
    dash -c 'trap : HUP; test -e "$0"' "$M1/$T/a.conf" 3>&- &
    reloaded=$!
    waits $reloaded
    kill -HUP $reloaded
    dash -c 'trap "exit 0" TERM; test -e "$0"; exit 1' "$M1/$T/a.conf" 3>&- &
    waits $!
    kill $!
    wait_until 30 has_ended $! # its handler runs after `timeout`, which shows that this has passed
    wait $!
    scripts_wait
    for n in 1 r; do
        holds "$QFS_ROOT/m$n/.quorum/local/$T/a.conf" 'old\n'
        fails_with 'NOT HEALTHY' within 30 "$QUORUMFS" status "$QFS_ROOT/m$n"
        wait_until 30 is_last_word "$n" 'programs wait for a majority, first "dash"'
    done
    regain_majority
    scripts_succeed
    wait $reloaded
    actor_end A ENOENT
    for n in 1 r; do wait_until 30 is_last_word "$n" 'no program waits for a majority any more'; done
}

@test "wait: df answers, and a listing of the root that is opened in the same way waits" {
    local n
    use 4s --offline-reads wait --timeout 1s --close-timeout 10m
    lose_majority
    # The df of uutils looks at all mounts, also at that of the paused member, which stands for another machine.
    for n in 1 r; do within 30 unshare -m sh -c 'umount -cl "$0" && df "$1"' "$M2" "$QFS_ROOT/m$n"; done
    python3 -c 'import os, sys
root = os.open(sys.argv[1], os.O_RDONLY)
print("open", flush=True)
sys.exit(sys.argv[2] not in os.listdir(root))' "$M1" "$T" >"$S/out" 3>&- &
    wait_until 60 grep -qx open "$S/out"
    waits $!
    regain_majority
    wait $!
}

said_offline() { [ "$(grep -c 'has lost the majority' "$M1.log")" -gt "$1" ]; }

# The harness would look at .quorum as soon as there is a mount. On an ordinary user's mount, an open
# with O_NOFOLLOW holds the lock of the root while it waits.
@test "wait: after a start without a majority, status answers beside calls that wait in the root" {
    local before reader creator
    needs_failpoints
    member_end 1
    member_pause 2
    before=$(grep -c 'has lost the majority' "$M1.log") || true
    QUORUMFS_FAILPOINTS=fs.mount.as_user=error QUORUMFS_TIMEOUT=1s QUORUMFS_CLOSE_TIMEOUT=10m on 1 daemon_launch
    wait_until 60 said_offline "$before"
    python3 -c 'import os, sys; os.open(sys.argv[1], os.O_NOFOLLOW)' "$M1/missing" 2>"$S/out" 3>&- &
    reader=$!
    wait_until 30 grep -q fuse_lookup "/proc/$reader/stack"
    flock -n "$M1/lock" true 3>&- &
    creator=$!
    wait_until 30 grep -q '^State:.D' "/proc/$creator/status" # for the lock of the root
    "$QUORUMFS" status "$M1" &>"$S/status" 3>&- &
    wait_until 30 grep -q 'writes are refused' "$S/status"
    regain_majority
    wait "$creator" || true # it may have timed out
    wait "$reader" || true
    grep 'No such file' "$S/out"
    member_end 1 # the next test starts it with the usual options
}

@test "wait: reads outlast a clean restart" {
    needs_linux 6.9 "resending of requests"
    local options=(--offline-reads wait --timeout 1s --close-timeout 10m)
    use 4s "${options[@]}"
    lose_majority
    scripts_begin
    scripts_wait
    for n in 1 r; do on "$n" restart HUP "${options[@]}"; done
    regain_majority
    scripts_succeed
}

@test "wait: a stop ends the reads" {
    use 1h --timeout 1s
    lose_majority
    actor_start A
    lookup_waits A missing
    wait_until 30 is_last_word 1 'programs wait for a majority, first "actor"'
    within 60 "$QUORUMFS" stop "$M1"
    on 1 daemon_gone 0
    actor_end A ETIMEDOUT
}

@test "wait: thousands of reads need little memory, can be killed, and all go on" {
    local crowd
    use 4s --timeout 1s
    lose_majority
    within 300 python3 -B "$BATS_TEST_DIRNAME/crowd.py" "$M1/$T/a.conf" "$(on 1 daemon_pid)" >"$S/out" 3>&- &
    crowd=$!
    wait_until 300 eval 'grep -q waiting "$S/out" || has_ended $crowd'
    regain_majority
    wait $crowd
    sed 's/^/# /' "$S/out" >&3
}

@test "by default, nginx that is reloaded in an outage serves its site throughout" {
    local port
    port=$(free_port)
    use 4s --timeout 1s --close-timeout 1s
    write_on 2 "$T/first.site" "server { listen 127.0.0.1:$port; return 200 first; }"
    echo "daemon off; pid $S/pid; events {} http { access_log off; include $M1/$T/*.site; }" >"$S/conf"
    mkdir -p /var/lib/nginx # a guest has none
    nginx -e "$S/log" -c "$S/conf" 3>&- &
    NGINX=$!
    becomes "the answer" first answer_at "$port"
    write_on 2 "$T/first.site" "server { listen 127.0.0.1:$port; return 200 second; }"
    lose_majority
    kill -HUP "$NGINX"
    wait_until 30 is_last_word 1 'programs wait for a majority, first "nginx"'
    same "the answer in the outage" "$(answer_at "$port")" first
    regain_majority
    becomes "the answer" second answer_at "$port"
}

answer_at() { curl -qfs --noproxy 127.0.0.1 "http://127.0.0.1:$1/"; }

@test "stale: no read fails, status, log and metric tell of it, and reads are fresh with a majority" {
    use 1h --offline-reads stale --timeout 1s --reads-behind 0 --reads linearizable
    member_pause 2
    scripts_begin # their barriers time out before the outage is known
    scripts_succeed
    for n in 1 r; do
        same "status and metric" "$(said_by "$n" reads) $(stale_metric "$n")" 'stale 1'
        fails_with 'reads are stale' "$QUORUMFS" status "$QFS_ROOT/m$n"
        grep -q 'reads are stale' "$QFS_ROOT/m$n.log"
        fails_with 'No such file' cat "$QFS_ROOT/m$n/$T/missing"
    done
    regain_majority
    for n in 1 r; do
        write_on 2 "$T/a.conf" "new for $n"
        holds "$QFS_ROOT/m$n/$T/a.conf" "new for $n\n"
        same "status and metric" "$(said_by "$n" reads) $(stale_metric "$n")" 'asked 0'
        wait_until 30 grep -q 'reads are fresh again' "$QFS_ROOT/m$n.log"
    done
}

@test "stale: writes, conditions, transactions, locked files and etcd's linearizable reads fail" {
    local url
    url=http://127.0.0.1:$(free_port)
    "$QUORUMFS" config set etcd-keys on --mount "$M2"
    use 4s --offline-reads stale --timeout 10m
    member_end 1 # its session has been kept alive for an hour
    on 1 back --offline-reads stale --timeout 10m --etcd "$url"
    write_on 1 "$T/locked" old
    actor_start A setsid
    A open 3 "$M1/$T/locked" r
    A flock 3 x
    become_stale
    holds "$M1/$T/a.conf" 'old\n'
    only_reads_are_served
    times_out dd of="$M1/$T/a.conf" if=/dev/null conv=nocreat,notrunc
    times_out dd of="$M1/$T/a.conf" if=/dev/null conv=excl
    times_out cat "$M1/$T/locked"
    A fails ESTALE read 3 10
    times_out cat "$M1/$T/locked"
    fails_with 'timed out' curl -s --fail-with-body "$url/v3/kv/range" -d '{"key": "YQ=="}'
    regain_majority
    everywhere "$T/a.conf" old
}

@test "stale: a job that holds a lock reads no other file, and other sessions do" {
    local n jobs=()
    use 4s --offline-reads stale --timeout 2s
    mkfifo "$S"/go{1,r}
    for n in 1 r; do
        setsid -w flock "$QFS_ROOT/m$n/$T/lock$n" sh -c 'echo held; read -r _ <"$0"; exec cat "$1"' \
            "$S/go$n" "$QFS_ROOT/m$n/$T/a.conf" &>"$S/out$n" 3>&- &
        jobs+=($!)
        wait_until 60 grep -qx held "$S/out$n"
    done
    become_stale
    for n in 1 r; do
        holds "$QFS_ROOT/m$n/$T/a.conf" 'old\n'
        echo >"$S/go$n"
        wait_until 60 grep -qE "^old|$TIMED_OUT" "$S/out$n"
    done
    regain_majority
    wait "${jobs[@]}" || true
    for n in 1 r; do grep "$TIMED_OUT" "$S/out$n"; done
}

@test "stale: a job that has read without a lock reads nothing once it has one" {
    use 4s --offline-reads stale --timeout 2s
    actor_start A setsid
    A open 3 "$M1/$T/lock" wc
    A fsync 3
    become_stale
    A get "$M1/$T/a.conf"
    if A flock 3 x; then fail "a lock was granted without a majority"; fi
    A get "$M1/$T/a.conf"
    regain_majority
    wait_until 60 A flock 3 x
    become_stale
    A fails ETIMEDOUT get "$M1/$T/a.conf"
    regain_majority
}

# Member 1's rate of reads, in percent of that of the reader, on which nobody locks. They take
# turns, so that other work slows both alike, and share one processor with the program that reads.
stale_read_rate() {
    within 120 python3 -I -c 'import os, statistics, sys, time
def pin(cpus):
    for tid in 0, *sys.argv[3:]:
        os.sched_setaffinity(int(tid), cpus)
def read(path):
    began = time.perf_counter()
    open(path, "rb").close()
    return time.perf_counter() - began
cpus = os.sched_getaffinity(0)
pin({min(cpus)})
turns = [(read(sys.argv[1]), read(sys.argv[2])) for _ in range(2000)]
pin(cpus)
member, reader = map(statistics.median, zip(*turns))
print(int(100 * reader / member))' "$M1/$T/a.conf" "$QFS_ROOT/mr/$T/a.conf" "$(on 1 daemon_pid)" "$(on r daemon_pid)"
}

# bats test_tags=timed
@test "stale: the locks of others do not slow reads" {
    local alone beside i
    use 60s --offline-reads stale --timeout 2s
    become_stale
    alone=$(stale_read_rate)
    regain_majority
    actor_start A setsid
    A open 3 "$M1/$T/locks" wc
    for ((i = 0; i < 900; i++)); do A lock 3 w $((2 * i)) 1; done
    become_stale
    beside=$(stale_read_rate)
    regain_majority
    echo "# $alone percent of the reader's rate, and $beside beside 900 locks" >&3
    ((beside * 2 > alone))
}

@test "stale: a program that steps down by closing its lock reads again" {
    local kind
    use 4s --offline-reads stale --timeout 2s
    for kind in A B C D; do actor_start $kind setsid; done
    A open 3 "$M1/$T/whole" wc
    A flock 3 x
    B open 3 "$M1/$T/range" wc
    B lock 3 w 0 10
    C open 3 "$M1/.quorum/locks/$T" w
    D open 3 "$M1/$T/converted" +c
    D lock 3 w 0 10
    become_stale
    if D lock 3 r 0 10; then fail "a lock was converted without a majority"; fi
    for kind in A B C D; do
        $kind fails ETIMEDOUT open 4 "$M1/$T/a.conf" r
        $kind close 3 || true # the cluster cannot confirm it
        wait_until 60 $kind open 4 "$M1/$T/a.conf" r
    done
    regain_majority
}

@test "stale: reads work after a crash and a start without a majority, and do not go back" {
    local options=(--offline-reads stale --timeout 1s --reads-behind 0)
    use 1h "${options[@]}"
    write_on 2 "$T/b" last
    for n in 1 r; do holds "$QFS_ROOT/m$n/$T/b" 'last\n'; done
    member_pause 2
    for n in 1 r; do on "$n" away KILL; done
    for n in r 1; do
        on "$n" back "${options[@]}"
        holds "$QFS_ROOT/m$n/$T/b" 'last\n'
    done
    scripts_begin
    scripts_succeed
}

@test "stale: a founder that begins anew without its data shows no empty tree" {
    "$QUORUMFS" init "$QFS_ROOT/dnew" --id 1 --key "$QFS_ROOT/key" --session-ttl 1h \
        --cluster "1=127.0.0.1:$(free_port),2=127.0.0.1:$(free_port)"
    QUORUMFS_OFFLINE_READS=stale QUORUMFS_TIMEOUT=1s members_start new
    wait_until 60 grep -q 'has lost the majority' "$QFS_ROOT/mnew.log"
    times_out ls "$QFS_ROOT/mnew"
    times_out cat "$QFS_ROOT/mnew/$T/a.conf"
    same metric "$(stale_metric new)" 0
    member_end new
}

@test "offline-reads takes no other value" {
    fails_with 'fail, wait or stale' "$QUORUMFS" init "$S/d" --offline-reads local
}
