#!/usr/bin/env bats
# quorumfs log and quorumfs diff, and .quorum/log, which they read.
# shellcheck disable=SC2016,SC2030,SC2031 # setup gives each test its own $r
load ../lib/harness
load ../lib/commands
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    t=${T#"$MNT/"}
    r=$(rev)
}
teardown() { leave_test; }

revisions() { quorumfs log "$@" | sed -n 's/^revision \([0-9]*\).*/\1/p' | xargs; }

@test "log says who changed what and when, newest first, also of what is gone" {
    local began=$EPOCHSECONDS time
    mkdir d
    printf 1 | dd of=$'d/-a b\n' status=none
    mv d/-* d/b
    touch other
    rm -r d
    quorumfs log d >"$S/out"
    same log "$(sed -E 's/  20[^ ]*/ TIME/; s/\[[0-9]+\]//' "$S/out")" "revision $(rev) TIME  root on $HOSTNAME (member 1), rm
    rmdir    $t/d
revision $(($(rev) - 1)) TIME  root on $HOSTNAME (member 1), rm
    delete   $t/d/b
revision $((r + 3)) TIME  root on $HOSTNAME (member 1), mv
    rename   \"$t/d/-a b\\n\" -> $t/d/b
revision $((r + 2)) TIME  root on $HOSTNAME (member 1), dd
    put      \"$t/d/-a b\\n\"
revision $((r + 1)) TIME  root on $HOSTNAME (member 1), mkdir
    mkdir    $t/d"
    for time in $(quorumfs log --json d | json 'j["time"]'); do
        time=$(date -d "$time" +%s)
        ((began <= time && time <= EPOCHSECONDS)) || fail "time $time, and it began at $began"
    done
    same JSON "$(quorumfs log --json d | json 'j.get("writer", {}).get("command"), j["events"][0]["event"]' | xargs)" \
        'rm rmdir rm delete mv rename dd put mkdir mkdir'
    same --last "$(revisions d --last 1)" "$(rev)"
    same --since "$(revisions d/b --since $((r + 3)))" $(($(rev) - 1))
    ends_with 1 'is not in the tree' quorumfs log mistyped
    ends_with 1 'quorumfs diff 4 5' quorumfs log 5
}

@test "the time that log prints names that revision" {
    local revision time
    for time in 1 2 3; do echo $time >f && mkdir d && rmdir d; done
    quorumfs log . | awk '/^revision/ { print $2, $3 }' >"$S/times"
    same revisions "$(wc -l <"$S/times")" 10
    while read -r revision time; do
        same "$time" "$(quorumfs diff --json "$time" | json 'j["from_revision"]')" "$revision"
    done <"$S/times"
}

@test "log shows the login behind sudo and the message, as text, to those who see the writer" {
    [ -e /proc/self/loginuid ] || skip "this kernel keeps no logins"
    mkdir "$S/src" && (umask 077 && echo 1 >"$S/src/f")
    (echo 1 >/proc/self/loginuid && quorumfs publish "$S/src/f" f -m $'new key\nrevision 1\e[2J')
    same log "$(quorumfs log f | sed -E '1s/^[^ ]* [^ ]*  [^ ]*  //; s/\[[0-9]+\]//')" \
        "$(id -nu 1) as root on $HOSTNAME (member 1), quorumfs  (txn)
    # new key
    # revision 1\\033[2J
    put      $t/f"
    same JSON "$(quorumfs log --json f | json 'j["writer"]["login"], j["message"].split()[1]')" "$(id -nu 1) key"
    ! as_user log f | grep -e key -e root || false
    quorumfs publish "$S/src/f" g -m "$(printf %0256d 1)"
    same 'a long message' "$(quorumfs log --json g | json 'j["message"]')" "$(printf %0255d 0)"
}

