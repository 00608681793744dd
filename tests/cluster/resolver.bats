#!/usr/bin/env bats
# Members have names, and the first of two name servers is silent. So a lookup takes longer than an
# attempt to connect may. All daemons run on one machine, which has a resolv.conf of its own.
# bats file_tags=slow
load ../lib/harness
load ../lib/netns
load ../lib/machines

q() { at 1 timeout 120 "$QUORUMFS" "$@"; }
name_servers() { printf 'nameserver %s\n' "$@" >"$QFS_ROOT/resolv.conf"; }
silence_first_server() { name_servers 127.0.0.53 127.0.0.54; }
has_value() { [ "$(at 1 timeout 60 cat "$QFS_ROOT/m$1/f")" = "$2" ]; }
status_has() { [[ $(q status "$QFS_ROOT/m$1") == *"$2"* ]]; }
has_queries() { (($(grep -cx "$1" "$QFS_ROOT/names.queries") >= $2)); }

start() { # start NAME [OPTION...]
    mkdir -p "$QFS_ROOT/m$1"
    at 1 "$QUORUMFS" mount "$QFS_ROOT/d$1" "$QFS_ROOT/m$1" -f "${@:2}" >"$QFS_ROOT/output$1" 2>&1 3>&- &
    wait_until 120 at 1 test -e "$QFS_ROOT/m$1/.quorum/status"
}

stop() { unmount "$QFS_ROOT/m$1" at 1 && wait_until 60 flock -n "$QFS_ROOT/d$1/lock" true; }

setup_file() {
    export RES_OPTIONS='timeout:4 attempts:1'
    machines_file 1
    name_servers 127.0.0.54
    at 1 mount --bind "$QFS_ROOT/resolv.conf" /etc/resolv.conf
    nsenter --net="/run/netns/$(netns_name 1)" \
        python3 -B "$BATS_TEST_DIRNAME/name_server.py" "$QFS_ROOT/names" &>/dev/null 3>&- &
    export NAME_SERVER=$!
    wait_until 30 test -e "$QFS_ROOT/names"
    q init "$QFS_ROOT/d1" --listen 10.77.0.1:7401 --advertise one.test:7401
    start 1
    q put "$QFS_ROOT/m1/f" first
    q member add --mount "$QFS_ROOT/m1" --reader -o "$QFS_ROOT/reader.token"
    q token create app --read f -o "$QFS_ROOT/access.token" --mount "$QFS_ROOT/m1"
    q join "$QFS_ROOT/dr" "$QFS_ROOT/reader.token" --listen 10.77.0.1:7403
    q join "$QFS_ROOT/d2" "$(q member add --mount "$QFS_ROOT/m1")" --listen 10.77.0.1:7402 --advertise two.test:7402
}

teardown_file() {
    stop 1
    kill "$NAME_SERVER"
    machines_file_end
}

# The daemons stop before the names resolve again. Otherwise the second member could become a voter
# in between, and the first one would have no majority in the next test.
teardown() {
    local name
    for name in r 2 first child; do
        ! at 1 test -e "$QFS_ROOT/m$name/.quorum/status" || stop "$name"
    done
    name_servers 127.0.0.54
    touch "$QFS_ROOT/names"
    [ -n "${BATS_TEST_COMPLETED:-}" ] || tail "$QFS_ROOT"/output*
}

@test "a slow resolver only delays a reader, and its log says so" {
    silence_first_server
    start r
    wait_until 60 has_value r first
    grep -q 'the name server is slow or silent' "$QFS_ROOT/outputr"
}

# The reader calls the machine that has last fed it before all others.
@test "one silent name keeps a reader from no other member" {
    q join "$QFS_ROOT/dfirst" "$(q member add --mount "$QFS_ROOT/m1" --reader)" --listen 10.77.0.1:7407 --advertise first.test:7407
    q join "$QFS_ROOT/dchild" "$(q member add --mount "$QFS_ROOT/m1" --reader)" --listen 10.77.0.1:7408
    start first
    stop 1
    start 1 --feeds 1
    wait_until 60 status_has first 'fed by member 1'
    start child
    wait_until 60 status_has child 'fed by reader'
    stop child
    stop first
    touch "$QFS_ROOT/names.first"
    RES_OPTIONS='timeout:30 attempts:5' start child --timeout 1s
    at 1 timeout 25 "$QUORUMFS" status "$QFS_ROOT/mchild" --wait
    stop child
    stop 1
    start 1
}

@test "nor a command with a token" {
    q token create via --read f --via silent.test:7401 -o "$QFS_ROOT/via.token" --mount "$QFS_ROOT/m1"
    touch "$QFS_ROOT/names.silent"
    same value "$(RES_OPTIONS='timeout:30 attempts:5' at 1 timeout 25 "$QUORUMFS" get f --token-file "$QFS_ROOT/via.token")" first
}

