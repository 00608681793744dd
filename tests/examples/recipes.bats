#!/usr/bin/env bats
# What the scripts' headers promise about failed commands and kills. outages.bats has the daemons' faults.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/recipes
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    t=${T#"$MNT/"} LOCK=$MNT/.quorum/locks/l$BATS_TEST_NUMBER
    mkdir topic "$S/abc"
    for name in a b c; do echo $name >"$S/abc/$name"; done
    rev >"$S/state"
}
teardown() {
    end_all
    leave_test
}

subscribe() { start sub subscribe.sh "$MNT" "$t/topic" "$S/state" "$@"; }
publish() { "$QUORUMFS" publish "$S/abc" "$T/topic" >/dev/null; }

@test "subscribe.sh repeats only the message whose handler has failed" {
    publish
    subscribe "${FAILS_AT_B[@]}" "$S/failed"
    exits sub 7
    subscribe "${FAILS_AT_B[@]}" "$S/failed"
    prints sub 'a b b c'
}

@test "subscribe.sh repeats only the message at which it was killed, and none if it was idle" {
    publish
    echo other >other
    subscribe sh -c 'read -r m; echo "$m"; [ "$m" != b ] || sleep 1000'
    prints sub 'a b'
    end sub
    subscribe cat
    becomes state "$(fact topic/c mod_revision)" cat "$S/state"
    end sub
    subscribe cat
    echo d >topic/d
    prints sub 'a b b c d'
}

@test "subscribe.sh gets each message once, however it arrives" {
    local txn=$MNT/.quorum/txn/$t
    subscribe sh -c 'echo "<$(cat)>"'
    cp "$S/abc/a" topic/copied
    echo moved >new
    mv new 'topic/$(false)] *'
    echo renamed >"$(mktemp topic/tmp.XXX)"
    mv topic/tmp.* topic/renamed
    touch topic/empty
    cp -r "$S/abc" directory
    mv directory topic
    mv topic/copied left
    mkdir "$txn"
    echo txn | tee "$txn/tree/$t/topic/"{new,removed}
    mv "$txn/tree/$t/topic/"{new,final}
    rm "$txn/tree/$t/topic/removed"
    echo >"$txn/commit"
    mv topic old
    mv old/directory topic
    prints sub '<a> <moved> <renamed> <> <a> <b> <c> <txn> <a> <b> <c>'
    touch topic/stays-empty
    becomes "the last message" '<>' tail -n 1 "$S/sub.out"
}

# bats test_tags=slow
@test "subscribe.sh resumes within a revision that is larger than one read" {
    local deep
    deep=$S/abc$(printf '/%0250d' {1..12})
    mkdir -p "$deep"
    for name in {10..59}; do echo "$name" >"$deep/$name"; done
    publish
    subscribe sh -c 'read -r m; [ "$(wc -l <"$0")" != 45 ] && echo "$m"' "$S/sub.out"
    exits sub 1
    subscribe cat
    prints sub "$(echo {10..59} a b c)"
}

@test "subscribe.sh refuses a full path, a bare directory, and history that is gone" {
    fails_with 'full path' within 10 "$QFS_EXAMPLES/subscribe.sh" "$MNT" "$T/topic" "$S/state" cat
    fails_with 'no tree' within 10 "$QFS_EXAMPLES/subscribe.sh" "$S" topic "$S/state" cat
    publish
    echo d >topic/d
    rev >"$MNT/.quorum/compact"
    subscribe cat
    exits sub 3
}

compact_all() {
    echo x | tee other{1,2}
    rev >"$MNT/.quorum/compact"
}

end_when_idle() {
    wait_until 10 grep "^$(rev) " "$S/state.idle"
    end sub
}

@test "a quiet topic's subscriber starts again after a compaction, unless it has missed a message" {
    echo a >topic/a
    subscribe cat
    end_when_idle
    compact_all
    subscribe "${FAILS_AT_B[@]}" "$S/failed"
    wait_until 10 grep "^$(rev) " "$S/state.idle"
    # A compaction ends all streams unless the daemon has read the events before it.
    { echo x >other && within 10 head -1; } <"$MNT/.quorum/watch/$t/.events"
    rev >"$MNT/.quorum/compact"
    echo b >topic/b
    exits sub 7
    subscribe cat
    prints sub 'a b b'
    end_when_idle
    echo c >topic/c
    rm topic/c
    compact_all
    subscribe cat
    exits sub 3
}

# start_as_user NAME SCRIPT ARGUMENT...
start_as_user() {
    if [ "$2" = quorumfs ]; then cp "$QUORUMFS" "$S/$2"; else cp "$QFS_EXAMPLES/$2" "$S"; fi
    chown -R 1234 "$S"
    QFS_EXAMPLES=/usr/bin start "$1" setpriv --reuid 1234 --regid 1234 --clear-groups "$S/$2" "${@:3}"
}