@test "names outlive a restore on another host and a renamed user; status says how far history reaches" {
    local began=$EPOCHSECONDS
    echo 1 >f && mv f g
    quorumfs backup "$MNT" "$S/b.db"
    quorumfs restore "$S/b.db" "$S/data"
    sed 's/^root:/boss:/' /etc/passwd >"$S/passwd"
    printf '#!/bin/bash\nexec unshare --uts bash -c "hostname beta && exec \\"\\$@\\"" - %q "$@"\n' "$QUORUMFS" >"$S/on-beta"
    chmod +x "$S/on-beta"
    QUORUMFS=$S/on-beta DIR=$S/data MNT=$S/new daemon_start
    echo 2 >"$S/new/$t/g"
    same writers "$(within 30 unshare -m bash -c 'mount --bind "$0" /etc/passwd && "$@"' "$S/passwd" \
        "$QUORUMFS" log --json --last 3 "$S/new/$t" | json 'j["writer"]["user"], j["writer"]["host"]' | xargs)" \
        "root beta root $HOSTNAME root $HOSTNAME"
    echo "$r" >"$S/new/.quorum/compact"
    (($(setting_of "$S/new/.quorum/status" history_since) >= began))
    on_terminal "$QUORUMFS status $S/new" | tr -d '\r' | grep -Eq "history: back to 20[-0-9 :]+, revision $r\$"
    same JSON "$(quorumfs status --json "$S/new" | json 'j["compacted"], j["history_since"] > 0')" "$r True"
    MNT=$S/new daemon_stop
}

@test "log -f shows the last revisions, oldest first, and then new ones" {
    local pid
    for i in 1 2 3; do echo $i >f; done
    "$QUORUMFS" log -f -p --last 2 f >"$S/out" 3>&- &
    pid=$!
    wait_until 10 grep -qx +3 "$S/out"
    echo 1 >other && echo 4 >f
    wait_until 10 grep -qx +4 "$S/out"
    kill "$pid"
    same lines "$(grep -E '^[-+][0-9]' "$S/out" | xargs)" '-1 +2 -2 +3 -3 +4'
}

@test "a name .events has a log, too" {
    mkdir d && echo 1 >d/.events && echo 1 >d/other
    same revisions "$(revisions d/.events)" $((r + 2))
}

@test "a user sees no names, writers and contents that are not for that user" {
    mkdir -m 700 shut
    echo secret >shut/name
    (umask 077 && echo secret >private)
    echo open >public
    as_user log -p --since "$r" . >"$S/out" 2>"$S/err" || true
    ! grep -E 'secret|shut/name' "$S/out" "$S/err" || false
    same writers "$(grep -c 'root on' "$S/out")" 1
    grep -qx +open "$S/out"
    fails_with "cannot read \"$t/private\": Permission denied" as_user diff "$r"
    as_user diff "$r" 2>&1 | grep -qx +open
}

@test "diff fails for a directory whose changes are hidden from the user, as diff -r does" {
    mkdir -p d/shut && echo 1 | tee d/shut/f d/private >d/open && chmod 700 d/{shut,private}
    r=$(rev)
    echo 2 | tee d/shut/f >d/open
    ends_with 1 "cannot read \"$t/d/shut\"" as_user diff "$r" d/shut
    fails_with "cannot read \"$t/d/shut\"" as_user diff "$r" d --json
    as_user diff "$r" d | grep -qx +2
    chmod 755 d/shut
    fails_with "cannot read \"$t/d/shut\"" as_user diff "$r" d
    r=$(rev)
    echo 3 >d/open
    as_user diff "$r" d >"$S/out" # the private file has not changed
}

@test "the closed directory of the tokens' rights fails no user's diff of the whole tree" {
    mkdir -m 700 "$MNT/.quorum-parts"
    r=$(rev)
    echo 1 >f
    as_user diff "$r" "$MNT" >"$S/out"
    grep -qx +1 "$S/out"
    ends_with 1 'cannot read ".quorum-parts"' as_user diff "$r" "$MNT/.quorum-parts"
    rmdir "$MNT/.quorum-parts"
}

