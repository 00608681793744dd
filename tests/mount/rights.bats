#!/usr/bin/env bats
# A content and its rights take effect together, and nobody else publishes a part of it.
# shellcheck disable=SC2016
load ../lib/harness
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

as() { setsid -w setpriv --reuid="$1" --regid="$1" --clear-groups "${@:2}" 3>&-; }
rights() { same "rights of $1" "$(setsid -w stat -c '%a %u:%g' "$1" 3>&-)" "$2"; }

secret() { (umask 077 && echo SECRET >"$1"); }

@test "cp -p over a private file is one revision, and history keeps the secret" {
    secret conf
    echo template >"$S/template"
    chown 1234:50 "$S/template"
    touch -d @1000000000 "$S/template"
    cp -p "$S/template" conf
    rights conf '644 1234:50'
    same time "$(stat -c %Y conf)" 1000000000
    same history "$(as 1234 sh -c 'cat "$0"/* 2>/dev/null' "$MNT/.quorum/history/${T##*/}/conf")" template
    expect_revisions 1 "cp -p '$S/template' conf"
}

@test "until the commit the script is told the new rights, and others go by the old ones" {
    secret f
    exec 4>f
    echo new >&4
    chmod 644 f
    chown 1234 f
    same script "$(stat -c '%a %u' f)" '644 1234'
    rights f '600 0:0'
    fails_with "Permission denied" as 1234 cat f
    fails_with "Permission denied" setpriv --reuid=1234 --regid=1234 --clear-groups cat f
    fails_with "not permitted" as 1234 chmod 666 f
    exec 4>&-
    same content "$(as 1234 cat f)" new
}

@test "what a change takes away is gone at once, also if the commit never comes" {
    put f old
    chown 1234:50 f
    chmod 664 f
    actor_start A
    A open 3 f wt
    A fchown 3 7 8
    rights f '644 0:50'
    fails_with "not permitted" as 1234 chmod 4755 f
    A close 3
    rights f '664 7:8'
    put f old
    A open 3 f wt
    A fchmod 3 700
    setsid -w sh -c 'echo SECRET >f'
    rights f '600 7:8'
    actor_signal A KILL
    expect_log 'writes to .* are dropped'
    rights f '600 7:8'
}

@test "a writer that gives its file away and drops root can still set the mode" {
    secret f
    within 60 python3 -I -S -c '
import os
with open("f", "w") as f:
    os.fchown(f.fileno(), 1234, 1234)
    os.setuid(1234)
    os.chmod("f", 0o640)
    f.write("new")'
    rights f '640 1234:1234'
    same history "$(as 1234 sh -c 'cat "$0"/* 2>/dev/null' "$MNT/.quorum/history/${T##*/}/f")" new
}

@test "of two writers that overlap, each content gets its own rights" {
    secret f
    actor_start A
    actor_start B setsid
    A open 3 f wt
    A write 3 public
    A fchown 3 1000 1000
    A fchmod 3 644
    B open 3 f wt
    B write 3 SECRET
    B fchown 3 2000 2000
    B fchmod 3 600
    A close 3
    rights f '644 1000:1000'
    B close 3
    rights f '600 2000:2000'
}

@test "a copy that is killed leaves the old content its time" {
    put f old
    touch -d @1000 f
    actor_start A
    A open 3 f wt
    A write 3 new
    A futimens 3 2000
    actor_signal A KILL
    expect_log 'writes to .* are dropped'
    same time "$(stat -c %Y f)" 1000
}

@test "an exchange commits what the script has written to either file" {
    put f old
    within 60 python3 -c '
import ctypes, subprocess
with open("t", "xb", buffering=0) as t:
    t.write(b"new")
    assert ctypes.CDLL(None).renameat2(-100, b"f", -100, b"t", 2) == 0
    assert subprocess.check_output(["cat", "f"], start_new_session=True) == b"new"'
}

@test "a writer stays under a range that its holder locks again" {
    put f old
    actor_start A
    actor_start B
    A open 3 f +
    A lock 3 w
    B open 3 f wa
    B write 3 +new
    A lock 3 w
    A lock 3 u
    others_see f old+new
}

@test "rights go with writes in place too, but not with appends" {
    secret f
    actor_start A
    A open 3 f +
    A write 3 public
    A fchmod 3 644
    rights f '600 0:0'
    A close 3
    rights f '644 0:0'
    A open 3 f wa
    A write 3 more
    A fchmod 3 640
    rights f '640 0:0'
}

@test "they follow a second O_TRUNC, and are dropped with the content" {
    secret f
    actor_start A
    A open 3 f wt
    A fchmod 3 644
    A open 4 f wt
    A write 4 new
    A close 4
    rights f '644 0:0'
    A open 4 f wt
    A chmod f 666
    actor_signal A KILL
    expect_log 'writes to .* are dropped'
    rights f '644 0:0'
}

@test "a later chmod or chown by somebody else stays, and takes suid away" {
    secret f
    actor_start A
    A open 3 f wt
    A write 3 new
    A fchmod 3 666
    setsid -w chmod 600 f
    A close 3
    rights f '600 0:0'
    A open 3 f wt
    A fchmod 3 4755
    setsid -w chown 1234 f
    A close 3
    rights f '755 1234:0'
}

@test "what a writer has set goes with its writes to a file that took the name first" {
    exec 4>key 5>plain
    chmod 600 key
    setfattr -n user.kind -v key key
    echo SECRET >&4
    setsid -w touch key plain 4>&- 5>&-
    chmod 640 plain
    exec 4>&- 5>&-
    rights key '600 0:0'
    rights plain '640 0:0'
    same attribute "$(getfattr --only-values -n user.kind key)" key
    holds key 'SECRET\n'
}

@test "the close fails if the user who took the name could read a secret" {
    chmod 1777 .
    actor_start A
    A open 3 key wct 600
    A write 3 SECRET
    A open 4 public wct 644
    A write 4 public
    as 1234 touch key public
    A fails EACCES close 3
    A close 4
    expect_log 'commit of .*key.* failed'
    holds key ''
    holds public public
}

@test "a stranger's lock commits nothing of a writer, however long that rests" {
    put f old
    put witness ''
    actor_start A
    actor_start B setsid
    B open 3 f r
    B flock 3 s
    A open 3 f wt
    A write 3 half
    B open 4 witness w
    B flock 4 x
    B write 4 rested
    becomes witness rested cat "$MNT/.quorum/at/head/${T##*/}/witness"
    B flock 3 u
    others_see f old
}

@test "threads that each rewrite a file publish only their own values" {
    within 120 python3 -c '
import sys, threading
def put(letter):
    for _ in range(100):
        with open("f", "wb", buffering=0) as f:
            f.write(letter * 3)
            f.write(letter * (2 if letter == b"a" else 5) + b"\n")
threads = [threading.Thread(target=put, args=(x,)) for x in (b"a", b"b")]
[t.start() for t in threads]
[t.join() for t in threads]'
    same values "$(cat "$MNT/.quorum/history/${T##*/}/f"/* | sort -u | paste -sd' ')" 'aaaaa bbbbbbbb'
}

@test "one thread's fsync and close commit nothing of another, and a late close undoes nothing" {
    put f old
    actor_start A
    A thread open 3 f wt
    A write 3 first
    A thread open 4 f wt
    A write 4 second
    A fsync 4
    others_see f second
    A close 4
    A open 4 f wa
    A write 4 +more
    A fsync 4
    A close 4
    A close 3
    others_see f second+more
}

@test "copy_file_range goes to its offset once O_APPEND is cleared" {
    put f abcd
    put source XX
    actor_start A
    A open 3 f wa
    A setfl 3 ''
    A open 4 source r
    A copy 4 3 2
    A close 3
    holds f XXcd
}

@test "a script that reads the old content of a file that it writes is logged once, and counted" {
    local before
    before=$(setting_of "$MNT/.quorum/status" old_reads)
    put f old
    x 'exec 3>f; cat f >"'"$S"'/1"; cp f g; orphan cat f >/dev/null; echo new >&3; cat f >/dev/null'
    x 'echo new >f; cat f >/dev/null; exec 3>>f; echo more >&3; cat f >/dev/null'
    x 'exec 3>new; echo new >&3; cat new >/dev/null'
    holds "$S/1" old
    same count "$(setting_of "$MNT/.quorum/status" old_reads)" $((before + 2))
    same lines "$(grep -c "reads the old content of \"/${T##*/}/" "$MNT.log")" 1
    grep -E "pid [0-9]+ \(cat\) reads the old content of \"/${T##*/}/f\"" "$MNT.log"
}

# overlayfs reads the lower file with the credentials of who has mounted it, not with the caller's.
@test "a user's overlay copies up a file that the writer may not read" {
    mkdir lower
    echo old >lower/f
    chown -R 1234:1234 lower
    chmod 200 lower/f
    as 1234 unshare -Urm sh -c 'mount -t tmpfs none /mnt && cd /mnt && mkdir l u w &&
        mount -t overlay none -o userxattr,lowerdir=l,upperdir=u,workdir=w l' ||
        skip "users cannot mount an overlay here"
    as 1234 unshare -Urm sh -ec 'mount -t tmpfs none /mnt; mkdir /mnt/u /mnt/w /mnt/m
        mount -t overlay none -o userxattr,lowerdir=lower,upperdir=/mnt/u,workdir=/mnt/w /mnt/m
        setpriv --bounding-set=-all --inh-caps=-all sh -c "echo new >>/mnt/m/f"
        cat /mnt/m/f' >"$S/read"
    holds "$S/read" 'old\nnew\n'
}
