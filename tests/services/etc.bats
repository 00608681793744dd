#!/usr/bin/env bats
# sshd, sudo, cron, update-ca-certificates, Postfix and systemd on `follow --plain`: etc_judge.py.
# QFS_SERVICES_SECONDS says for how long it goes on after its first round (60).
# Run `tests/services/container.sh archive` once before, which needs the network.
# shellcheck disable=SC2154
# bats file_tags=timed
load ../lib/harness
load ../lib/cluster
load container

setup() { container_setup; }
teardown() { container_teardown; }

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