# The name takes 4 s. Each of the two members takes 1 s at first, and 3 s when it is tried again.
# bats test_tags=timed
@test "a slow name of a load balancer does not wait for members that are out of reach" {
    local began
    q token create far --read f --via balancer.test:7409 -o "$QFS_ROOT/far.token" --mount "$QFS_ROOT/m1"
    at 1 nft 'table ip balancer { chain output { type nat hook output priority -100; tcp dport 7409 dnat to 10.77.0.1:7401; }; }'
    filter 1 'meta l4proto tcp ct original proto-dst { 7401, 7402 } drop'
    silence_first_server
    began=$SECONDS
    run q get f --token-file "$QFS_ROOT/far.token"
    unfilter 1
    same value "$output" first
    ((SECONDS - began < 9))
}

# The first two connections go to a port on which nobody listens.
@test "a load balancer with a slow name is tried again if it leads to a member that has failed" {
    q token create again --read f --via balancer.test:7410 -o "$QFS_ROOT/again.token" --mount "$QFS_ROOT/m1"
    at 1 nft 'table ip failing { chain output { type nat hook output priority -100
        tcp dport 7410 numgen inc mod 100 >= 2 dnat to 10.77.0.1:7401; }; }'
    filter 1 'meta l4proto tcp ct original proto-dst { 7401, 7402 } drop'
    silence_first_server
    run q get f --token-file "$QFS_ROOT/again.token"
    unfilter 1
    same value "$output" first
}

@test "a slow resolver only delays a join, the check of a joined reader, and a token" {
    silence_first_server
    QUORUMFS_TEST_SILENCE_MS=3500 q join "$QFS_ROOT/dnew" "$(q member add --mount "$QFS_ROOT/m1" --reader)" --listen 10.77.0.1:7404
    run q join "$QFS_ROOT/dr" "$QFS_ROOT/reader.token" --replace
    [[ $status = 0 && $output == *'a reader of this cluster already'* ]] || fail "$output"
    same value "$(q get f --token-file "$QFS_ROOT/access.token")" first
}

@test "status, log and commands say when a name does not resolve" {
    local name text='its name does not resolve'
    rm "$QFS_ROOT/names"
    for name in r 2; do
        start "$name" --timeout 1s
        wait_until 60 status_has "$name" "$text"
        grep -q "$text" "$QFS_ROOT/output$name"
    done
    fails_with "$text" q get f --token-file "$QFS_ROOT/access.token"
    fails_with "$text" q join "$QFS_ROOT/dnone" "$QFS_ROOT/reader.token" --listen 10.77.0.1:7405
}

@test "a lost query is repeated before the resolver's own timeout" {
    q member add --mount "$QFS_ROOT/m1" --reader -o "$QFS_ROOT/lossy.token"
    name_servers 127.0.0.55
    at 1 env RES_OPTIONS='timeout:30 attempts:1' timeout 28 \
        "$QUORUMFS" join "$QFS_ROOT/dlossy" --join-file "$QFS_ROOT/lossy.token" --listen 10.77.0.1:7406
}

@test "a command with a token works with closed standard descriptors" {
    local token=$QFS_ROOT/closed.token
    q token create closed --publish closed --via one.test:7401 -o "$token" --mount "$QFS_ROOT/m1"
    with() { at 1 timeout 60 sh -c "exec \"\$@\" $1" sh "$QUORUMFS" "${@:2}" --token-file "$token"; }
    with '<&- 2>&-' put closed/f first
    with '>&- 2>&-' put closed/f value || same 'status if the revision cannot be printed' $? 1
    same value "$(with '<&- 2>&-' get closed/f)" value
    fails_with 'Bad file descriptor' with '>&-' get closed/f
    fails_with 'Bad file descriptor' with '<&-' put closed/f
    fails_with /dev/stdin at 1 sh -c "exec '$QUORUMFS' get closed/f --token-file /dev/stdin <&-"
    same value "$(with '' get closed/f)" value
}

@test "a daemon that stops waits for no lookup" {
    name_servers 127.0.0.53
    RES_OPTIONS='timeout:30 attempts:5' start r --timeout 1s
    wait_until 60 grep -q 'the name server is slow or silent' "$QFS_ROOT/outputr"
    unmount "$QFS_ROOT/mr" at 1
    within 60 flock "$QFS_ROOT/dr/lock" true
    wait_until 5 grep -q 'mount: stopped' "$QFS_ROOT/outputr"
}

@test "a slow resolver only delays members, and their log says so" {
    silence_first_server
    start 2
    wait_until 60 has_value 2 first
    grep -q 'the name server is slow or silent' "$QFS_ROOT/output2"
}

# The pause between two attempts grows to a second, or half of that by chance. An attempt has two
# queries. A busy machine only makes them rarer.
@test "a member whose name has vanished is not called several times a second" {
    local began
    start 2
    wait_until 60 has_value 2 first
    nap 1.1 # the connections have worked for a second
    rm "$QFS_ROOT/names"
    : >"$QFS_ROOT/names.queries"
    began=$(date +%s%N)
    at 1 ss -HKt state established dport 7402 >/dev/null
    wait_until 60 has_queries two 24
    (($(ms_since "$began") > 3000)) || fail "24 queries took $(ms_since "$began") ms"
    touch "$QFS_ROOT/names"
    wait_until 60 has_value 2 first
}
