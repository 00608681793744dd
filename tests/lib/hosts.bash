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

# families FAMILY...: one machine for each word. Machine N has 10.77.0.N (4), fd77::N (6), or both
# (46), and every /etc/hosts says so.
families() {
    local id lines=('127.0.0.1 localhost' '::1 localhost')
    machines_file $#
    for id in $(seq $#); do
        if [[ ${!id} == *4* ]]; then
            lines+=("10.77.0.$id host$id")
        else
            at "$id" ip -4 address flush dev eth0
        fi
        if [[ ${!id} == *6* ]]; then
            lines+=("fd77::$id host$id")
            at "$id" ip address add "fd77::$id/64" dev eth0 nodad
        fi
    done
    echo 'multi on' >"$QFS_ROOT/host.conf"
    for id in $(seq $#); do
        printf '%s\n' "${lines[@]}" >"$QFS_ROOT/hosts$id"
        at "$id" mount --bind "$QFS_ROOT/host.conf" /etc/host.conf
    done
}

resolves() { # resolves N NAME [ADDRESS...]: what /etc/hosts of machine N says of that name
    local others address
    others=$(grep -vw "$2" "$QFS_ROOT/hosts$1")
    echo "$others" >"$QFS_ROOT/hosts$1"
    for address in "${@:3}"; do echo "$address $2" >>"$QFS_ROOT/hosts$1"; done
}

listens_at() { at "$1" ss -Hltn | awk '{ print $4 }' | sort | paste -sd' '; }

# The machines of releases/stored/sockets-0.5.0. The name host1 has two addresses.
families_of_upgrade() {
    families 46 46 46 46
    at 1 ip address add 198.51.100.1/24 dev eth0
    resolves 1 host1 10.77.0.1 198.51.100.1
    resolves 3 host3 127.0.1.1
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
