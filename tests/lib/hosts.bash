# shellcheck shell=bash
# The README's commands on the machines of lib/machines.bash, which each test gets new.

hosts_end() {
    local id rc=0
    for id in $(seq "$MACHINES" -1 1); do
        [ -n "${BATS_TEST_COMPLETED:-}" ] || tail -n 15 "$QFS_ROOT/d$id/log" || true
        if at "$id" mountpoint -q "$QFS_ROOT/m$id"; then machine_stop "$id" || rc=1; fi
    done
    ! cat "$QFS_ROOT"/sanitizer* 2>/dev/null || rc=1
    machines_file_end && return $rc
}

# on N WORD...: quorumfs on machine N. DIR and MNT stand for its data directory and its mount.
on() {
    local id=$1 words=("${@:2}")
    words=("${words[@]/#DIR/$QFS_ROOT/d$id}")
    at "$id" timeout 60 "$QUORUMFS" "${words[@]/#MNT/$QFS_ROOT/m$id}"
}

reads() { at "$1" timeout 60 cat "$QFS_ROOT/m$1/$2"; } # reads N FILE
writes() { # writes N FILE TEXT
    at "$1" timeout 60 dd of="$QFS_ROOT/m$1/$2" conv=fsync status=none <<<"$3"
}

# libraries_from FOLDER N: on machine N the libraries of unpacked packages hide the installed ones.
libraries_from() {
    local to
    to=/usr/lib/$(uname -m)-linux-gnu
    at "$2" mount -t overlay overlay -o "lowerdir=$(find "$1" -type d -name "${to##*/}" \
        -printf '%p:')$to" "$to"
}

first_member() { on 1 init DIR --listen host1 "$@" && on 1 mount DIR MNT; }

# follows N: machine N gets a copy of a directory with an access token of host1.
follows() {
    at 1 mkdir "$QFS_ROOT/m1/for$1"
    writes 1 "for$1/f" followed
    (umask 077 && on 1 token create "web$1" --mount MNT --read "for$1" >"$QFS_ROOT/d$1.line")
    on "$1" follow "for$1" DIR.live --token-file DIR.line --once
    same "the follower's copy" "$(cat "$QFS_ROOT/d$1.live/f")" followed
}

# The five commands on host1 to host3, with the mount that the unit runs. host4 follows, and then
# becomes a reader. The options are for host1.
whole_cluster() {
    local id token
    # A pause of the leader must not cause an election. The last member to stop waits twice as long.
    first_member --election-timeout 3s "$@"
    token=$(on 1 member add --mount MNT --uses 2)
    for id in 2 3; do
        on "$id" join DIR "$token"
        on "$id" mount DIR MNT
    done
    follows 4
    on 4 join DIR "$(on 1 member add --mount MNT --reader)"
    on 4 mount DIR MNT
    for id in 1 2 3 4; do
        writes "$id" f "by $id"
        becomes "what host$id has written" "by $id" reads $((id % 4 + 1)) f
    done
    for id in 2 3; do
        wait_until 30 grep -q "connected to member $((5 - id))" "$QFS_ROOT/d$id/log"
    done
}
