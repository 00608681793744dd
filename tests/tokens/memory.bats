#!/usr/bin/env bats
# What large publishes with tokens cost a member.
# shellcheck disable=SC2153,SC2154
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test; }
teardown() { leave_token_test; }

token_for() { quorumfs token create "$T$1" --publish "$T/$1" -o "$1.token" --mount "$M1"; }
publish_as() { within 120 "$QUORUMFS" publish src "$T/$1" --token-file "$1.token" 3>&-; }
peak_mb() { awk '$1 == "VmHWM:" { print int($2 / 1024) }' "/proc/$(on 1 daemon_pid)/status"; }

fill_source() { # fill_source MEGABYTES: in files that get a part of their own, and in small ones
    mkdir -p src
    head -c "$(($1 - 1))M" /dev/urandom | split -b 1M - src/large
    head -c 1M /dev/urandom | split -b 50K - src/small
}

@test "a member does not keep a copy of a publish for each step" {
    local before
    [ -z "${QFS_SANITIZE:-}" ] || skip "a sanitizer keeps freed memory"
    token_for a
    fill_source 30
    before=$(peak_mb)
    publish_as a
    (($(peak_mb) - before < 4 * 30)) || fail "the peak has grown from $before to $(peak_mb) MiB"
    diff -r src "$M1/$T/a"
}

@test "large publishes of several tokens at once all get their turn, for new and for changed files" {
    local name pid publishers
    for name in a b c; do token_for $name && mkdir "$M1/$T/$name" || return 1; done
    for _ in new changed; do
        fill_source 5
        publishers=()
        for name in a b c; do
            publish_as $name &
            publishers+=($!)
        done
        for pid in "${publishers[@]}"; do wait "$pid"; done
        for name in a b c; do diff -r src "$M1/$T/$name"; done
    done
}
