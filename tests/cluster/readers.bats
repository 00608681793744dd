#!/usr/bin/env bats
# Readers: machines that mount the tree without being members. Three members feed r1, which also
# serves etcd's API. Tests that need a certain shape of the tree have a lone member of their own.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/readers

setup_file() {
    cluster_file 3 && allow_readers || return 1
    allow_log 'a write was refused'
    allow_log 'was removed from the cluster'
    ETCD=127.0.0.1:$(free_port)
    export ETCD R=$QFS_ROOT/mr1
    echo on >"$M1/.quorum/config/etcd-keys"
    reader_join r1 "$(reader_line)" --etcd "http://$ETCD" >"$QFS_ROOT/joined" && readers_start r1
}
teardown_file() { readers_end && cluster_file_end; }
setup() {
    enter_cluster_test
    mkdir "$M1/$T"
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir "$S"
    started=()
    caught_up r1
}
teardown() {
    local name rc=0
    exec 7>&- 9>&-
    if [ ${#started[@]} -gt 0 ]; then
        kill "${started[@]}" 2>/dev/null || true
        wait "${started[@]}" 2>/dev/null || true
    fi
    [ -n "${BATS_TEST_COMPLETED:-}" ] || readers_report
    for name in $(readers | grep -vx r1); do readers_end "$name" || rc=1; done
    [ -z "${LONE:-}" ] || ! member_runs "$LONE" || member_end "$LONE" || rc=1
    leave_cluster_test && return $rc
}

q() { within 60 "$QUORUMFS" "$@" 3>&-; }
metric() { sed -n "s/^quorumfs_$2 //p" "$QFS_ROOT/m$1/.quorum/metrics"; }
listens_at() { ss -Hltnp | grep "pid=$(on "$1" daemon_pid)," | awk '{print $4}'; }
health_of() { cat "$QFS_ROOT/m$1/.quorum/health"; }

# lone_member: an open cluster of one, mounted at $L. It invites from now on.
lone_member() {
    LONE=l$BATS_TEST_NUMBER
    export INVITER=$LONE L=$QFS_ROOT/m$LONE
    q init "$QFS_ROOT/d$LONE" --listen "127.0.0.1:$(free_port)" "${PATIENT[@]}" >/dev/null
    members_start "$LONE"
}

# ---- Reading ----

@test "a reader shows the tree, its history and its archives" {
    local first
    has "$(cat "$QFS_ROOT/joined")" 'joined the cluster as reader 4 '
    has "$(cat "$QFS_ROOT/joined")" 'root of this machine can read and change the whole tree'
    write_on 1 "$T/f" one
    first=$(on 1 rev)
    write_on 2 "$T/f" two
    same "the newest state, on demand" "$(cat "$R/.quorum/at/head/$T/f")" two
    same "the file" "$(cat "$R/$T/f")" two
    same "at/" "$(cat "$R/.quorum/at/$first/$T/f")" one
    same "history/" "$(cat "$R/.quorum/history/$T/f"/* | paste -sd' ')" 'one two'
    same "tar/" "$(tar xOf "$R/.quorum/tar/head/$T.tar")" two
    same "the hash" "$(cat "$R/.quorum/hash")" "$(cat "$M2/.quorum/hash")"
    same "members" "$(said_by 1 members)" 3
}

@test "inotify and streams on a reader tell of a member's changes" {
    watch "$S/heard" -m -e close_write --format %f "$R/$T"
    from=$(on r1 rev)
    cat "$R/.quorum/since/$from/$T/.events" >"$S/stream" 3>&- &
    started+=($!)
    write_on 2 "$T/a" 1
    write_on 3 "$T/b" 2
    becomes "inotify" 'a b' eval 'sort -u "$S/heard" | paste -sd" "'
    becomes "the stream" "$T/a $T/b" eval 'grep -o "$T/.*" "$S/stream" | paste -sd" "'
}

@test "reading and executing make no session, also when the program is replaced" {
    cp /bin/cat "$M1/$T/p"
    caught_up r1
    mkfifo "$S/in"
    "$R/$T/p" <"$S/in" >"$S/out" 3>&- &
    started+=($!)
    exec 7>"$S/in"
    echo one >&7
    becomes "the old program" one cat "$S/out"
    cp /bin/echo "$M1/$T/p"
    caught_up r1
    same "the new program" "$("$R/$T/p" new)" new
    echo two >&7
    becomes "the old program" two tail -1 "$S/out"
    same "session" "$(said_by r1 session)" no
}

# ---- Writing ----

@test "a reader writes, and members have it when the call returns" {
    mkdir "$R/$T/d"
    same "session" "$(said_by r1 session)" yes
    write_on r1 "$T/d/f" one
    everywhere "$T/d/f" one
    ln -s d/f "$R/$T/l"
    mv "$R/$T/d/f" "$R/$T/g"
    same "names" "$(cd "$M3/$T" && find . -mindepth 1 | sort | paste -sd' ')" './d ./g ./l'
    same "the reader's own write" "$(cat "$R/$T/g")" one
}

@test "the log names a reader's host on a member, and a member's host on a reader" {
    write_on r1 "$T/f" reader
    write_on 2 "$T/f" member
    caught_up r1
    q log "$M2/$T/f" | grep -F "root on $HOSTNAME (reader $(reader_id r1)), "
    q log "$R/$T/f" | grep -F "root on $HOSTNAME (member 2), "
}

@test "flock excludes a member and a reader" {
    write_on 1 "$T/lock" ''
    caught_up r1
    exec 9<"$R/$T/lock"
    flock 9
    run flock -n -E 42 "$M2/$T/lock" true
    same "a member while the reader holds it" "$status" 42
    exec 9<&-
    exec 9<"$M2/$T/lock"
    within 30 flock 9
    run flock -n -E 42 "$R/$T/lock" true
    same "the reader while a member holds it" "$status" 42
}

@test "leases and transactions work on a reader" {
    local lease=$R/.quorum/leases/$T txn=$R/.quorum/txn/$T
    mkdir "$lease"
    echo here >"$lease/keys/$T/service"
    touch "$lease"
    (($(cat "$lease/remaining") > 0))
    everywhere "$T/service" here
    rmdir "$lease"
    absent "$M1/$T/service"

    write_on 1 "$T/n" 1
    mkdir "$txn"
    same "what the transaction begins with" "$(cat "$txn/tree/$T/n")" 1
    echo 2 >"$txn/tree/$T/n"
    write_on 2 "$T/n" 7
    fails_with 'Operation canceled' sh -c 'env echo >"$0"' "$txn/commit"
    rmdir "$txn"
    mkdir "$S/conf"
    echo a >"$S/conf/a"
    q publish "$S/conf" "$R/$T/conf"
    everywhere "$T/conf/a" a
    everywhere "$T/n" 7
}

@test "etcdctl works on a reader, which lists only itself" {
    ctl put "/$T/k" one
    everywhere "$T/k" one
    printf two >"$M2/$T/k"
    same "a linearizable get" "$(ctl get "/$T/k" --print-value-only)" two
    same "the members" "$(ctl member list)" "4, started, reader4, , http://$ETCD, false"
    has "$(get /health)" '"health":"true"'
}

# ---- Running a fleet ----

# bats test_tags=timed
@test "a reader with a round trip of 800 ms connects, and is healthy" {
    local port far
    LONE=l$BATS_TEST_NUMBER port=$(free_port)
    far=$((port + 32))
    mkfifo "$S/delay"
    python3 "$QFS_LIB/delay.py" 400 "$far=$port" <"$S/delay" >"$S/ready" 3>&- &
    exec 7>"$S/delay"
    wait_until 10 grep -q ready "$S/ready"
    # A join would replace a loopback address in digits.
    q init "$QFS_ROOT/d$LONE" --listen "127.0.0.1:$port" --advertise "localhost:$far" >/dev/null
    members_start "$LONE"
    allow_log 'before it has caught up'
    INVITER=$LONE QUORUMFS_TIMEOUT=5s readers_add rfar
    same "the way" "$(said_by rfar parent_address)" "localhost:$far"
    for _ in {1..40}; do
        write_on "$LONE" f changed
        same health "$(health_of rfar)" ok
        nap 0.25
    done
}

@test "status sums readers up on a member, and tells a reader's place" {
    local parent
    becomes "readers that are fed" 1 said_by 1 readers_fed
    has "$(q status "$M1")" 'readers: 1 of 1 fed, depth 1, the slowest is behind by '
    parent=$(said_by r1 parent)
    has "$(q status "$R" --wait)" "reader 4: fed by member $parent at 127.0.0.1:"
    [[ $(cat "$M2/.quorum/readers") == "4 r1 reader ok $parent 1 "* ]]
    [[ $(q status "$M3" --readers) =~ \ 4\ +r1\ +reader\ +ok\ +$parent\ +1\  ]]
    has "$(q status "$M1" --reader R1 --json)" '"readers":[{"id":4,"name":"r1","invited_as":"reader","state":"ok",'
    fails_with 'no reader has that name' q status "$M1" --reader r
    fails_with 'only root' setpriv --reuid=1000 --regid=1000 --clear-groups \
        "$(cp "$QUORUMFS" "$S/quorumfs" && echo "$S/quorumfs")" status "$M1" --readers
    same "metrics" "$(metric 1 readers_known) $(metric 1 is_reader) $(metric r1 reader_depth)" '1 0 1'
}

@test "a reader refuses what only members do, and says so" {
    local file sentence='this machine is a reader: do this on a member'
    fails_with "$sentence" q member add --mount "$R" --reader
    fails_with "$sentence" q member remove 2 --mount "$R"
    fails_with "$sentence" q status "$R" --readers
    for file in config/quota=3G config/level=5 config/closed=yes leader=1 members/1/role=standby \
        members/1/key=new 'readers=remove 4' invitations=x; do
        fails_with 'not permitted' sh -c 'env echo "$1" >"$0"' "$R/.quorum/${file%=*}" "${file#*=}"
        same "why" "$(cat "$R/.quorum/why")" "${file%=*}: $sentence"
    done
    fails_with 'not permitted' rmdir "$R/.quorum/members/3"
    same "why" "$(cat "$R/.quorum/why")" "members: $sentence"
}

@test "invitations say what they are for, and bad ones are refused" {
    local id
    reader_line --leaf --read-only --uses 100000 --for 7d >/dev/null
    id=$(sed -nE 's/^([0-9a-f]+) 100000 [0-9]+s reader,leaf,read-only$/\1/p' "$M1/.quorum/invitations")
    echo "revoke $id" >"$M1/.quorum/invitations"
    q member add --mount "$M1" >/dev/null
    [[ $(cat "$M1/.quorum/invitations") =~ ^[0-9a-f]{64}\ 1\ [0-9]+s$ ]]
    fails_with 'from 1 to 100000' reader_line --uses 100001
    fails_with 'more machines join, add --reader' q member add --mount "$M1" --uses 65
    fails_with '--leaf needs --reader' q member add --mount "$M1" --leaf
    fails_with 'at most 366d' reader_line --for 367d
    fails_with 'takes no value' q member add --mount "$M1" --reader=no
    fails_with 'Invalid argument' sh -c 'env echo "$1 1 1h leaf" >"$0"' "$M1/.quorum/invitations" "$id"
    fails_with 'bad value "257"' q init "$S/d" --feeds 257
    fails_with 'bad value "-1s"' q init "$S/d" --reads-behind -1s
}

@test "a read-only leaf reads, opens no port, is only a reader, and is removed by name" {
    local line mount=$QFS_ROOT/mr2
    line=$(reader_line --leaf --read-only)
    run reader_join r2 "$line"
    has "$output" 'root of this machine can read the whole tree'
    has "$output" 'opens no port and feeds no other readers: its join token was created with --leaf'
    fails_with 'join token' reader_join r3 "$line"
    readers_start r2
    same "its ports" "$(listens_at r2)" ''
    same "what it is" "$(said_by r2 role) $(said_by 1 members) $(said_by 1 readers_known)" 'reader 3 2'
    becomes "its health" ok health_of r2

    watch "$S/heard" -m -e close_write --format %f "$mount/$T"
    write_on 1 "$T/f" one
    becomes "inotify" f head -1 "$S/heard"
    fails_with 'Read-only file system' write_on r2 "$T/f" two
    fails_with 'Read-only file system' mkdir "$mount/$T/d"
    fails_with 'Read-only file system' rm "$mount/$T/f"
    fails_with 'Read-only file system' flock "$mount/$T/f" true
    file_is r2 "$T/f" one

    same "a dry run" "$(q member remove r2 -n --mount "$M1")" 'would remove reader 5 (r2)'
    same "remove" "$(q member remove r2 --mount "$M1")" 'removed reader 5 (r2)'
    on r2 daemon_gone 3
    umount -l "$mount"
    same "readers" "$(said_by 1 readers_known)" 1
    fails_with 'no such reader' q member remove 5 --mount "$M1"
}

# bats test_tags=slow
@test "a line carries reads = local, so files stay when the cluster goes, and sqlite3 is told how to read" {
    local line mount=$QFS_ROOT/mrstays
    allow_log 'takes no locks|serving .* before it has caught up'
    lone_member
    sqlite3 "$L/app.db" 'CREATE TABLE t(v); INSERT INTO t VALUES(42)'
    fails_with 'can set is local' reader_line --reads leased
    fails_with '--reads needs --reader' q member add --mount "$L" --reads local
    line=$(reader_line --read-only --reads local --uses 2)
    reader_join rtyped "$line" --reads leased >/dev/null
    same "what was typed" "$(grep ^reads "$QFS_ROOT/drtyped/quorumfs.conf")" 'reads = leased'
    has "$(reader_join rstays "$line")" 'may be of any age'
    readers_start rstays
    fails_with 'I/O error' sqlite3 "$mount/app.db" 'SELECT v FROM t'
    grep -q 'immutable=1' "$mount.log"
    same sqlite3 "$(sqlite3 "file:$mount/.quorum/at/head/app.db?immutable=1" 'SELECT v FROM t')" 42
    write_on "$LONE" f kept
    caught_up rstays
    member_end "$LONE"
    readers_end rstays
    QUORUMFS_TIMEOUT=200ms members_start rstays
    file_is rstays f kept
    same "sqlite3 without a cluster" \
        "$(sqlite3 "file:$mount/.quorum/at/$(said_by rstays revision)/app.db?immutable=1" 'SELECT v FROM t')" 42
}

@test "a reader that is away leaves the cluster healthy, and catches up when it is back" {
    member_kill r1
    write_on 1 "$T/f" missed
    becomes "health" ok health_of 1
    run q status "$M1" --reader r1
    [[ $status == 1 && $output =~ \ r1\ +reader\ +away\  ]] || fail "$status: $output"
    readers_start r1
    file_is r1 "$T/f" missed
    write_on r1 "$T/g" back
    everywhere "$T/g" back
}

@test "a reader mounts without its port if that is taken, or if its address is gone, and says so" {
    local listen
    allow_log 'this reader relays changes to no others'
    reader_join rmoved "$(reader_line)" >/dev/null
    for listen in "$ETCD=already in use" '192.0.2.1:7400=not available'; do
        sed -i "s/^listen.*/listen = ${listen%=*}/" "$QFS_ROOT/drmoved/quorumfs.conf"
        readers_start rmoved
        write_on rmoved "$T/f" "$listen"
        file_is 1 "$T/f" "$listen"
        same "its ports" "$(listens_at rmoved)" ''
        wait_until 30 says rmoved "this reader relays changes to no others: cannot listen on .*${listen#*=}"
        readers_end rmoved
    done
    q member remove rmoved --mount "$M1"
}

# ---- Trees of readers ----

# bats test_tags=slow
@test "readers feed readers, also in an open cluster of one, and say when they are cut off" {
    local name
    export QUORUMFS_FEEDS=1
    lone_member
    write_on "$LONE" f old
    readers_add ra
    readers_add rb
    QUORUMFS_READS_BEHIND=10m readers_add rc
    same "depths" "$(for name in ra rb rc; do said_by "$name" depth; done | paste -sd' ')" '1 2 3'
    has "$(q status "$QFS_ROOT/mrc")" "fed by reader $(reader_id rb) at "
    becomes "the depth that the member knows" 3 said_by "$LONE" readers_depth

    file_is "$LONE" f old # the kernel of a member that is alone would keep this
    write_on rc f 'from the last one'
    file_is "$LONE" f 'from the last one'
    file_is rc f 'from the last one'

    member_end "$LONE"
    for name in ra rb rc; do wait_until 30 says "$name" 'the lag exceeds the setting reads-behind'; done
    fails_with 'NOT HEALTHY' q status "$QFS_ROOT/mrb"
    same "a read within reads-behind" "$(cat "$QFS_ROOT/mrc/f")" 'from the last one'
    same "local/" "$(cat "$QFS_ROOT/mra/.quorum/local/f")" 'from the last one'
    members_start "$LONE"
    for name in ra rb rc; do becomes "health of $name" ok health_of "$name"; done
}

# bats test_tags=slow
@test "a removed reader gets nothing that was written after its removal from a parent that stood still" {
    export QUORUMFS_FEEDS=1
    lone_member
    readers_add rparent
    readers_add rstolen
    same "the parent" "$(said_by rstolen parent)" "$(reader_id rparent)"
    write_on "$LONE" secret OLD-PASSWORD
    caught_up rstolen
    member_pause rstolen # else it might turn to the member
    member_pause rparent
    q member remove rstolen --mount "$L"
    write_on "$LONE" secret NEW-PASSWORD
    member_resume rparent
    wait_until 30 file_is rparent secret NEW-PASSWORD
    member_resume rstolen
    on rstolen daemon_gone 3
    umount -l "$QFS_ROOT/mrstolen"
    grep -rq OLD-PASSWORD "$QFS_ROOT/drstolen"
    same "files with the new secret" "$(grep -rl NEW-PASSWORD "$QFS_ROOT/drstolen")" ''
}

# ---- The hunt ----

# asks NAME COMMAND...: prints how many barriers the command has taken.
asks() {
    local before
    before=$(metric "$1" barriers_total)
    "${@:2}" >/dev/null
    echo $(($(metric "$1" barriers_total) - before))
}

# bats test_tags=slow
@test "the settings decide which reads ask, and opening for writing always does" {
    local name
    write_on 1 "$T/f" one
    write_on 1 "$T/g" one
    QUORUMFS_READS_BEHIND=10m readers_add rlong
    QUORUMFS_READS_BEHIND=0 readers_add rzero
    QUORUMFS_READS=linearizable readers_add rlinear
    QUORUMFS_READS=local readers_add rlocal
    same "reads" "$(for name in rlong rzero rlinear rlocal; do said_by "$name" reads; done | paste -sd' ')" \
        'recent asked asked local'
    for name in rlong rlocal; do
        becomes "the first read of $name" one cat "$QFS_ROOT/m$name/$T/g"
        same "barriers of $name" "$(asks "$name" cat "$QFS_ROOT/m$name/$T/f")" 0
        (($(asks "$name" cat "$QFS_ROOT/m$name/.quorum/revision") > 0))
        (($(asks "$name" write_on "$name" "$T/f" "$name") > 0))
    done
    for name in rzero rlinear; do
        (($(asks "$name" cat "$QFS_ROOT/m$name/$T/f") > 0))
        for i in $(seq 30); do
            write_on $((i % 3 + 1)) "$T/f" "$i"
            file_is "$name" "$T/f" "$i"
        done
    done
}

# bats test_tags=timed
@test "a reader that is cut off serves nothing old, and its API server stays shut after a start" {
    local ETCD
    ETCD=127.0.0.1:$(free_port)
    lone_member
    write_on "$LONE" f old
    echo on >"$L/.quorum/config/etcd-keys"
    reader_join rcut "$(reader_line --read-only)" --etcd "http://$ETCD" --reads-behind 200ms
    QUORUMFS_OFFLINE_READS=fail QUORUMFS_TIMEOUT=2s readers_start rcut
    becomes "a get" old ctl get /f --print-value-only --consistency=s
    fails_with 'this reader is read-only' ctl put /f new
    ctl watch /f >"$S/watch" 2>&1 &
    started+=($!)
    member_end "$LONE"
    wait_until 30 fails_with 'timed out' cat "$QFS_ROOT/mrcut/f"
    same "a serializable get" "$(ctl get /f --print-value-only --consistency=s)" old
    wait_until 30 grep -q 'no leader' "$S/watch"

    readers_end rcut
    allow_log 'replica: serving'
    QUORUMFS_TIMEOUT=2s members_start rcut
    has "$(post kv/range '{"key":"L2Y=","serializable":true}')" 'no leader'
    has "$(get /health)" '"health":"false"'
    members_start "$LONE"
    becomes "a get" old ctl get /f --print-value-only --consistency=s
}

# bats test_tags=slow
@test "each way to make a name waits for a new reader's first inode numbers" {
    local way n=0
    write_on 1 "$T/f" one
    mkdir "$S/conf" && echo a >"$S/conf/a"
    mkdir "$M1/.quorum/leases/$T"
    echo 3600 >"$M1/.quorum/leases/$T/ttl"
    QUORUMFS_HARD_LINKS=copy readers_add rnew
    for way in 'echo x >made' 'set -C; echo x >made' 'mkdir made' 'ln -s f made' 'ln f made' \
        'echo x >../.quorum/leases/$T/keys/$T/made' '"$QUORUMFS" publish "$S/conf" "$PWD/made"' \
        'x=../.quorum/txn/t; mkdir $x; tar c -C "$S" --transform "s,^conf,$T/made," conf >$x/tree.tar; echo >$x/commit'; do
        ((n++ == 0)) || { readers_end rnew && QUORUMFS_HARD_LINKS=copy readers_start rnew; }
        caught_up rnew
        (cd "$QFS_ROOT/mrnew/$T" && S=$S T=$T within 60 bash -ec "$way")
        rm -r "$M1/$T/made" || fail "nothing was made by: $way"
    done
}

# bats test_tags=slow
@test "a reader joins without a port if the default one is taken, and serves without a mount" {
    local line ETCD
    line=$(reader_line --uses 3)
    run as_host rfirst "$QUORUMFS" join "$QFS_ROOT/drfirst" "$line"
    has "$output" 'feeds other readers at 127.0.0.1:7400'
    readers_start rfirst
    run as_host rsecond "$QUORUMFS" join "$QFS_ROOT/drsecond" "$line"
    has "$output" 'opens no port and feeds no other readers: another process listens'
    readers_start rsecond
    same "its ports" "$(listens_at rsecond)" ''

    run as_host rfirst "$QUORUMFS" join "$QFS_ROOT/drserve" "$line" --feeds 0
    has "$output" 'feeds no other readers: feeds = 0'
    fails_with '"rfirst" may be reader' q member remove rfirst --mount "$M1"
    ETCD=127.0.0.1:$(free_port)
    on rserve serve_start
    ctl put "/$T/k" served
    everywhere "$T/k" served
    on rserve serve_stop
}

# bats test_tags=slow
@test "a counter under flock loses nothing between members and readers" {
    local name pids=()
    readers_add rp rq
    write_on 1 "$T/n" 0
    write_on 1 "$T/lock" ''
    for name in 1 2 r1 rp rq; do
        caught_up "$name"
        (
            cd "$QFS_ROOT/m$name/$T"
            for _ in $(seq 20); do flock lock sh -c 'n=$(cat n) && echo $((n + 1)) >n'; done
        ) 3>&- &
        pids+=($!)
    done
    for name in "${pids[@]}"; do wait "$name"; done
    everywhere "$T/n" 100
}

# bats test_tags=slow
@test "a reader starts on a full disk, again and again, and catches up when there is room" {
    local dir=$QFS_ROOT/drfull
    allow_log 'the disk of .* is full|replica: serving'
    write_on 1 "$T/f" old
    mkdir "$dir"
    mount -t tmpfs -o size=96m none "$dir"
    readers_add rfull
    write_on rfull "$T/g" first
    readers_end rfull
    write_on 1 "$T/f" "$(seq 10000)"
    for _ in 1 2; do
        ! member_runs rfull || member_kill rfull
        fails_with 'No space' dd if=/dev/zero of="$dir/log" bs=4K oflag=append conv=notrunc status=none
        QUORUMFS_TIMEOUT=2s members_start rfull
        same "what it has" "$(cat "$QFS_ROOT/mrfull/.quorum/local/$T/f")" old
        wait_until 30 says rfull 'disk of the data directory is full'
    done
    rm "$dir/log"
    wait_until 30 file_is rfull "$T/f" "$(seq 10000)"
    allow_log 'commit of .* failed: timed out' # its timeout is still short
    wait_until 30 write_on rfull "$T/g" second
    readers_end rfull
    readers_start rfull # with the same number of the start
    wait_until 30 write_on rfull "$T/g" third
    everywhere "$T/g" third
    readers_end rfull
    umount "$dir"
}

# bats test_tags=slow
@test "after a restore a reader says that it has to join anew" {
    lone_member
    readers_add rold
    member_end "$LONE"
    mv "$QFS_ROOT/d$LONE" "$S/before"
    q restore "$S/before" "$QFS_ROOT/d$LONE" >/dev/null
    members_start "$LONE"
    wait_until 30 says rold 'it belongs to another cluster; after a restore, join again$'
}

@test "a reader with the key of another one is not fed" {
    lone_member
    reader_join rone "$(reader_line)"
    reader_join rtwo "$(reader_line)"
    cp "$QFS_ROOT"/{drtwo,drone}/member.pem
    refused_reader_start rone
    wait_until 30 says rone 'its key is not that of reader'
}

@test "a machine joins no other cluster than that of its join token" {
    local line address
    lone_member
    line=$(reader_line)
    address=$(cat "$L/.quorum/members/1/address")
    member_end "$LONE"
    rm -r "$QFS_ROOT/d$LONE"
    q init "$QFS_ROOT/d$LONE" --listen "$address" --closed yes "${PATIENT[@]}"
    members_start "$LONE"
    fails_with 'is not the one that the join token names' reader_join rastray "$line"
}

is_past() { ((${EPOCHREALTIME/[.,]/} > $1)); }

# bats test_tags=timed
@test "a reader that lacks a write refuses to read as soon as reads-behind has passed" {
    local name
    export QUORUMFS_FEEDS=1 QUORUMFS_TIMEOUT=2s QUORUMFS_OFFLINE_READS=fail
    lone_member
    write_on "$LONE" f old
    QUORUMFS_FEEDS=2 readers_add rabove
    QUORUMFS_READS_BEHIND=10m readers_add rpatient
    QUORUMFS_READS_BEHIND=500ms readers_add rstrict
    for name in rpatient rstrict; do
        wait_until 30 file_is "$name" f old
        [ "$(said_by "$name" depth)" != 1 ] || fail "the member feeds $name"
        member_pause "$name"
    done
    member_pause rabove
    write_on "$LONE" f new
    member_pause "$LONE"
    for name in rpatient rstrict; do member_resume "$name"; done
    wait_until 5 is_past $((${EPOCHREALTIME/[.,]/} + 500000))
    run within 30 cat "$QFS_ROOT/mrstrict/f" "$QFS_ROOT/mrpatient/f"
    member_resume "$LONE"
    member_resume rabove
    [[ $output == *'mrstrict/f: Connection timed out'$'\n'old ]] || fail "$output"
    wait_until 30 file_is rstrict f new
}
