# Machines as Debian's installer leaves them: a network, mounts and an /etc/hosts of their own, in which the own name is 127.0.1.1 and the others are
# at their addresses. Loaded behind lib/netns.bash.
#
#     setup_file() { machines_file 3; }      # host1 to host3, at 10.77.0.1 to 10.77.0.3
#     teardown_file() { machines_file_end; }
#
# at N COMMAND... runs a command there; $QFS_ROOT/dN and mN are for its data directory and its mount.

at() {
    local id=$1
    shift
    nsenter --net --mount --uts --target "$(cat "$QFS_ROOT/machine$id")" --wd=/ -- "$@" 3>&-
}

machine_hosts() { # machine_hosts N OF: what stands in /etc/hosts of machine N of so many
    local id
    printf '127.0.0.1\tlocalhost\n127.0.1.1\thost%s\n::1\tlocalhost ip6-localhost ip6-loopback\n' "$1"
    for id in $(seq "$2"); do [ "$id" = "$1" ] || printf '10.77.0.%s\thost%s\n' "$id" "$id"; done
}

machines_file() {
    local id
    root_file && netns_file "$1" || return 1
    export MACHINES=$1
    for id in $(seq "$1"); do
        machine_hosts "$id" "$1" >"$QFS_ROOT/hosts$id"
        mkdir "$QFS_ROOT/m$id"
        # Its first process keeps it alive, and names our directory, so that cleanup finds it.
        nsenter --net="/run/netns/$(netns_name "$id")" unshare --mount --uts --propagation private -- "$QFS_LIB/apart.sh" sh -c '
            hostname "host$2" && mount --bind "$1/hosts$2" /etc/hosts && echo $$ >"$1/machine$2.new" && mv "$1/machine$2.new" "$1/machine$2" &&
            exec tail -f "$1/hosts$2"' machine "$QFS_ROOT" "$id" </dev/null >/dev/null 2>&1 3>&- &
        wait_until 10 test -s "$QFS_ROOT/machine$id" || return 1
    done
}

machines_file_end() {
    local id rc=0
    cd / || return 1
    for id in $(seq "$MACHINES"); do kill "$(cat "$QFS_ROOT/machine$id")" || rc=1; done
    netns_file_end || rc=1
    nothing_left || rc=1
    return $rc
}

# machine_stop N: unmounts there, and waits until nobody uses the directory.
machine_stop() {
    unmount "$QFS_ROOT/m$1" at "$1" && wait_until 30 flock -n "$QFS_ROOT/d$1/lock" true
}
