#!/usr/bin/env bats
# sshd, sudo, cron, update-ca-certificates, Postfix and systemd on `follow --plain`: etc_judge.py.
# QFS_SERVICES_SECONDS says for how long it goes on after its first round (60).
# Run `tests/services/container.sh archive` once before, which needs the network.
# shellcheck disable=SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster

setup() {
    local cgroups archive
    [ -z "$(ip route)" ] || fail "the container's services need a network of their own: use lib/alone.sh"
    cgroups=$(findmnt -n -t cgroup2 -o TARGET | head -n 1)
    [ -w "$cgroups" ] || skip "systemd needs a cgroup2 that can be written"
    archive=$("$BATS_TEST_DIRNAME/container.sh" archive)
    cluster_file 1
    cd "$QFS_ROOT" || return 1
    CGROUP=$cgroups/${QFS_ROOT##*/}
    mkdir root
    mount -t tmpfs -o mode=755 tmpfs root # TMPDIR may be nosuid
    tar -C root --numeric-owner -xf "$archive"
}

teardown() {
    [ -n "${CGROUP:-}" ] || return 0
    [ ! -d "$CGROUP" ] || wait_until 60 find "$CGROUP" -depth -type d -delete
    umount "$QFS_ROOT/root"
    cluster_file_end
}

judge() {
    within $((${QFS_SERVICES_SECONDS:-60} + 600)) python3 -B "$BATS_TEST_DIRNAME/etc_judge.py" \
        "$M1" "$QFS_ROOT/root" "$CGROUP" "$@"
}

@test "the control: with the source's owner and without reloads, each service grants the wrong things" {
    run judge --plant $'FILE_OWNER=keep\nRELOAD=true' 3>&-
    same faults "$(grep -oP '^\w+(?=: it grants \[)' <<<"$output" | sort | xargs)" \
        'ca cron postfix ssh sudo units'
}

@test "each service grants exactly the last good revision, after bad changes, rollbacks, kills and a reboot" {
    judge --seconds "${QFS_SERVICES_SECONDS:-60}" >&3
}
