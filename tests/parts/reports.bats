#!/usr/bin/env bats
# What rollout shows of followers and of their tokens.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load parts

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() { enter_parts_test && tree=$M1/$T/nginx; }
teardown() { leave_parts_test; }

follower() { start_stranger follow "$T/nginx" "$@" --line line; }

@test "on a terminal each follower has a row, and a refusal is printed once" {
    invite --only "$T/nginx"
    follower a
    follower b --check '! grep typo conf'
    follower c --delay 10h
    rollout_says '3 run it'
    printf 'typo\e[2J\n' >"$tree/conf"
    rollout_says '1 runs it, 1 is due in 10 h, 1 refused'
    run on_terminal "stty cols 200; $QUORUMFS rollout $tree"
    same status "$status" 1
    same rows "$(grep -cE '^  (runs it .*/a|refused .*/b|due in 10 h .*/c)\s*$' <<<"$output")" 3
    same reasons "$(grep -cF 'status 1: typo\033[2J' <<<"$output")" 1
}