@test "a user's subscriber gets what root copies in, once it is readable" {
    start_as_user sub subscribe.sh "$MNT" "$t/topic" "$S/state" sh -c 'echo "<$(cat)>"'
    mkdir -p "$S"/{d7,d8,d9/private}
    for name in 1 2 3 4 5 6 d7/7 d8/8 d9/9 d9/private/10; do echo "${name##*/}" >"$S/$name"; done
    chmod 700 "$S/d9/private"
    install -m 600 "$S/6" topic
    mv "$S/1" topic
    cp -p "$S/2" topic
    tar -cC "$S" 3 | tar -xC topic
    rsync -a "$S/4" topic
    install -m 644 "$S/5" topic
    chmod 644 topic/6
    cp -a "$S/d7" topic
    rsync -a "$S/d8" topic
    mv "$S/d9" .
    mv d9 topic
    chmod 755 topic/d9/private
    prints sub "$(echo \<{1..10}\>)"
    chmod 700 topic
    echo 11 >topic/11
    chmod 755 topic
    echo 12 >topic/12
    prints sub "$(echo \<{1..12}\>)"
}

@test "a user's subscriber waits for a message that was made private before it came to it" {
    echo a >topic/a
    chmod 600 topic/a # as the install of uutils does
    echo b >topic/b
    start_as_user sub subscribe.sh "$MNT" "$t/topic" "$S/state" cat
    prints sub b
    end_when_idle
    chmod 644 topic/a
    start_as_user sub subscribe.sh "$MNT" "$t/topic" "$S/state" cat
    prints sub 'b a'
    chmod 600 topic/a
    chmod 644 topic/a
    rm topic/a
    echo c >topic/c
    prints sub 'b a c'
    same markers "$(ls "$S/state.private")" ''
}

@test "a user's subscriber skips no message whose directory was closed later" {
    echo a >topic/a
    chmod 700 topic
    start_as_user sub subscribe.sh "$MNT" "$t/topic" "$S/state" cat
    exits sub 1
    chmod 755 topic
    echo b >topic/b
    start_as_user sub subscribe.sh "$MNT" "$t/topic" "$S/state" cat
    prints sub 'a b'
}

@test "a user's watch --latest watches a directory that was private at first" {
    start_as_user watch quorumfs watch --latest topic -- sh -c 'cat topic/*/a 2>/dev/null || ls topic; echo run'
    wait_until 10 grep run "$S/watch.out"
    mkdir -m 700 topic/abc
    wait_until 10 grep abc "$S/watch.out"
    cp -a "$S/abc" topic
    wait_until 10 grep -x a "$S/watch.out"
    for text in first second third; do
        echo $text >topic/abc/a
        wait_until 10 grep $text "$S/watch.out"
    done
}

@test "the scripts do not depend on the wording of other programs' errors" {
    local tool txn=$MNT/.quorum/txn/$t
    for tool in cat stat; do
        printf '#!/bin/sh\n%s "$@" 2>/dev/null || { echo "os error" >&2; exit 1; }\n' "$(command -v $tool)" |
            install -D /dev/stdin "$S/bin/$tool"
    done
    mkdir "$txn"
    echo a:1 >"$txn/tree/$t/topic/new"
    mv "$txn/tree/$t/topic/"{new,a}
    echo >"$txn/commit"
    mkdir -p topic/directory/below
    ln -s nothing topic/link
    PATH=$S/bin:$PATH subscribe cat
    prints sub a:1
    for name in unknown topic; do PATH=$S/bin:$PATH "$QFS_EXAMPLES/upstreams.sh" --once . $name "$S/list"; done
    PATH=$S/bin:$PATH start watch quorumfs watch --latest topic/directory -- sh -c 'ls -d topic/directory || echo gone'
    wait_until 10 test -s "$S/watch.out"
    mkdir "$txn.2"
    rm -r "$txn.2/tree/$t/topic/directory"
    echo >"$txn.2/commit"
    wait_until 10 grep gone "$S/watch.out"
}

@test "upstreams.sh takes CRLF and trailing spaces, and leaves out backups" {
    printf 'a:1\r\n' | tee topic/a topic/a~
    printf 'b:2 \t\n' >topic/b
    "$QFS_EXAMPLES/upstreams.sh" --once . topic "$S/list"
    holds "$S/list" 'upstream topic {\n    server a:1; # a\n    server b:2; # b\n}\n'
}

@test "subscribe.sh refuses an empty topic" {
    fails_with 'empty string' within 10 "$QFS_EXAMPLES/subscribe.sh" "$MNT" '' "$S/state" cat
}

@test "a busy queue takes a dead worker's job back at once" {
    cp -r "$S/abc" todo
    TTL=3600 start dead work-queue.sh . "${JOB[@]}" "$S/never"
    prints dead begun
    end dead
    rmdir "$MNT/.quorum/leases/$(ls workers)"
    ONCE=1 start worker work-queue.sh . cat
    exits worker 0
    prints worker 'a b c'
}

@test "watch --latest repeats a failed command with growing pauses" {
    start watch quorumfs watch --latest topic -- sh -c 'echo run; [ "$(wc -l <"$0")" -ge 3 ]' "$S/watch.out"
    wait_until 10 awk 'END { exit NR < 3 }' "$S/watch.out"
    same pauses "$(grep -oP 'again in \K\d+' "$S/watch.err" | xargs)" '1 2'
}