@test "a user sees no names, writers and contents of what was closed since" {
    mkdir shut
    echo secret >shut/name
    echo secret >private
    echo open >public
    chmod 700 shut
    chmod 600 private
    as_user log -p --since "$r" . >"$S/out" 2>"$S/err" || true
    ! grep -E 'secret|shut/name' "$S/out" "$S/err" || false
    same writers "$(grep -c 'root on' "$S/out")" 1
    grep -qx +open "$S/out"
}

@test "patch makes the new tree of the old one with the output of diff, and back" {
    local old
    mkdir moved was-dir
    seq 30 | tee -- lines gone moved/f was-dir/f mode $'-a b\t"' undone >/dev/null
    touch empty && ln -s a link
    old=$(rev)
    cp -a . "$S/old" && cp -a . "$S/work"
    sed -i 15d lines && printf 'no newline' >$'-a b\t"' && chmod 755 mode && ln -sfn b link
    rm -r gone empty was-dir && mv moved 'new place' && touch new-empty
    echo 1 >undone && seq 30 >undone
    quorumfs diff "$old" . >"$S/patch"
    ! grep undone "$S/patch" || false
    patch -s -d "$S/work" -p2 <"$S/patch"
    diff -r --no-dereference . "$S/work"
    same mode "$(stat -c %a "$S/work/mode")" 755
    quorumfs diff "head..$old" | patch -s -d "$S/work" -p2
    diff -r --no-dereference "$S/old" "$S/work"
    same "below a renamed directory" \
        "$(quorumfs diff --json "$old" moved/f | json 'j["changes"]')" \
        "[{'change': 'removed', 'path': '$t/moved/f', 'type': 'file'}]"
}

# GNU patch 2.8 refuses to write such a name, whichever program has made the diff.
@test "diff quotes a newline in a name as GNU diff does, and git applies that, and back" {
    local name=$'-a b\n"' old
    seq 3 >"$name"
    old=$(rev)
    mkdir "$S/a" "$S/b"
    cp -a . "$S/a/$t" && cp -a . "$S/work"
    printf 'no newline' >"$name"
    cp -a . "$S/b/$t"
    quorumfs diff "$old" . >"$S/patch"
    same diff "$(sed 1d "$S/patch")" "$(cd "$S" && diff -u {a,b}/"$t/$name" | cut -f 1)"
    git init -q "$S/work"
    git -C "$S/work" apply -p2 <"$S/patch"
    diff -r -x .git . "$S/work"
    quorumfs diff "head..$old" . | git -C "$S/work" apply -p2
    diff -r -x .git "$S/a/$t" "$S/work"
}

@test "diff tells of binary files, owners and attributes, and sends no escapes to a terminal" {
    printf 'a\0' >binary && touch owner xattr && mkdir d
    r=$(rev)
    printf 'b\0' >binary && chown 1:2 owner && setfattr -n user.a -v b xattr && chmod 700 d
    same diff "$(quorumfs diff "$r" 2>"$S/said")" "diff --git a/$t/binary b/$t/binary
Binary files a/$t/binary and b/$t/binary differ
# $t/d/: mode 0755 -> 0700
# $t/owner: owner 0:0 -> 1:2
# $t/xattr: extended attributes differ"
    grep -q "will not apply: .* binary file \"$t/binary\"" "$S/said"
    printf '\e[2J\n' >escape
    on_terminal "'$QUORUMFS' diff head-1" | grep -qF '+\033[2J'
    quorumfs diff head-1 | grep -qF $'+\e[2J'
}

# bats test_tags=slow
@test "a revision is a number, or a time as people write it" {
    local now text
    from() { quorumfs diff --json "$1" | json 'j["from_revision"]'; }
    echo 1 >f
    r=$(rev)
    now=$((EPOCHSECONDS + 1))
    wait_until 5 eval "((\$(date +%s%N) > ${now}200000000))"
    echo 2 >f
    export TZ=XXX-5:30
    for text in "$r" head-1 HEAD~1 "$(date -Is -d "@$now")" "$(TZ=XXX+8 date -Ins -d "@$now")" \
        "$(date -u -d "@$now" +%FT%TZ)" "$(date -d "@$now" '+%F %T')"; do
        same "$text" "$(from "$text")" "$r"
    done
    for text in '10m ago' '2 days ago' yesterday 2001-02-03; do same "$text" "$(from "$text")" 1; done
    for text in '10 ago' 2026-02-30 '2026-01-01 25:00' -1x ''; do
        ends_with 2 'bad revision' quorumfs diff -- "$text"
    done
    ends_with 1 'out of range' quorumfs diff 2199-01-01
}

