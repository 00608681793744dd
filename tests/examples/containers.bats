#!/usr/bin/env bats
# The scripts of the image, and cluster.sh. A stand-in for podman runs them without containers.
# The hunt runs them in real ones: tests/kubernetes.
load ../lib/harness

setup() {
    root_file
    export S=$QFS_ROOT/s SCRIPTS=$QFS_EXAMPLES/container
    mkdir -p "$S/bin"
    cat >"$S/bin/podman" <<'END'
#!/bin/bash
# podman ps ...; podman exec -i N /member.sh ...; podman run -d N /entrypoint.sh
[ "$1" != ps ] || exec seq 3
[ "$1" != inspect ] || exec echo project
export ROLE=server DATA=$S/$3/data QUORUMFS_LISTEN=127.0.0.$3:7400 QUORUMFS_ETCD=unix:$S/$3/etcd
exec "$SCRIPTS$4" "${@:5}"
END
    chmod +x "$S/bin/podman"
    PATH=$S/bin:$PATH
    for n in 1 2 3; do start $n; done
}

teardown() {
    for n in 1 2 3; do stop $n; done
    nothing_left
}

start() {
    podman run -d "$1" /entrypoint.sh </dev/null >>"$S/log$1" 2>&1 3>&- &
    pids[$1]=$!
    wait_until 20 test -s "$S/$1/data.turn"
}

stop() { kill "${pids[$1]}" && wait "${pids[$1]}"; }
cluster() { within 120 "$SCRIPTS/cluster.sh" --podman "$@" 3>&-; }
is_healthy() { [[ $(cluster status) == *": healthy, "*"1 more voter may fail"* ]]; }

# The votes have to be there at once. A busy machine can make a member unhealthy for some seconds.
has_three_voters() {
    same voters "$(cluster control status | setting_of - voters)" 3
    wait_until 60 is_healthy
}

lose_volume() {
    stop "$1"
    rm -r "${S:?}/$1"
    start "$1"
}

# bats test_tags=slow
@test "no restart founds a tree, and one command mends a lost volume" {
    wait_until 20 grep 'has no data, and waits' "$S/log1"
    fails_with 'no member has data' cluster recover
    cluster found --quota 7M
    has_three_voters
    fails_with 'there is a tree already' cluster found
    lose_volume 1
    cluster mend
    has_three_voters
    cluster backup "$S/backup.db"
    "$QUORUMFS" check "$S/backup.db"
}

# bats test_tags=slow
@test "two lost volumes found no tree, and recover keeps the last change" {
    cluster found
    cluster config quota 8M
    lose_volume 1
    lose_volume 3
    absent "$S/1/data"
    cluster recover
    has_three_voters
    same "the last change" "$(cluster config quota)" 8M
}

# bats test_tags=slow
@test "a member that was removed keeps its data aside, and comes back by mend" {
    cluster found
    cluster member remove 3
    wait_until 20 test -e "$S/3/data.before/CURRENT"
    cluster mend
    has_three_voters
}

# bats test_tags=slow
@test "a member that missed a restore is named, and recover does not take its data" {
    cluster found
    cluster backup "$S/backup.db"
    stop 3
    cp -a "$S/3" "$S/3.old"
    start 3
    cluster restore "$S/backup.db"
    stop 3
    rm -r "$S/3" && mv "$S/3.old" "$S/3"
    start 3
    lose_volume 2
    fails_with 'different clusters' cluster recover
    test -e "$S/1/data/CURRENT"
}

@test "a list of members that cannot be read is no empty list" {
    # shellcheck disable=SC2016 # the script expands them
    printf '#!/bin/sh\n[ "$5" != quorumfs ] || exit 1\n[ "$1" = get ] && echo 1 || echo "$*" >>"$S/entered"\n' >"$S/bin/kubectl"
    chmod +x "$S/bin/kubectl"
    run "$SCRIPTS/cluster.sh" found
    ((status == 1))
    absent "$S/entered"
}

# The stand-in runs the steps of member 1, and like kubectl has status 0 for a broken connection.
# bats test_tags=slow
@test "a connection to a pod that breaks is no success" {
    cat >"$S/bin/kubectl" <<'END'
#!/bin/bash
[ "$1" != get ] || exec echo 1
[[ $* != *"config quota 9M" ]] || exit 0
podman exec -i 1 "${@:9}" || { status=$? && echo "command terminated with exit code $status" >&2 && exit $status; }
END
    chmod +x "$S/bin/kubectl"
    cluster found --quota 7M
    same "all that it prints" "$("$SCRIPTS/cluster.sh" config quota 2>&1)" 7M
    fails_with 'the outcome is unknown' "$SCRIPTS/cluster.sh" config quota 9M
}

# The first of two pods is on a node that hangs, and the stand-in runs the steps of the second.
# bats test_tags=slow
@test "a pod that never answers holds up no command" {
    cat >"$S/bin/kubectl" <<'END'
#!/bin/bash
[ "$1" != get ] || exec echo 2
[ "$5" != q-0 ] || exec sleep 1000
exec podman exec -i 1 "${@:9}"
END
    chmod +x "$S/bin/kubectl"
    cluster found --quota 7M
    pods() { PROBE_PATIENCE=${probe:-10} within 60 "$SCRIPTS/cluster.sh" --name q "$@" 3>&-; }
    same "all that it prints" "$(pods config quota 2>&1)" 7M
    fails_with 'do not run: quorumfs/q-0' pods status
    probe=1 PATIENCE=9 fails_with ' s for quorumfs/q-0 to run' pods recover
}

# bats test_tags=slow
@test "mend lets the other pods start although one never answers" {
    cat >"$S/bin/kubectl" <<'END'
#!/bin/bash
[ "$1" != get ] || exec echo 2
[ "$5" != q-0 ] || exec sleep 1000
exec podman exec -i 1 "${@:9}"
END
    chmod +x "$S/bin/kubectl"
    touch "$S/1/data.hold" # as an interrupted recover leaves it
    PROBE_PATIENCE=3 setsid "$SCRIPTS/cluster.sh" --name q mend &>"$S/out" 3>&- &
    local mend=$! status=0
    wait_until 20 test ! -e "$S/1/data.hold" || status=$?
    kill -9 -- "-$mend"
    wait "$mend" || return "$status"
}