@test "watch --latest runs its command while the writes go on" {
    local end=$((SECONDS + PATIENCE * STRETCH))
    start watch quorumfs watch --latest topic -- sh -c 'echo run; [ ! -e topic/f ] || : >"$0"' "$S/seen"
    wait_until 10 test -s "$S/watch.out"
    until [ -e "$S/seen" ]; do
        ((SECONDS < end))
        echo x >topic/f
        nap
    done
}

# bats test_tags=timed
@test "watch --latest runs its command about once a second under steady writes" {
    local end
    start watch quorumfs watch --latest topic -- cat /proc/uptime
    wait_until 10 test -s "$S/watch.out"
    end=$((SECONDS + 7))
    while ((SECONDS < end)); do
        echo x >topic/f
        nap
    done
    awk '{ print } NR > 1 && $1 - last > 2 { late = 1 } { last = $1 } END { exit late || NR < 5 }' "$S/watch.out"
}

@test "watch --latest runs when its directory is removed, and when it is back" {
    publish
    start watch quorumfs watch --latest topic -- sh -c 'cat topic/a || echo gone'
    prints watch a
    rm -r topic
    wait_until 10 grep gone "$S/watch.out"
    mkdir topic
    echo back >topic/a
    wait_until 10 grep back "$S/watch.out"
}

@test "upstreams.sh repeats a failed reload, also after it was killed" {
    echo 10.0.0.7:80 >topic/a
    start list quorumfs watch --latest "$T/topic" -- "$QFS_EXAMPLES/upstreams.sh" --once . topic "$S/list" false
    wait_until 10 grep 'again in 2 s' "$S/list.err"
    end list
    start list quorumfs watch --latest "$T/topic" -- "$QFS_EXAMPLES/upstreams.sh" --once . topic "$S/list" touch "$S/reloaded"
    wait_until 10 test -e "$S/reloaded"
    wait_until 10 test ! -e "$S/list.pending"
}

@test "upstreams.sh writes no list that lacks an instance which it could not read" {
    echo 10.0.0.7:80 | tee topic/{a,b}
    install -D /dev/stdin "$S/bin/cat" <<'END'
#!/bin/sh
case $* in */b) echo "cat: b: Connection timed out" >&2; exit 1 ;; esac
exec /bin/cat "$@"
END
    PATH=$S/bin:$PATH fails_with 'timed out' "$QFS_EXAMPLES/upstreams.sh" --once . topic "$S/list"
    fails_with 'No such file' "$QFS_EXAMPLES/upstreams.sh" --once "$S/unmounted" topic "$S/list"
    "$QFS_EXAMPLES/upstreams.sh" --once . unknown "$S/list"
    "$QFS_EXAMPLES/upstreams.sh" --once no/services/yet unknown "$S/list"
    absent "$S/list"
}

@test "a barrier opens when its command fails, or its script is killed" {
    start closer barrier.sh "$LOCK" close sh -c 'exit 7'
    exits closer 7
    within 10 "$QFS_EXAMPLES/barrier.sh" "$LOCK" wait
    start closer barrier.sh "$LOCK" close sh -c 'kill -9 $PPID; sleep 1000'
    exits closer 137
    within 10 "$QFS_EXAMPLES/barrier.sh" "$LOCK" wait
}

@test "barrier.sh fails if its barrier has opened early" {
    fails_with 'may have opened' within 10 "$QFS_EXAMPLES/barrier.sh" "$LOCK" close \
        sh -c 'rmdir "$0"/.quorum/leases/barrier-*' "$MNT"
}

@test "in a double barrier, a process that is killed at work counts as done" {
    start killed double-barrier.sh "$LOCK" 2 sh -c 'kill -9 $PPID'
    start other double-barrier.sh "$LOCK" 2 true
    exits killed 137
    exits other 0
}

@test "cron-once.sh does not repeat a killed job in the same slice" {
    start cron cron-once.sh "$MNT" "$t" 1000000000 "${JOB[@]}" "$S/never"
    prints cron begun
    end cron
    within 10 "$QFS_EXAMPLES/cron-once.sh" "$MNT" "$t" 1000000000 false
}

@test "each awk program of the scripts gives the same with mawk, gawk and busybox" {
    local calls call awk expected
    mapfile -d '' calls < <(grep -rhzoP "\bawk \K[^'\n]*'[^']*'" "$QFS_EXAMPLES")
    same programs "${#calls[@]}" "$(grep -rwo awk "$QFS_EXAMPLES" | wc -l)"
    printf '%s\n' 'x x c d x/x' 'x invitation c' 'cluster 7' 'CapEff: 1' x-backup,job,,1 >"$S/input"
    for call in "${calls[@]}"; do
        unset expected
        for awk in mawk gawk 'busybox awk'; do
            voters=x release=x mounts=x newest=x bash -c "$awk $call" - x x <"$S/input" >"$S/output"
            same "$awk $call" "$(sort "$S/output")" "${expected=$(sort "$S/output")}"
        done
    done
}
