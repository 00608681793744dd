#!/usr/bin/env bats
# Programs that look at a file before its commit. They wait briefly, and a commit that they have
# missed all the same is told again. A file in $QFS_ROOT switches each failpoint on.
# shellcheck disable=SC2016,SC2030,SC2031 # inner shells expand these; each case has its own `started`
load ../lib/harness
load ../lib/linger
load ../lib/replay

setup_file() {
    local points
    needs_failpoints
    root_file
    points=fs.replay.long=while:$QFS_ROOT/patient,fs.early.long=while:$QFS_ROOT/long
    points+=,replica.store=hold:$QFS_ROOT/hold,replayer.call=hold:$QFS_ROOT/slow
    points+=,fs.shared=while:$QFS_ROOT/offline,fs.barrier.fail=while:$QFS_ROOT/offline
    points+=,fs.commit.fail=while:$QFS_ROOT/fail
    export QFS_TEST_FAILPOINTS=$points${QFS_TEST_FAILPOINTS:+,$QFS_TEST_FAILPOINTS}
    export QUORUMFS_TEST_INJECT=$QFS_ROOT/inject
    daemon_start
}

setup() {
    enter_test
    cd /
    F=$T/f started=()
    switch_on patient
    actor_start A setsid
    actor_start B setsid
}

teardown() {
    kill "${started[@]}" 2>/dev/null || true
    switch_off patient long hold slow offline fail
    daemon_alive || back
    leave_test
}

switch_on() { (cd "$QFS_ROOT" && touch "$@"); }
switch_off() { (cd "$QFS_ROOT" && rm -f "$@"); }

# It is a new file each time, since a close does not wait if it follows another one closely.
begin_overwrite() { rm -f "$F" && put "$F" old && A open 3 "$F" wt && A write 3 new; }
begin_new_file() { A open 3 "$F" wct && A write 3 new; }
close_gives() { record "$S/events" "$T" && A close 3 && own_told && sees "$1"; }
readonly TOLD_AGAIN=$'f MODIFY\nf CLOSE_WRITE'

begin_waiting() { actor_begin "$@" && waits "${ACTOR_PID[$1]}"; } # begin_waiting ACTOR COMMAND...
# With `long`, a wait that nothing else ends takes a minute.
is_quick() {
    local began=$SECONDS
    "$@" || return 1
    ((SECONDS - began < 45)) || fail "this has waited until its bound: $*"
}

hold_close() {
    switch_on hold
    actor_begin A close 3
    wait_until 10 command_waits
}

# ---- Which commits are told again ----

@test "a commit that nobody has missed gets only the kernel's events" {
    begin_new_file
    close_gives 'f CLOSE_WRITE'
    begin_overwrite
    close_gives 'f CLOSE_WRITE'
}

@test "neither a look before the last write counts, nor the writer's fstat" {
    begin_overwrite
    B get "$F"
    B stat "$F"
    A write 3 more
    A size 3
    close_gives 'f CLOSE_WRITE'
}

@test "a stat counts, also one by another thread of the writer's process" {
    for looker in B 'A thread'; do
        begin_overwrite
        $looker stat "$F"
        close_gives "$TOLD_AGAIN"
    done
}

@test "so does a program that has the file open for reading, or has had it open since the write" {
    put "$F" old
    B open 4 "$F" r
    A open 3 "$F" wt
    A write 3 new
    close_gives "$TOLD_AGAIN"
    B close 4
    rm "$F"
    put "$F" old
    B open 4 "$F" r
    A open 3 "$F" wt
    A write 3 new
    B pread 4 0 99
    B close 4
    close_gives "$TOLD_AGAIN"
}

@test "so does a look through the control directory" {
    begin_overwrite
    holds "$MNT/.quorum/local/${F#"$MNT/"}" old
    close_gives "$TOLD_AGAIN"
    rm "$F"
    A open 3 "$F" wc
    same listing "$("$QUORUMFS" ls "$T")" ''
    close_gives "$TOLD_AGAIN"
}

@test "so does a look at the revision, but none at other control files" {
    begin_overwrite
    cat "$MNT"/.quorum/{metrics,health,holders,members/1/state} >/dev/null
    close_gives 'f CLOSE_WRITE'
    begin_overwrite
    cat "$MNT/.quorum/revision" >/dev/null
    close_gives "$TOLD_AGAIN"
}

@test "so does a look that has failed in an outage" {
    restart HUP --offline-reads fail
    begin_overwrite
    switch_on offline
    B fails ETIMEDOUT get "$F"
    switch_off offline
    close_gives "$TOLD_AGAIN"
    restart HUP
}

@test "a name that a lookup or a listing has lacked gets IN_CREATE again" {
    begin_new_file
    B fails ENOENT stat "$F"
    close_gives $'f CREATE\n'"$TOLD_AGAIN"
    rm "$F"
    begin_new_file
    same listing "$(ls "$T")" ''
    close_gives $'f CREATE\n'"$TOLD_AGAIN"
}