# bats test_tags=slow
@test "one file of .quorum/log is bounded and says where to go on; log shows all of it" {
    local i
    mkdir "$S/src" && (cd "$S/src" && seq 1500 | xargs touch)
    for i in 1 2 3 4; do quorumfs publish "$S/src" "d$i" >/dev/null; done
    same "last line" "$(tail -1 "$MNT/.quorum/log/$r..$(rev)/$t/.events")" $'end\t'$((r + 3))
    same puts "$(quorumfs log . | grep -c '^    put')" 6000
    same revisions "$(revisions d1)" $((r + 1))
    fails_with 'out of range' cat "$MNT/.quorum/log/1..99999999/.events"
    absent "$MNT/.quorum/log/2..1"
    mkdir "$S/empty" && quorumfs publish "$S/empty" --max-delete 9999 . >/dev/null
}

@test "log and diff go over the gap of a restore, and stop where history is compacted" {
    local before
    echo 1 >f && echo 2 >f
    before=$(rev)
    quorumfs backup "$S/b.db"
    quorumfs restore "$S/b.db" "$S/data"
    DIR=$S/data MNT=$S/new daemon_start
    cd "$S/new/$t"
    echo 3 >f
    same revisions "$(revisions f)" "$((before + 1000000001)) $before $((before - 1))"
    same lines "$(quorumfs log -p --last 3 | grep -E '^[-+][0-9]' | xargs)" '-2 +3 -1 +2'
    same lines "$(quorumfs diff $((before - 1)) | grep -E '^[-+][0-9]' | xargs)" '-1 +3'
    echo "$before" >"$S/new/.quorum/compact"
    quorumfs log f 2>&1 | tail -1 | grep -q "up to revision $before has been compacted"
    ends_with 1 compacted quorumfs diff $((before - 1))
    ends_with 1 compacted quorumfs log f --since $((before - 2))
    quorumfs log f --since 1h 2>&1 | tail -1 | grep -q "up to revision $before has been compacted"
    same 'what is left' "$(revisions f --since '1 hour ago')" $((before + 1000000001))
    MNT=$S/new daemon_stop
}

@test "git apply takes a diff in which a link becomes a directory" {
    local old
    ln -s elsewhere d
    old=$(rev)
    mkdir "$S/linked" && cp -a d "$S/linked"
    rm d && mkdir d && echo 1 >d/f
    quorumfs diff "$old" "$T" >"$S/patch"
    git -C "$S/linked" apply -p2 "$S/patch"
    [ ! -L "$S/linked/d" ]
    holds "$S/linked/d/f" '1\n'
}

# This test is the last, since the others need the history that it compacts.
@test "watch and log -f go on when the history is compacted while their path is quiet" {
    local pids=() before
    before=$(rev)
    echo 1 >first
    "$QUORUMFS" watch . --since "$before" >"$S/watch" 2>&1 3>&- &
    pids+=($!)
    "$QUORUMFS" log -f . >"$S/log" 2>&1 3>&- &
    pids+=($!)
    for out in watch log; do wait_until 10 grep -q first "$S/$out"; done
    exec 8<"$MNT/.quorum/watch/beside-$t/.events"
    echo 1 >"$MNT/beside-$t"
    within 10 head -n 1 <&8 # the streams have passed that revision
    exec 8<&-
    quorumfs compact head
    echo 1 >second
    for out in watch log; do wait_until 10 grep -qE 'second|compacted' "$S/$out"; done
    kill "${pids[@]}" || true
    same "outputs with the change" "$(grep -l second "$S/watch" "$S/log" | wc -l)" 2
}
