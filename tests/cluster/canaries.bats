#!/usr/bin/env bats
# A rollout to 100 read-only readers, each with a follower. r1 to r10 run nginx under requests. r1 to
# r3 are the canaries, and all others have a delay.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers

setup_file() {
    local line n
    export QUORUMFS_FEEDS=16
    cluster_file 3 && allow_readers || return 1
    export S=$QFS_ROOT/s
    ((QFS_TIME_SCALE == 1)) || return 0
    mkdir -p "$S/src"
    write_site return first
    quorumfs publish "$S/src" "$M1/nginx"
    line=$(reader_line --read-only --reads local --uses 100)
    for n in {1..100}; do reader_join "r$n" "$line" >/dev/null && readers_start "r$n" || return 1; done
}
teardown_file() { readers_end && cluster_file_end; }

setup() {
    local n
    ((QFS_TIME_SCALE == 1)) || skip "100 readers with a sanitizer are too slow"
    followers=() jobs=()
    for n in {1..10}; do serve "$n"; done
    for n in {1..100}; do follow "$n"; done
    becomes followers 100 running
}
teardown() {
    [ ${#jobs[@]} = 0 ] || { kill "${jobs[@]}" "${followers[@]}"; wait "${jobs[@]}" "${followers[@]}"; } 2>/dev/null || true
    log_check
}

# write_site DIRECTIVE TEXT: only "return" is a good one. The socket lies in nginx's working directory.
write_site() {
    echo "pid pid; events {} http { access_log off; server { listen unix:socket; $1 200 $2; } }" >"$S/src/nginx.conf"
}
get() { curl -s --unix-socket "$S/$1/socket" -H 'Connection: close' "${@:2}"; }

serve() {
    quorumfs follow --once "$QFS_ROOT/mr$1/nginx" "$S/$1/live" >/dev/null
    env -C "$S/$1" nginx -p . -e log -c live/nginx.conf -g 'daemon off;' 3>&- &
    jobs+=("$!")
    wait_until 10 get "$1" -f http://localhost/
    curl -s --unix-socket "$S/$1/socket" -H 'Connection: close' --rate 20/s -w '%{stderr}%{http_code}\n' \
        'http://localhost/[1-1000000]' >/dev/null 2>"$S/$1/answers" 3>&- &
    jobs+=("$!")
}

# Those without nginx have no check, so only the undo keeps a broken change from them.
follow() {
    local options=() reload="cat nginx.conf >>$S/switched"
    (($1 <= 3)) || options+=(--delay 15s)
    (($1 > 10)) || options+=(--check "conf=\$PWD/nginx.conf; cd $S/$1 && nginx -p . -e stderr -t -c \$conf")
    (($1 > 10)) || reload+="; kill -HUP \$(cat $S/$1/pid)"
    "$QUORUMFS" follow "$QFS_ROOT/mr$1/nginx" "$S/$1/live" --reload "$reload" "${options[@]}" >>"$S/out$1" 2>&1 3>&- </dev/null &
    followers[$1]=$!
}
running() { quorumfs rollout --json "$M1/nginx" | json 'j["runs"]'; }

# publish MEMBER: sets $status, $output, and $took in milliseconds.
publish() {
    local began=${EPOCHREALTIME/./}
    run quorumfs publish "$S/src" "$QFS_ROOT/m$1/nginx" --wait --timeout 10s --undo
    took=$(((${EPOCHREALTIME/./} - began) / 1000))
    echo "# $took ms: ${output//$'\n'/ }" | cut -c -260 >&3
}

all_run() {
    local n
    QFS_NAP=1 becomes followers 100 running
    same "copies with $1" "$(grep -l "return 200 $1;" "$S"/*/live/nginx.conf | wc -l)" 100
    for n in {1..10}; do becomes "nginx $n" "$1" get "$n" http://localhost/; done
    same "switches to a broken change" "$(grep -c retrun "$S/switched")" 0
    same "failed requests" "$(grep -hx '...' "$S"/*/answers | sort -u)" 200
    echo "# $(cat "$S"/*/answers | wc -l) requests" >&3
}

is_undone() { [[ $status == 1 && $output == *'unknown directive "retrun"'* && $output == *'has undone it'* ]]; }

# Some 200 processes share the processors here, so single times scatter widely. The median counts,
# and no single time may be half as long again.
@test "a good change reaches all, and a broken one is named and undone within two seconds" {
    local round times=()
    write_site return second
    publish 1
    [[ $status == 0 && $output == *'3 run it, 97 are due'* ]]
    all_run second
    for round in {1..7}; do
        write_site retrun "broken$round"
        publish 1
        is_undone
        ((took <= 3000))
        times+=("$took")
        all_run second
    done
    (($(printf '%s\n' "${times[@]}" | sort -n | sed -n 4p) <= 2000))
}

a_feeder() {
    local n parent
    parent=$(for n in {11..100}; do said_by "r$n" parent; done | sort -n | tail -1)
    for n in {1..100}; do [ "$(reader_id "r$n")" != "$parent" ] || echo "r$n"; done
}

# Kills the leader, a reader that feeds and a canary's follower as soon as the change is committed.
# The last two start again at once, as by their units.
publish_in_trouble() {
    local old feeder via stream publisher
    old=$(wait_leader) feeder=$(a_feeder)
    via=$(others "$old" | head -1)
    local victims=("$(on "$old" daemon_pid)" "$(on "$feeder" daemon_pid)" "${followers[1]}")
    stream=$QFS_ROOT/m$via/.quorum/since/$(<"$QFS_ROOT/m$via/.quorum/revision")/nginx/.events
    (publish "$via" && printf 'status=%q output=%q\n' "$status" "$output" >"$S/result") &
    publisher=$!
    within 30 head -1 "$stream"
    kill -9 "${victims[@]}"
    wait "${followers[1]}" || true
    follow 1
    restart "$feeder"
    wait "$publisher"
    eval "$(<"$S/result")"
    restart "$old"
}
restart() { on "$1" daemon_gone 137 && umount -l "$QFS_ROOT/m$1" && members_start "$1"; }

@test "the same while the leader, a reader that feeds and a follower are killed" {
    local round
    for round in 1 2 3; do
        write_site return "good$round"
        publish_in_trouble
        same status "$status" 0
        all_run "good$round"
        write_site retrun "bad$round"
        publish_in_trouble
        is_undone
        all_run "good$round"
    done
}
