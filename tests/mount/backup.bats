#!/usr/bin/env bats
# quorumfs backup, check FILE, status, stop, and an invitation that comes from a file.
load ../lib/harness
load ../lib/cluster
load ../lib/alone
load ../lib/commands

@test "backup and check tell revision and date, and check finds damage" {
    local began=$EPOCHSECONDS time said
    daemon_start
    save "$MNT/f" 'a content to look for'
    said=$(quorumfs backup b.db)
    [[ $said =~ ^$S/b.db:\ revision\ $(rev)\ of\ (.*),\ 1\ file$ ]] || fail "$said"
    time=$(date -d "${BASH_REMATCH[1]}" +%s)
    ((began <= time && time <= EPOCHSECONDS))
    same mode "$(stat -c %a b.db)" 600
    mkdir tmp && cp b.db before.db
    same check "$(TMPDIR=$S/tmp quorumfs check b.db)" "\"b.db\" is a sound backup:${said#*:}"
    cmp b.db before.db
    LC_ALL=C sed 's/content to look/CONTENT to look/' b.db >changed.db
    TMPDIR=$S/tmp ends_with 1 '"changed.db" is damaged' quorumfs check changed.db
    { cat b.db && sha256sum b.db | cut -c-64 | tr a-f A-F | basenc -d --base16; } >etcdctl.db
    ends_with 0 'is a sound backup' quorumfs check etcdctl.db
    head -c 8192 b.db >cut.db
    ends_with 1 truncated quorumfs check cut.db
    ends_with 1 'not a snapshot of quorumfs' quorumfs check /etc/passwd
    quorumfs announce "$MNT/leased" v -- "$QUORUMFS" backup --json "$MNT" tmp >said
    same "with a lease" "$(json 'j["revision"], j["files"]' <said)" "$(($(rev) - 1)) 1"
    [[ $(ls -A tmp) == quorumfs-*Z-r$(($(rev) - 1)).db ]]
}

@test "backup replaces only a backup, and leaves nothing when it fails" {
    daemon_start
    mkdir -m 777 to && echo mine >to/notes
    ends_with 1 'is not a backup' quorumfs backup to/notes
    ends_with 2 'name a FILE outside' quorumfs backup "$MNT"
    ends_with 1 'No such file' quorumfs backup to/none/b.db
    ends_with 1 'only root' as_user backup to/b.db
    same left "$(ls -A to)" notes
    mount -t tmpfs -o size=1m none to
    quorumfs backup to/b.db
    cp to/b.db old.db
    head -c 1000000 /dev/urandom >"$MNT/large"
    ends_with 1 'No space left' quorumfs backup to/b.db
    cmp to/b.db old.db
    same left "$(ls -A to)" b.db
    umount to
}

@test "a backup of another cluster or of a later revision is kept under a second name" {
    local id file=$S/to/b.db
    mkdir "$S/to"
    daemon_start
    quorumfs backup "$file"
    daemon_stop
    cp -a "$DIR" "$S/earlier"
    daemon_start
    id=$(sed -n 's/^cluster: \(.\{8\}\).*/\1/p' "$MNT/.quorum/status")
    save "$MNT/f" 1
    quorumfs backup "$file"
    same "after a backup of the same cluster" "$(ls -A "$S/to")" b.db
    cp "$file" "$S/before"
    daemon_stop
    rm -r "$DIR" && mv "$S/earlier" "$DIR"
    daemon_start
    quorumfs backup "$file" 2>&1 | grep "a later revision, which is kept as \"$file.$id\""
    cmp "$S/before" "$file.$id"
    cp "$file" "$S/before"
    daemon_stop
    rm -r "$DIR"
    daemon_start
    quorumfs backup "$file" 2>&1 | grep 'another cluster'
    quorumfs backup "$file"
    cmp "$S/before" "$file.$id"
    same files "$(echo "$S"/to/*)" "$file $file.$id"
}

@test "a backup removes what a killed one has left, and nothing else" {
    local left
    daemon_start
    mkdir to elsewhere
    # It is killed when the check syncs its first file.
    run strace -f -o /dev/null -e trace=fsync,fdatasync -e inject=fsync,fdatasync:signal=KILL:when=2 \
        "$QUORUMFS" backup "$MNT" to/b.db
    left=(to/.quorumfs-*)
    [[ ${left[*]} == to/.quorumfs-backup-??????\ to/.quorumfs-check-?????? ]] || fail "${left[*]}"
    touch to/.quorumfs-backup-{theirs,longer-name} elsewhere/f
    chown 1234 to/.quorumfs-backup-theirs
    ln -s ../elsewhere to/.quorumfs-check-a-link
    quorumfs backup "$MNT" to/b.db
    same left "$(LC_ALL=C && echo to/.quorumfs-* to/* elsewhere/*)" \
        "$(echo to/.quorumfs-{backup-longer-name,backup-theirs,check-a-link} to/b.db elsewhere/f)"
}

