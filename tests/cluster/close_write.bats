#!/usr/bin/env bats
# IN_CLOSE_WRITE means that the writer is done. Member 1 has the writer A. It has a watcher too, and
# so have member 2 and a reader.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153 # inner shells expand these; each case has its own `started`
load ../lib/harness
load ../lib/cluster
load ../lib/readers
load ../lib/linger

setup_file() {
    export QFS_TEST_FAILPOINTS=fs.replay.long=while:$BATS_FILE_TMPDIR/patient
    cluster_file 3 && allow_readers && allow_restarts && readers_add r1
}
teardown_file() { readers_end && cluster_file_end; }

setup() {
    local id
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER D=$M1/$T F=$M1/$T/f started=() watchers=(1 2 r1) marks=0
    mkdir "$S" "$D"
    caught_up r1
    for id in "${watchers[@]}"; do watch "$S/$id" -m --format '%f %e' "$QFS_ROOT/m$id/$T"; done
    actor_start A setsid
    actor_start B setsid
}

teardown() {
    local id
    rm -f "$BATS_FILE_TMPDIR/patient"
    actors_end
    kill "${started[@]}" 2>/dev/null || true
    for id in 1 2 r1; do on $id daemon_alive || on $id back; done
    leave_cluster_test
}

count() { grep -c "^$2 $3" "$S/$1"; } # count MACHINE NAME EVENT

# Returns when the watchers have heard of all that was committed.
all_have_heard() {
    local id
    mkdir "$M3/$T/mark$((++marks))"
    for id in "${watchers[@]}"; do wait_until 10 grep -q "^mark$marks CREATE" "$S/$id"; done
}

closed() { # closed TIMES [NAME]
    local id
    for id in "${watchers[@]}"; do becomes "closes on $id" "$1" count "$id" "${2:-f}" CLOSE_WRITE; done
    all_have_heard
    for id in "${watchers[@]}"; do same "closes on $id" "$(count "$id" "${2:-f}" CLOSE_WRITE)" "$1"; done
}

# The writer has not asked for the commit of this content.
is_unfinished() { # is_unfinished CONTENT [NAME]
    local id
    wait_until 10 file_is 3 "$T/${2:-f}" "$1"
    closed 0 "${2:-f}"
    for id in "${watchers[@]}"; do grep -q "^${2:-f} MODIFY" "$S/$id" || fail "no IN_MODIFY on $id"; done
}

begin_upload() { A open 3 "$F" wct && A flockw 3 x && A write 3 one && is_unfinished one; }

@test "the lines of an open log are told as changes, and its close as the close" {
    A open 3 "$F" wca
    A write 3 one
    is_unfinished one
    A write 3 two
    is_unfinished onetwo
    A close 3
    closed 1
}

# ---- Locks ----

@test "a writer that locks a new file and rests is told as closed at its close" {
    begin_upload
    A write 3 two
    A close 3
    closed 1
}

@test "so is one that has nothing left to commit, and that costs no revision" {
    local before
    begin_upload
    before=$(on 1 rev)
    A close 3
    closed 1
    same 'revisions besides the mark' "$(on 1 rev)" $((before + 1))
}

@test "the unlock tells it, of a shared lock and of a range too" {
    A open 3 "$F" +ct
    A flockw 3 s
    A write 3 one
    is_unfinished one
    A flock 3 u
    closed 1
    A open 4 "$D/g" wct
    A lockw 4 w 0 10
    A write 4 one
    is_unfinished one g
    A lock 4 u 0 10
    closed 1 g
}

@test "so does an fsync" {
    begin_upload
    A fsync 3
    closed 1
}

@test "a program that looks at a locked file does not close it" {
    A open 3 "$F" wca
    A lockw 3 w
    A write 3 one
    B stat "$F"
    is_unfinished one
    A close 3
    closed 1
}

@test "another writer's close is told while the lock is held" {
    begin_upload
    echo two >>"$M3/$T/f"
    closed 1
    A close 3
    closed 2
}

@test "the close is told by the name that the file has then, and not after its removal" {
    begin_upload
    mv "$M3/$T/f" "$M3/$T/g"
    all_have_heard
    A close 3
    closed 1 g
    A open 3 "$F" wct
    A flockw 3 x
    rm "$M3/$T/f"
    A close 3
    watchers=(2 r1)
    closed 0
}

# ---- Without a lock ----

@test "a script's own rename does not close its file" {
    A open 3 "$D/t" wct
    A write 3 one
    A rename "$D/t" "$F"
    closed 0 t
    A write 3 two
    A close 3
    closed 1
}