@test "so does an empty file" {
    A open 3 "$F" wc
    B fails ENOENT stat "$F"
    close_gives $'f CREATE\n'"$TOLD_AGAIN"
}

@test "so does one that another member has made meanwhile" {
    begin_new_file
    B fails ENOENT stat "$F"
    remote 'put f theirs'
    told
    close_gives $'f CREATE\n'"$TOLD_AGAIN"
}

@test "a missed name does not come back after its rename" {
    begin_new_file
    B fails ENOENT stat "$F"
    record "$S/events" "$T"
    A rename "$F" "$T/g"
    A close 3
    own_told
    recorded
    same 'names made after the rename' "$(sed -n '/MOVED_TO/,$p' "$S/events" | grep CREATE)" ''
    grep -q $'g\tMOVED_TO' "$S/events"
    absent "$F"
}

@test "the looks before a restart are not forgotten" {
    begin_new_file
    B fails ENOENT stat "$F"
    restart HUP
    record "$S/events" "$T"
    A close 3
    own_told
    recorded
    grep -q $'f\tCREATE' "$S/events"
    same 'last events' "$(tail -2 "$S/events" | cut -f 2- | tr '\t' ' ')" "$TOLD_AGAIN"
}

# ---- IN_CLOSE_WRITE ----

@test "a watcher with IN_EXCL_UNLINK hears of each commit of a file whose name was missed" {
    within 60 python3 - "$T" <<'END'
import ctypes, os, select, subprocess, sys
folder, IN_MODIFY, IN_EXCL_UNLINK = sys.argv[1], 0x2, 0x4000000
libc = ctypes.CDLL(None)
events = libc.inotify_init()
assert libc.inotify_add_watch(events, folder.encode(), IN_MODIFY | IN_EXCL_UNLINK) > 0
for name, commits in ("closed", [os.close]), ("synced", [os.fsync, os.close]):
    fd = os.open(f"{folder}/{name}", os.O_WRONLY | os.O_CREAT)
    subprocess.run(["orphan", "ls", folder], check=True)
    for commit in commits:
        os.write(fd, b"more")
        while select.select([events], [], [], 0)[0]:
            os.read(events, 4096)
        commit(fd)
        assert name.encode() in os.read(events, 4096)
END
}

@test "a commit for which no close waits is followed by IN_CLOSE_WRITE" {
    put "$F" old
    A open 3 "$F" wt
    actor_fork A C
    A close 3
    C write 3 new
    watch "$S/seen" -m -e modify,close_write --format %e "$T"
    actor_signal C KILL
    becomes events 'CLOSE_WRITE,CLOSE MODIFY CLOSE_WRITE,CLOSE' paste -sd ' ' "$S/seen"
}

@test "a close does not wait long for the replayer, and IN_CLOSE_WRITE still comes last" {
    begin_overwrite
    B stat "$F"
    record "$S/events" "$T"
    switch_off patient
    switch_on slow
    A close 3
    switch_off slow
    own_told
    sees $'f CLOSE_WRITE\n'"$TOLD_AGAIN"
}

@test "a slow replayer does not hold up each close of a busy file" {
    local before
    put "$F" old
    B open 4 "$F" r
    switch_on slow
    before=$SECONDS
    within 200 python3 -c 'import sys
for n in range(20):
    with open(sys.argv[1], "w") as file:
        file.write(str(n))' "$F"
    ((SECONDS - before < 60)) || fail "most of 20 closes have waited for 5 s"
}

@test "an fsync that is followed by its close gives no further event" {
    begin_overwrite
    record "$S/events" "$T"
    A fsync 3
    A close 3
    own_told
    sees 'f CLOSE_WRITE'
}

@test "a watcher of close_write hears of a writer that syncs all the time" {
    switch_off patient
    watch "$S/seen" -e close_write "$T"
    A open 3 "$F" wcs
    touch "$S/go"
    actor_begin A while "$S/go" pwrite 3 0 new
    wait_until 10 test -s "$S/seen"
    rm "$S/go"
    actor_end A
}

@test "an inbox that waits for finished files takes each one" {
    mkdir "$T/inbox"
    echo text >"$S/letter"
    watch "$S/seen" -m -e modify,close_write,moved_to --format '%f %e' "$T/inbox"
    for n in $(seq 10); do
        cp "$S/letter" "$T/inbox/copied$n"
        echo text >"$T/inbox/echoed$n"
    done
    sed -i s/text/edited/ "$T/inbox/copied1"
    own_told
    touch "$T/inbox/end"
    wait_until 10 grep -q '^end CLOSE_WRITE' "$S/seen"
    same 'finished files' "$(awk '{ last[$1] = $2 } END {
        for (name in last) n += name ~ /^(copied|echoed)/ && last[name] != "MODIFY"
        print n }' "$S/seen")" 20
}

# ---- A commit that only sets the time ----

# close_behind_remote_put: another member's content is ordered before the close, but not yet applied.
close_behind_remote_put() {
    switch_on hold
    remote 'put f theirs' 3>&- &
    started+=($!)
    wait_until 10 command_waits
    actor_begin A close 3
    becomes 'waiting commands' 2 metric commands_waiting
    switch_off hold
    actor_end A
    holds "$F" theirs
}

