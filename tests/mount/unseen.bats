# Programs that the daemon cannot see: it runs in a container, in a namespace of processes of its own, and they do not. What they write is
# whole all the same.
load ../lib/harness
setup_file() {
    root_file
    # The leak check of a sanitizer looks for its own process in a /proc that has it under another number.
    export ASAN_OPTIONS="$ASAN_OPTIONS:detect_leaks=0"
    # The wrapper is what the harness starts; its only child is the daemon.
    printf '#!/bin/sh\nexec unshare --pid --fork --kill-child "%s" "$@"\n' "$QUORUMFS" >"$QFS_ROOT/contained"
    chmod 755 "$QFS_ROOT/contained"
    PROGRAM=$QUORUMFS QUORUMFS=$QFS_ROOT/contained
    export PROGRAM QUORUMFS
    allow_log 'in another pid namespace'
    daemon_start
}
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

@test "what was written is there for whoever looks behind the close" {
    put f old
    for i in $(seq "$(rounds_of 20 100)"); do
        echo "$i" >f
        same read "$(cat f)" "$i"
        same size "$(stat -c %s f)" $((${#i} + 1))
        echo "$i" >"new$i"
        same "of a new file" "$(setsid -w cat "new$i")" "$i"
        rm "new$i"
    done
}

@test "a group of commands is one revision, and nobody sees a part" {
    put f old
    holds f old # from here on the revision counts it
    # Who reads the file waits for its commit; who reads the revision does not.
    expect_revisions 1 '{ echo 1; /bin/echo 2; others=$(orphan cat f); /bin/echo 3; } >f; [ "$others" = old ] && cat f >/dev/null'
    holds f '1\n2\n3\n'
}

@test "a writer that was killed before it wrote leaves the old content" {
    put f old
    run bash -c 'exec 3<>f; kill -9 $$'
    others_see f old
}

@test "a close fails if the new file's directory has gone" {
    mkdir d
    actor_start A
    A open 3 "$T/d/f" wct
    A write 3 new
    "$PROGRAM" rm -r d
    allow_log 'commit of .* failed'
    A fails ENOENT close 3
    absent d
}

@test "flock and appends of many lose nothing" {
    local i n=$(rounds_of 3 10)
    for i in $(seq 20); do (for j in $(seq "$n"); do flock lock sh -c 'echo $(($(cat n 2>/dev/null || echo 0) + 1)) >n'; echo "$i $j" >>log; done) & done
    wait
    holds n "$((20 * n))\n"
    same lines "$(sort -u log | wc -l)" $((20 * n))
}

@test "health and the log say so" {
    put f v
    expect_log 'in another pid namespace'
    grep -q 'pid: host' "$MNT/.quorum/health"
}

@test "commands of a root without capabilities have only the rights of its uid" {
    local bare=(setpriv --bounding-set -all --inh-caps -all "$PROGRAM")
    install -d -o 1234 theirs
    install -m 600 -o 1234 /dev/null theirs/secret
    "$PROGRAM" put theirs/secret hunter2
    fails_with denied "${bare[@]}" get -r theirs
    fails_with denied "${bare[@]}" put theirs/secret v
    fails_with denied "${bare[@]}" rm -r theirs
    "${bare[@]}" put own v
    same "what root reads" "$("$PROGRAM" get -r theirs)" "${T##*/}/theirs/secret hunter2"
    "$PROGRAM" publish theirs copy --owner 77:77
    same "the copy's owner" "$(stat -c %u copy/secret)" 77
}

@test "a mapping of a read-only descriptor works, and one with O_RDWR is refused" {
    needs_shared_mappings
    allow_log 'cannot be written through a shared mapping'
    put f value
    python3 -c 'import mmap; f = open("f"); assert mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ)[0]'
    run python3 -c 'import mmap; f = open("f", "r+"); mmap.mmap(f.fileno(), 0)[0] = 33'
    same status "$status" $((128 + $(kill -l BUS)))
    expect_log '/f" cannot be written through a shared mapping, so a hidden process'
    holds f value
}
