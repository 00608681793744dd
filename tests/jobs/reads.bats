#!/usr/bin/env bats
# A program that reads a file from start to end gets one version, whatever it asks by stat meanwhile.
load ../lib/harness
load ../lib/linger
setup_file() { mount_file; }
teardown_file() { unmount_file; }
teardown() { leave_test; }

setup() {
    enter_test
    put f 'a b '
    actor_start A setsid
    A open 3 f r
}

gets() { A "${@:2}" && same "${*:2}" "$(said)" "$1"; } # gets ANSWER CALL...

@test "a stat between the last byte and the end of the file mixes no versions" {
    gets 'a b ' read 3 100
    put f xxxxyyyy
    gets 8 size 3
    put f xxxxyyyyzzzz
    gets 12 thread size 3
    A stat f
    gets '' read 3 100
    gets xxxxyyyyzzzz pread 3 0 100
}

@test "neither does it if the file was then replaced" {
    gets 'a b ' read 3 100
    put f xxxxyyyy
    put t other
    mv t f
    gets 8 size 3
    gets '' read 3 100
    gets xxxxyyyy pread 3 0 100
}

@test "neither does it if the daemon then restarts" {
    gets 'a b ' read 3 100
    put f xxxxyyyy
    gets 8 size 3
    cd /
    restart HUP
    gets '' read 3 100
    gets xxxxyyyy pread 3 0 100
}

@test "a shell's loop that tests the file reads only lines of one version" {
    # shellcheck disable=SC2016 # the inner shell expands it
    local loop='while read -r h; do echo $h; setsid -w sh -c "echo a.long.database7 >f"; [ -e f ]; done <f'
    for shell in bash dash; do
        put f 'web1\nweb2\n'
        same "hosts by $shell" "$($shell -c "$loop" | xargs)" 'web1 web2'
    done
}

@test "a read of the size that fstat has told gets that version, after stats for other descriptors" {
    gets 4 size 3
    put f 'the second'
    A open 4 f r
    gets 10 thread size 4
    put f 'the third version'
    A open 5 f r
    gets 17 size 5
    gets 'a b ' thread read 3 4
    gets 'the second' read 4 10
    gets 'the third version' read 5 17
}

@test "also if the thread that asks has opened another descriptor" {
    A thread open 4 f r
    put f ab
    gets 2 size 4
    gets ab read 4 2
}

@test "appended bytes still follow, and a read that goes back gets the version of the stat" {
    gets 'a b ' read 3 100
    printf 'c ' >>f
    gets 6 size 3
    gets 'b c ' pread 3 2 100
    put f 'd e f '
    gets 6 size 3
    gets 'e f ' pread 3 2 100
}

@test "a lock moves a descriptor to the newest version all the same" {
    gets 'a b ' read 3 100
    put f xxxxyyyy
    gets 8 size 3
    A flock 3 s
    gets yyyy read 3 100
}

@test "a refused copy leaves the open file as it was" {
    gets 4 size 3
    put f xy
    A open 4 copy wc
    A fails EINVAL copy 3 4 4
    gets 'a b ' pread 3 0 4
}
