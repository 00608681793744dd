#!/usr/bin/env bats
# Filling the tree with cp -a or tar takes two commits for a file: its name, and all the rest.
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

listing() { (cd "$1" && stat -c '%n %a %u %g %Y' f* && cat f*); }
others_stat() { same "$1 for others" "$(setsid -w stat -c "$1" f)" "$2"; }

begin_file() { # begin_file FLAGS MODE
    actor_start A
    A open 3 f "$@"
    A write 3 content
}

@test "cp -a and tar take two commits for a file, and keep its mode, owner and time" {
    local mode
    mkdir cp tar "$S/from"
    for mode in 644 640 755 4755; do
        echo "$mode" >"$S/from/f$mode"
        chown 1000:1001 "$S/from/f$mode"
        chmod "$mode" "$S/from/f$mode"
    done
    touch -d 2020-01-01 "$S/from/f644"
    (cd "$S/from" && tar cf ../all.tar f*)
    expect_revisions 8 "cp -a $S/from/f* cp"
    expect_revisions 8 "tar xf $S/all.tar -C tar"
    same "by cp" "$(listing cp)" "$(listing "$S/from")"
    same "by tar" "$(listing tar)" "$(listing "$S/from")"
}

@test "rights that a copy takes away go at once, and those that it adds come with the content" {
    begin_file wcx 0644
    A futimens 3 1000
    A fchown 3 0 1001
    A fchmod 3 0750
    others_stat '%a %g %s' '600 0 0'
    A close 3
    others_stat '%a %g %s %Y' '750 1001 7 1000'
}

@test "a mode that is meant for the new group never counts for the old one" {
    begin_file wcx 0600
    A futimens 3 1000
    A fchown 3 0 1001
    A write 3 more
    A fchmod 3 0640
    others_stat '%a %g' '600 0'
    A close 3
    others_stat '%a %g' '640 1001'
}

@test "a lock file that stays open gets its mode and its new time at once" {
    local later=$((EPOCHSECONDS + 100))
    begin_file wcx 0600
    A fchmod 3 0666
    A futimens 3 "$later"
    others_stat '%a %Y' "666 $later"
}

@test "so does a database, whatever its time" {
    begin_file +cx 0600
    A futimens 3 1000
    A fchmod 3 0660
    others_stat '%a %Y' '660 1000'
}