@test "it does not erase a content that is on its way, also under a lock or in a lease's keys" {
    local lease=$MNT/.quorum/leases/early
    touch "$F"
    A open 4 "$F" r
    A flock 4 s
    A open 3 "$F" wt
    close_behind_remote_put
    A close 4
    mkdir "$lease"
    echo 3600 >"$lease/ttl"
    : >"$lease/keys/${F#"$MNT/"}"
    A open 3 "$lease/keys/${F#"$MNT/"}" wt
    close_behind_remote_put
    rmdir "$lease"
}

@test "its failure is reported, and stops no append" {
    touch "$F"
    allow_log 'commit of .* failed'
    A open 3 "$F" wt
    switch_on fail
    A fails ETIMEDOUT close 3
    switch_off fail
    A open 3 "$F" wa
    A write 3 line
    A close 3
}

# ---- Looks that wait ----

@test "a stat and an open wait for a commit that is on its way" {
    switch_on long
    begin_overwrite
    hold_close
    begin_waiting B get "$F"
    switch_off hold
    actor_end A
    actor_end B
    same content "$(said)" new
}

@test "a lookup and a listing wait for a new file, and then nothing is told again" {
    switch_on long
    actor_start C setsid
    begin_new_file
    begin_waiting B get "$F"
    begin_waiting C open 4 "$T" rD
    close_gives 'f CLOSE_WRITE'
    actor_end B
    same content "$(said)" new
    actor_end C
    C list 4
    same entries "$(said)" 3
}

# SQLite's reader looks for the journal, and its writer commits that only when it has the lock.
@test "a process that holds a lock does not wait for a new file whose writer may need that lock" {
    switch_on long
    put "$T/db" x
    B open 4 "$T/db" r
    B lock 4 r 0 1
    begin_new_file
    is_quick B fails ENOENT stat "$F"
    is_quick B open 5 "$T" rD
    close_gives $'f CREATE\n'"$TOLD_AGAIN"
}

@test "a handler that asks for the size of each new file finds them all" {
    switch_on long
    within 60 python3 - "$T" <<'END'
import ctypes, os, subprocess, sys
folder, IN_CREATE = sys.argv[1], 0x100
libc = ctypes.CDLL(None)
assert libc.inotify_add_watch(events := libc.inotify_init(), folder.encode(), IN_CREATE) > 0
for n in range(10):
    with subprocess.Popen(["sh", "-c", f"date >{folder}/{n}"], start_new_session=True):
        os.read(events, 4096)
        assert os.path.getsize(f"{folder}/{n}") > 0
END
}

@test "the writer's own session does not wait, and neither does another name" {
    switch_on long
    begin_new_file
    is_quick A get "$F"
    is_quick A open 4 "$T" rD
    is_quick B fails ENOENT stat "$T/other"
}

@test "the wait for a commit is bounded, and the file then holds up no other reader" {
    begin_overwrite
    hold_close
    B get "$F"
    same content "$(said)" old
    switch_on long
    is_quick B get "$F"
    actor_waits A
}

@test "a scan that has waited for one file does not wait for the next" {
    begin_overwrite
    put "$T/g" old
    actor_start C setsid
    C open 3 "$T/g" wt
    C write 3 new
    hold_close
    actor_begin C close 3
    becomes 'waiting commands' 2 metric commands_waiting
    B get "$F"
    switch_on long
    is_quick B get "$T/g"
}

@test "a poller does not keep others from making files in the directory" {
    touch "$S/go"
    setsid bash -c 'while [ -e "$0/go" ]; do [ ! -e "$1" ] || exit 0; done' "$S" "$F" 3>&- &
    started+=($!)
    begin_new_file
    for n in $(seq 10); do
        B open 4 "$T/$n" wc
        B close 4
    done
    A close 3
    wait "${started[0]}"
}

@test "a wait ends at a signal that its caller handles, and at one that kills it" {
    switch_on long
    begin_new_file
    setsid python3 -c 'import os, signal, sys
signal.signal(signal.SIGUSR1, lambda *_: None)
open(sys.argv[2], "w").close()
print(os.path.exists(sys.argv[1]))' "$F" "$S/ready" >"$S/found" 3>&- &
    started+=($!)
    wait_until 10 test -e "$S/ready"
    waits "${started[0]}"
    kill -USR1 "${started[0]}"
    is_quick wait "${started[0]}"
    holds "$S/found" 'False\n'
    begin_waiting B stat "$F"
    is_quick actor_signal B KILL
}

@test "it ends at a restart and at a stop" {
    switch_on long
    begin_new_file
    begin_waiting B stat "$F"
    is_quick restart HUP
    actor_end B ENOENT
    A close 3
    A open 3 "$T/g" wc
    begin_waiting B stat "$T/g"
    allow_restarts
    is_quick daemon_end
    actor_answer B || [[ $SAID == E* ]] # the mount may end before the kernel has asked again
    actors_end
    daemon_start
}
