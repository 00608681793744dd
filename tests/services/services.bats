#!/usr/bin/env bats
# What `rollout` says is what the service serves: judge.py. QFS_SERVICES_SECONDS says for how long it
# goes on after its first round (60), and QFS_SERVICES which services it asks.
# bats file_tags=timed
load ../lib/harness
load ../lib/commands
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test && cd "$S" || return 1; }
teardown() {
    [ -n "${BATS_TEST_COMPLETED:-}" ] || tail -n 8 "$S"/*/log "$S"/*/follow.log
    leave_test
}

is_called() { [ -e "$S/restart" ] || [ -e "$S/done" ]; }

@test "no service answers from a refused revision, and each answers from the one that it runs" {
    local seconds=${QFS_SERVICES_SECONDS:-60} judge names
    read -ra names <<<"${QFS_SERVICES:-nginx Apache HAProxy BIND dnsmasq watcher $(type -P traefik >/dev/null && echo traefik)}"
    within $((seconds + 900)) python3 -B "$BATS_TEST_DIRNAME/judge.py" "$T" "$S" \
        "$BATS_TEST_DIRNAME/../../fs/manual" "$seconds" "${names[@]}" >&3 &
    judge=$!
    while wait_until $((seconds + 900)) is_called && [ ! -e "$S/done" ]; do
        if ((RANDOM % 2)); then daemon_kill; else daemon_end; fi
        daemon_start
        rm "$S/restart"
    done
    wait "$judge"
}
