#!/usr/bin/env bats
# The tests of two libraries for inotify, on ext4 and on one member: watch_suites.py.
# Run `tests/lib/unpacked.sh fsnotify watchdog` once before, which needs the network.
# Those tests wait for fixed times, so they need a quiet machine.
# bats file_tags=timed
load ../lib/harness

setup_file() { mount_file; }
teardown_file() { unmount_file; }

setup() {
    enter_test
    truncate -s 1G "$S/image"
    mkfs.ext4 -q -b 4096 -E nodiscard,assume_storage_prezeroed=1 "$S/image"
    mkdir "$S/ext4"
    mount -o loop "$S/image" "$S/ext4"
}

teardown() {
    unmount "$S/ext4"
    leave_test
}

judge() { # judge SUITE
    local packages
    packages=$("$QFS_LIB/unpacked.sh" "$1")
    cd "$S" || return 1
    within 150 python3 -B "$BATS_TEST_DIRNAME/watch_suites.py" "$1" "$packages" "$S/ext4" "$T" 3>&-
}

@test "the tests of Go's fsnotify pass as on ext4" {
    command -v go >/dev/null || skip "go is missing: apt-get install golang-go"
    judge fsnotify
}

@test "the tests of Python's watchdog pass as on ext4" { judge watchdog; }