@test "nor does its second descriptor" {
    A open 3 "$F" wca
    A rename "$F" "$D/g"
    A write 3 one
    A get "$D/g"
    is_unfinished one g
    A close 3
    closed 1 g
}

@test "nor does a time that it sets" {
    A open 3 "$F" wcx
    A futimens 3 1000
    closed 0
    A close 3
    closed 1
}

@test "each empty new file is closed once, in one revision" {
    local before
    : >"$S/empty"
    before=$(on 1 rev)
    cp "$S/empty" "$D/copied"
    (set -C && : >"$D/noclobber")
    same revisions "$(on 1 rev)" $((before + 2))
    cp -a "$S/empty" "$D/archived"
    install /dev/null "$D/installed"
    for name in copied noclobber archived installed; do closed 1 $name; done
}

@test "a new file is closed once, whoever has listed its directory or looked for it" {
    local look name=0 sync
    needs_failpoints
    touch "$BATS_FILE_TMPDIR/patient" # or the close would have to follow its fsync within 250 ms
    for look in 'ls "$0"' 'test ! -e "$0/$1"'; do
        for sync in : 'A fsync 3'; do
            A open 3 "$D/$((++name))" wct
            A write 3 one
            setsid -w sh -c "$look" "$D" $name >/dev/null
            $sync
            A close 3
        done
    done
    for name in 1 2 3 4; do closed 1 $name; done
}

# ---- Restarts and losses ----

@test "a restart or a crash of the writer's daemon neither brings the event nor loses it" {
    begin_upload
    on 1 restart HUP
    on 1 restart KILL
    closed 0
    A close 3
    closed 1
}

@test "nor does one of the watcher's daemon, whatever the writer does meanwhile" {
    begin_upload
    on 2 away HUP
    A write 3 two
    wait_until 10 file_is 3 "$T/f" onetwo
    on 2 back
    closed 0
    on 2 away KILL
    A close 3
    becomes 'closes on r1' 1 count r1 f CLOSE_WRITE
    on 2 back
    closed 1
}

closes_all_at() { # closes_all_at COMMAND...
    allow_coming_and_going
    begin_upload
    A open 4 "$D/g" wcx
    on 2 restart HUP
    hand_over 3
    watchers=(2 r1)
    "$@"
    closed 1
    closed 1 g
}

remount() { member_kill 1 && members_start 1; }

reboot() {
    local pid
    pid=$(on 1 keeper) && member_pause 1 && kill -9 "$pid" && remount
}

@test "a new mount on the writer's machine closes its files, with a lock or without" {
    allow_log 'the mount that was kept for the restart cannot be reused'
    closes_all_at remount
}

@test "so does a new session of that machine" {
    closes_all_at reboot
}

# bats test_tags=timed
@test "so does its loss" {
    allow_log 'lock: .* is lost|session'
    closes_all_at member_pause 1
    member_resume 1
}

# ---- A real server ----

has_arrived() { [ -s "$M2/$T/in/upload" ] || [ -e "$S/done/upload" ]; }

# The line pauses until the inbox has had its turn at the first part.
upload_slowly() {
    head -c 40000 "$S/upload"
    wait_until 10 has_arrived
    echo >"$D/in/mark"
    wait_until 10 test -e "$S/done/mark"
    tail -c +40001 "$S/upload"
}

@test "an inbox on another member takes the whole of a slow upload from vsftpd" {
    local port
    command -v vsftpd >/dev/null || skip "needs vsftpd"
    port=$(free_port)
    mkdir -m 777 "$D/in"
    mkdir -m 755 "$S/done"
    seq 20000 >"$S/upload"
    printf '%s\n' listen=YES listen_address=127.0.0.1 "listen_port=$port" anonymous_enable=YES \
        write_enable=YES anon_upload_enable=YES ftp_username=ftp "anon_root=$D" \
        "secure_chroot_dir=$S/done" seccomp_sandbox=NO >"$S/vsftpd.conf"
    chmod 755 "$D"
    vsftpd "$S/vsftpd.conf" 3>&- &
    started+=($!)
    mkfifo "$S/names"
    while read -r name; do mv "$M2/$T/in/$name" "$S/done/"; done <"$S/names" 3>&- &
    watch "$S/names" -m -e close_write,moved_to --format %f "$M2/$T/in"
    wait_until 10 eval "! port_is_free $port"
    upload_slowly | within 10 curl -sS --noproxy '*' -T - "ftp://127.0.0.1:$port/in/upload"
    wait_until 10 cmp -s "$S/upload" "$S/done/upload"
}