@test "a backup leaves the files of one that still runs" {
    local tracer
    daemon_start
    mkdir to
    strace -f -o trace -e trace=fsync,fdatasync -e inject=fsync,fdatasync:signal=STOP:when=2 \
        "$QUORUMFS" backup "$MNT" to/slow.db 3>&- &
    tracer=$!
    wait_until 10 grep -q 'stopped by SIGSTOP' trace
    quorumfs backup "$MNT" to/fast.db
    same "temporary files" "$(find to -maxdepth 1 -name '.quorumfs-*' | wc -l)" 2
    kill -9 "$(pgrep -P "$tracer")"
    wait "$tracer" || true
}

@test "status --wait waits for the mount; stop ends a member that is in use, and returns after it" {
    local waiter reader status
    ends_with 1 'no quorumfs is mounted there' quorumfs status --wait --timeout 300ms "$MNT"
    same JSON "$(quorumfs status --json "$MNT" | json 'j["healthy"], j["problems"]')" \
        "False ['no quorumfs is mounted there']"
    quorumfs status --wait --json >said &
    waiter=$!
    daemon_start
    wait "$waiter"
    same JSON "$(json 'j["healthy"], j["closed"], j["members"][0]["host"]' <said)" "True no $HOSTNAME"
    exec {reader}<"$MNT/.quorum/watch/.events" {status}<"$MNT/.quorum/status"
    ends_with 1 'only root' as_user stop
    ends_with 1 'another container' unshare --pid --fork --mount-proc "$QUORUMFS" stop "$MNT"
    quorumfs stop
    flock -n "$DIR/lock" true
    ! mounted || false
    exec {reader}<&- {status}<&-
    daemon_gone 0
}

@test "compact --wipe says how to wait for its end, and status speaks of access tokens" {
    daemon_start
    quorumfs compact --wipe 2>said
    grep -qF "quorumfs status $MNT --wait" said
    quorumfs status "$MNT" --wait --parts | grep 'there are no access tokens'
}

@test "an invitation comes from a file as editors save it, or from standard input" {
    local port
    port=$(next_ports)
    allow_coming_and_going
    quorumfs init "$DIR" --listen "127.0.0.1:$port" --closed yes
    daemon_start
    quorumfs member add | fold -w 60 | sed 's/$/\r/' | iconv -t UTF-16 >line
    quorumfs join second line --listen "127.0.0.1:$((port + 1))"
    quorumfs member add | quorumfs join third - --listen "127.0.0.1:$((port + 2))"
    same members "$(setting_of "$MNT/.quorum/status" members)" 3
    ends_with 1 'standard input has no join token' quorumfs join fourth - </dev/null
    fails_with 'join' quorumfs mount fourth "$MNT.4"
    ends_with 1 'cannot read "none"' quorumfs join fifth --join-file none
}

@test "join takes the token of member add as a word or in a file, before or after DIR" {
    local port
    port=$(next_ports)
    allow_coming_and_going
    quorumfs init "$DIR" --listen "127.0.0.1:$port" --closed yes
    daemon_start
    quorumfs member add "$MNT" --uses 2 -o token
    quorumfs join second token --listen "127.0.0.1:$((port + 1))"
    quorumfs join "$(cat token)" third --listen "127.0.0.1:$((port + 2))"
    same members "$(quorumfs member list "$MNT" --json | json 'len(j["members"])')" 3
    quorumfs check second && quorumfs check third
}

# bats test_tags=slow
@test "long work shows its progress on a terminal only" {
    local port pid
    port=$(next_ports)
    quorumfs init "$DIR" --listen "127.0.0.1:$port"
    daemon_start
    allow_coming_and_going
    kill -STOP "$(daemon_pid)"
    on_terminal "'$QUORUMFS' join second 127.0.0.1:$port --listen 127.0.0.1:$((port + 1))" >seen &
    pid=$!
    quorumfs join third "127.0.0.1:$port" --listen "127.0.0.1:$((port + 2))" >/dev/null 2>plain &
    wait_until 10 grep -aq 'joining: [1-9][0-9]* s' seen || true
    kill -CONT "$(daemon_pid)"
    wait "$pid"
    wait_until 10 test -e third/CURRENT
    grep -aq $'joining: [1-9][0-9]* s.*\e\\[Kjoined the cluster' seen
    ! grep -a joining: plain || false
}

@test "backup says that it cannot write to a pipe or a device" {
    daemon_start
    ends_with 1 'is a pipe, socket or device' quorumfs backup --mount "$MNT" /dev/null
    fails_with 'is a pipe, socket or device' quorumfs backup --mount "$MNT" /dev/stdout
}

@test "restore warns of access tokens only if the backup has one" {
    quorumfs init "$DIR" --listen "127.0.0.1:$(next_ports)" --closed yes "${PATIENT[@]}"
    daemon_start
    wait_until 30 grep . "$MNT/.quorum/members/1/key"
    quorumfs token create ci --read conf -o token --mount "$MNT"
    quorumfs backup with.db --mount "$MNT"
    quorumfs token revoke ci --mount "$MNT"
    quorumfs backup without.db --mount "$MNT"
    [[ $(quorumfs restore with.db with 2>&1) == *'has access tokens'* ]]
    quorumfs restore without.db without >said 2>&1
    ! grep 'access tokens' said || false
}
