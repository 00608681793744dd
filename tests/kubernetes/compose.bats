#!/usr/bin/env bats
# The compose files of examples/container, with podman-compose: story.bash.
# bats file_tags=timed
load ../lib/harness
load story

lacks() { for program in podman podman-compose buildah iptables; do command -v $program >/dev/null || echo $program; done; }

# This test has mounts of its own, so podman gets empty directories for all that it keeps.
setup_file() {
    local place
    WORLD=$(mktemp -d /var/tmp/quorumfs-world.XXXXXX)
    export WORLD WHERE=--podman
    [ -z "$(lacks)" ] || return 0
    mkdir "$WORLD/image"
    "$BATS_TEST_DIRNAME/image.sh" with "$QUORUMFS" "$WORLD/image"
    for place in /var/lib/containers /mnt; do
        mkdir -p "$WORLD$place" "$place"
        mount --bind "$WORLD$place" "$place"
    done
    mount -t tmpfs tmpfs /run
    mount --make-rshared /
    export CONTAINERS_CONF=$WORLD/containers.conf # a test in a container may not raise its limits
    printf '%s\n' '[containers]' 'default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]' \
        'log_driver = "k8s-file"' '[engine]' 'events_logger = "none"' 'runtime = "runc"' >"$CONTAINERS_CONF"
    mkdir -p /mnt/quorumfs/{a,b,c}
    podman load -qi "$WORLD/image/image.tar"
    podman tag registry.example/quorumfs:0.12.0 localhost/quorumfs
}

teardown_file() {
    stop_writer
    if [ -z "$(lacks)" ]; then
        pkill -F "$WORLD/followers" || true
        podman rm -af -t 5
        umount -Rl /mnt /var/lib/containers
        chattr -R -i "$WORLD/mnt"
    fi
    rm -rf "$WORLD"
}

setup() {
    [ -z "$(lacks)" ] || skip "this machine lacks $(lacks | xargs)"
    begin_chapter
}

teardown() {
    [ -z "${BATS_TEST_SKIPPED:-}" ] || return 0
    if [ -z "${BATS_TEST_COMPLETED:-}" ]; then
        touch "$WORLD/failed"
        for name in a b c; do podman logs --tail 10 "container_${name}_1" || true; done
    fi
    same "bad reads of the application" "$(grep -hs BAD "$WORLD/judge.log" | head)" ""
}

compose() { # compose FILE ARGUMENT...
    (cd "$EXAMPLES/container" && within 120 podman-compose --podman-run-args=--pid=host -f "$@" 3>&-)
}

restart() { podman restart -t 30 "container_$1_1" 3>&-; }
waits_for_data() { [ "$(podman exec "container_$1_1" /member.sh state)" = empty ]; }

lose_volume() {
    podman stop -t 30 "container_$1_1"
    find "$(podman volume inspect "container_data-$1" --format '{{.Mountpoint}}')" -mindepth 1 -delete
    podman start "container_$1_1" 3>&-
    wait_until 60 waits_for_data "$1"
}

application_follows() {
    stop_writer
    publish_version "$1"
    wait_until 60 grep "^$1 " "$WORLD/judge.log"
    start_writer
}

@test "the members found a tree only when they are told to, and its mount points are never bare" {
    compose compose.yaml up -d --no-build
    for name in a b c; do wait_until 60 waits_for_data $name; done
    wait_until 60 fails_with 'not connected' mkdir /mnt/quorumfs/b/q/early
    cluster found
    echo v >/mnt/quorumfs/a/q/f
    holds /mnt/quorumfs/b/q/f 'v\n'
    publish_version first
    # shellcheck disable=SC2016 # that shell expands them
    setsid sh -c '"$1" follow /mnt/quorumfs/c/q/conf "$2" & until [ -e "$2/..data" ]; do sleep 0.1; done
        trap "kill 0" TERM; bash "$3" "$2" >"$4" & wait' sh "$QUORUMFS" "$WORLD/live" \
        "$BATS_TEST_DIRNAME/application.sh" "$WORLD/judge.log" </dev/null >"$WORLD/follow.log" 2>&1 3>&- &
    echo $! >"$WORLD/followers"
    disown
    start_writer
    podman stop -t 30 container_b_1
    fails_with 'not connected' sh -c 'echo lost >/mnt/quorumfs/b/q/g'
    fails_with 'not connected' ls /mnt/quorumfs/b/q
    podman start container_b_1 3>&-
    all_is_well
}

@test "each container is restarted in turn" {
    for name in a b c; do
        restart $name
        all_is_well
    done
    application_follows restarted
}

@test "one volume is lost, and then two" {
    lose_volume a
    writer_goes_on
    cluster mend
    all_is_well
    lose_volume b
    lose_volume c
    fails_with 'not connected' ls /mnt/quorumfs/c/q
    fails_with 'cluster.sh recover' cluster mend
    cluster recover
    all_is_well
    application_follows recovered
}

@test "all volumes are lost, and a backup is restored" {
    cp "$WORLD/acknowledged" "$WORLD/before"
    cluster backup "$WORLD/backup.db"
    stop_writer
    for name in a b c; do lose_volume $name; done
    fails_with 'cluster.sh restore' cluster recover
    cluster restore "$WORLD/backup.db"
    nothing_is_lost "$WORLD/before"
    application_follows restored
    stop_writer
}

@test "members without mounts serve etcd's API" {
    compose compose.yaml down -v
    podman volume rm -af
    compose serve.yaml up -d --no-build
    cluster found
    etcdctl --endpoints 127.0.0.1:23791 put a b
    same "the value" "$(etcdctl --endpoints 127.0.0.1:23793 get a --print-value-only)" b
}
