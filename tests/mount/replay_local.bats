# inotify for what other members change, whatever local processes do meanwhile: the events are right, and nothing appears or disappears by them.
load ../lib/harness
load ../lib/replay

# ---- What local processes do meanwhile --------------------------------------------------------------------------------------------

@test "the kernel keeps the size of a lock's holder, also if another process writes without the lock" {
    needs_failpoints # a second of rest would commit both writes
    cd "$QFS_ROOT" && daemon_stop && QUORUMFS_FAILPOINTS=fs.commit.no_rest=error daemon_start && cd "$T" || return 1
    put f x
    actor_start A
    actor_start B setsid
    A open 3 f +
    A flock 3 x
    A pwrite 3 1 y
    B open 3 f w
    B pwrite 3 99 z
    remote 'chmod f 600'; told
    same size "$(stat -L --cached=always -c %s "/proc/${ACTOR_PID[A]}/fd/3")" 2
    actors_end
    usual_daemon
}

@test "a lock gives the kernel the size that others have left, before the replayer has told of it" {
    put f old
    inject hold
    within 120 python3 - "${T##*/}/f" <<'END'
import fcntl, itertools, os, subprocess, sys
plain, appends = os.open("f", os.O_RDWR), os.open("f", os.O_WRONLY | os.O_APPEND)
for lock, fd in itertools.product([fcntl.flock, fcntl.lockf], [plain, appends]):
    for theirs in "a-longer-content", "short", "short", "x":
        subprocess.run(["inject", "put", sys.argv[1], theirs], check=True)
        lock(fd, fcntl.LOCK_EX)
        os.pwritev(fd, [b"+mine"], -1, os.RWF_APPEND if fd == plain else 0)
        seen = os.lseek(fd, 0, os.SEEK_CUR), os.pread(plain, 100, 0).decode()
        lock(fd, fcntl.LOCK_UN)
        assert seen == (len(theirs) + 5, theirs + "+mine"), (lock, fd, theirs, seen)
END
}

@test "watchers hear nothing of that" {
    put f old
    actor_start A
    A open 3 f w
    remote 'put f longer'; told
    record "$S/events" "$T" "$T/f" "$MNT"
    A flock 3 x
    recorded
    same events "$(cat "$S/events")" ""
}

@test "and they are still told when the file is deleted" {
    put f old
    flock 9 9>>f
    record "$S/events" "$T/f"
    rm f
    sees $'. ATTRIB\n. DELETE_SELF'
}

@test "a lock waits for that size until the timeout, or until the member stops" {
    cd "$QFS_ROOT" && daemon_stop
    QUORUMFS_FAILPOINTS=replayer.call=hold:$S/hold daemon_start --timeout 5s # after twice that, the worker is replaced
    put "$T/f" old
    actor_start A
    A open 3 "$T/f" w
    touch "$S/hold"
    inject hold
    remote 'put f longer'
    A flock 3 x
    expect_log 'lock: the kernel may have an old size of inode .*: Connection timed out'
    A flock 3 u
    actor_begin A flockw 3 x
    becomes locks 1 sed -n 's/^locks: //p' "$MNT/.quorum/status"
    kill -TERM "$(daemon_pid)"
    actor_end A
    rm "$S/hold"
    actors_end
    daemon_gone 0
    daemon_start
    cd "$T"
}

@test "a mapping shows a holder's write whose commit waits, also after another holder's truncation" {
    needs_shared_mappings
    held_daemon
    put f '0 0'
    actor_start A
    actor_start B setsid
    A open 3 f +
    B open 3 f +
    A mmap 3 0 r 3
    A mread 0 0 1
    A lock 3 w 0 1
    B lock 3 w 2 0
    touch "$S/hold"
    A pwrite 3 0 1
    actor_begin B ftruncate 3 10
    actor_waits B
    A mread 0 0 1
    same "the byte" "$(said)" 1
    rm "$S/hold"
    actor_end B
    A mread 0 0 1
    same "the byte afterwards" "$(said)" 1
    actors_end
    usual_daemon
}

worker_is_held() { # it has opened the test's directory, and stands at the failpoint replayer.call
    wait_until 10 bash -c 'for pid in $(pgrep -P "$(pgrep -P "$0")"); do ls -l "/proc/$pid/fd"; done |
        grep -q "/$1\$"' "$(daemon_pid)" "${T##*/}"
}

@test "umount is not refused while a change is being told" {
    cd "$QFS_ROOT"
    daemon_stop
    QUORUMFS_FAILPOINTS=replayer.call=hold:$S/hold daemon_start
    ls "$T"
    touch "$S/hold"
    remote 'put f v'
    worker_is_held
    umount "$MNT"
    rm "$S/hold"
    daemon_gone 0
    daemon_start
    cd "$T"
}

# The failpoint leaves the kernel with the old rights, as an answer that it has discarded does.
@test "an open goes by the newest rights, also if the kernel has older ones" {
    cd "$QFS_ROOT"
    daemon_stop
    QUORUMFS_FAILPOINTS=fs.file.long=error daemon_start
    cd "$T"
    cp /bin/true f
    chown :50 f
    chmod 777 f
    own_told
    exec 7<f
    as_nobody() { within 20 setpriv --reuid=65534 --regid=65534 "${@:2}" sh -c "$1"; }
    narrow_to() { remote $'hold\nchmod f '"$1"; }
    as_nobody ': </dev/fd/7' --clear-groups

    narrow_to 751
    same "the kernel's mode" "$(stat -Lc %a /dev/fd/7)" 777
    fails_with 'Permission denied' as_nobody ': </dev/fd/7' --clear-groups
    fails_with 'Permission denied' as_nobody ': >>/dev/fd/7' --groups=50
    as_nobody ': </dev/fd/7' --groups=50
    as_nobody ': </dev/fd/7' --clear-groups --{inh,ambient}-caps=+dac_read_search
    as_nobody /dev/fd/7 --clear-groups
    narrow_to 704
    fails_with 'Permission denied' as_nobody ': </dev/fd/7' --groups=50
    fails_with 'Permission denied' as_nobody /dev/fd/7 --clear-groups
    exec 7<&-
    remote go; told
    usual_daemon
}

is_lent() { [ "$(prefixed <<<"lends $1" | inject)" = 1 ]; }

@test "a renamed file is found with its newest mode, while a worker's answer for the old name is on its way" {
    echo v >a
    cd "$QFS_ROOT"
    daemon_stop
    QUORUMFS_FAILPOINTS=fs.lent.late=error,fs.entry.hold=hold:$S/hold,fs.directory.long=error daemon_start
    cd "$T"
    touch "$S/hold"
    remote 'put a longer'
    wait_until 10 is_lent a
    remote $'rename a b\nchmod b 604'
    stat -c '%s %a' b >"$S/seen" 2>&1 3>&- &
    local asker=$!
    waits $asker || fail "stat does not wait: $(cat "$S/seen")"
    stat -f "$MNT" >/dev/null # requests are read in their order
    rm "$S/hold"
    wait $asker || true
    holds "$S/seen" '6 604\n'
    told
    usual_daemon
}

# The kernel lets other requests overtake a FORGET.
@test "a renamed file can be removed while its rename is told, and its FORGET is on its way" {
    cd "$QFS_ROOT"
    daemon_stop
    QUORUMFS_FAILPOINTS=replayer.call=hold:$S/hold,fs.forget.late=while:$S/hold daemon_start
    cd "$T"
    remote 'put a v'; told
    touch "$S/hold"
    remote 'rename a b'
    worker_is_held
    absent a # the kernel forgets the file
    within 20 unlink b
    rm "$S/hold"
    told
    absent b
    usual_daemon
}

@test "a local process that looks first" {
    record "$S/events" "$T"
    remote $'hold\nput f hello'
    local ino=$(stat -c %i f)
    exec 5<f
    holds f hello
    ls -l . >/dev/null
    remote go; told
    sees $'f CREATE\nf MODIFY\nf CLOSE_WRITE'
    same inode "$(stat -c '%i %h' f)" "$ino 1"
    same "read on" "$(cat <&5)" hello
    exec 5<&-
}

@test "a local process that has entered a new directory" {
    record "$S/events" "$T"
    remote $'hold\nmkdir e\nmkdir e/f'
    (
        cd e/f && inject go && told && same pwd "$(/bin/pwd)" "$T/e/f" && touch inside
    ) >/dev/null
    sees 'e CREATE,ISDIR'
    [ -e e/f/inside ]
}

@test "a local process that has seen both names" {
    touch f g
    record "$S/events" "$T"
    remote $'hold\nrename f h\nunlink g'
    ! stat f g 2>/dev/null && stat h >/dev/null || false
    remote go; told
    sees $'f MOVED_FROM #1\nh MOVED_TO #1\ng DELETE'
}

@test "a directory that was looked up in its new place" {
    mkdir -p a/x b
    touch a/x/f
    record "$S/events" "$T/a" "$T/b" "$T/a/x"
    remote $'hold\nrename a/x b/y'
    (
        cd b/y && ls >/dev/null && inject go && told && same pwd "$(/bin/pwd)" "$T/b/y"
    ) >/dev/null
    recorded
    diff -u - "$S/events" <<<$'1\tx\tMOVED_FROM,ISDIR #1\n2\ty\tMOVED_TO,ISDIR #1\n3\t.\tMOVE_SELF' >&2
    [ -e b/y/f ]
}

@test "a file that was deleted while it is open goes with its last close" {
    echo v >f
    exec 5<f
    record "$S/events" "$T" "$T/f"
    remote 'unlink f'; told
    same content "$(cat <&5)" v
    same links "$(stat -L -c %h /proc/self/fd/5)" 0
    exec 5<&-
    recorded
    diff -u - "$S/events" <<<$'2\t.\tATTRIB\n1\tf\tDELETE\n2\t.\tDELETE_SELF' >&2
}

@test "deleted and made again, opened before anybody is told" {
    echo first >f
    record "$S/events" "$T" "$T/f"
    remote $'hold\nunlink f\nput f second'
    exec 5<f
    remote go; told
    same content "$(cat <&5)" second
    exec 5<&-
    recorded
    diff -u - "$S/events" <<<$'2\t.\tATTRIB\n2\t.\tDELETE_SELF\n1\tf\tDELETE\n1\tf\tCREATE\n1\tf\tMODIFY\n1\tf\tCLOSE_WRITE' >&2
}

@test "a local removal that overtakes a creation: no file appears" {
    record "$S/events" "$T"
    remote $'hold\nput f v\nmkdir e\nsymlink l x'
    rm f l
    rmdir e
    remote go; told
    sees $'f DELETE\nl DELETE\ne DELETE,ISDIR'
    absent f
}

@test "a local creation that overtakes a removal: no file disappears" {
    touch f g
    record "$S/events" "$T"
    remote $'hold\nunlink f\nunlink g'
    echo v >f
    mkdir g
    remote go; told
    sees $'f CREATE\nf MODIFY\nf CLOSE_WRITE\ng CREATE,ISDIR'
    holds f 'v\n'
}

@test "a local file in the making holds its name" {
    touch f
    actor_start A
    record "$S/events" "$T"
    remote $'hold\nunlink f'
    A open 3 f wct
    remote go; told
    A write 3 v
    A close 3
    sees $'f CREATE\nf MODIFY\nf CLOSE_WRITE'
    holds f v
}

@test "a new local file that is committed by fsync holds its name" {
    touch f
    actor_start A
    record "$S/events" "$T"
    remote $'hold\nunlink f'
    A open 3 f wct
    A write 3 v
    A fsync 3
    remote go; told
    A close 3
    recorded
    same deleted "$(grep -c DELETE "$S/events")" 0
    holds f v
}

@test "a local file that is begun while a worker is about to take its name away" {
    cd "$QFS_ROOT"
    daemon_stop
    QUORUMFS_FAILPOINTS=replayer.call=hold:$S/hold daemon_start
    cd "$T"
    touch a b
    actor_start A
    record "$S/events" "$T"
    touch "$S/hold"
    remote 'unlink a'
    wait_until 5 bash -c "[ \"\$(inject queued)\" = 2 ]" # it waits, and a worker has it
    A open 3 a wct
    rm "$S/hold"
    told
    touch "$S/hold"
    remote 'rename b c'
    wait_until 5 bash -c "[ \"\$(inject queued)\" = 2 ]"
    A open 4 b wct
    rm "$S/hold"
    told
    A close 3
    A close 4
    sees $'a CREATE\nb CREATE\nc CREATE\nc CLOSE_WRITE\na CLOSE_WRITE\nb CLOSE_WRITE'
    actor_signal A KILL # it is in a directory of the mount
    usual_daemon
}

@test "a rename of which a half has been overtaken" {
    touch a b
    record "$S/events" "$T"
    remote $'hold\nrename a a2\nrename b b2'
    rm a2
    touch b
    remote go; told
    sees $'a2 DELETE\nb CREATE\nb ATTRIB\nb CLOSE_WRITE\na DELETE\nb2 CREATE\nb2 CLOSE_WRITE'
}

@test "the old name of a rename is told as deleted if a local rename has moved the file on" {
    touch a
    mkdir d
    record "$S/events" "$T" "$T/a" "$T/d"
    remote $'hold\nrename a b\nrename d e'
    mv b c
    mv e f
    remote go; told
    chmod 600 c
    mkdir f/below
    sees $'b MOVED_FROM #1\nc MOVED_TO #1\ne MOVED_FROM,ISDIR #2\nf MOVED_TO,ISDIR #2\na DELETE\nd DELETE,ISDIR\nc ATTRIB'
    same "watches that have ended" "$(grep -c 'DELETE_SELF\|IGNORED' "$S/events")" 0
    grep -P '^2\t.*ATTRIB' "$S/events"
    grep -P '^3\tbelow\tCREATE' "$S/events"
}

@test "one name of an exchange is told as created if a local operation has changed the other" {
    for name in a b c d; do put $name $name; done
    record "$S/events" "$T"
    remote $'hold\nexchange a b\nexchange c d'
    rm a d
    remote go; told
    sees $'a DELETE\nd DELETE\nb CREATE\nb MODIFY\nb CLOSE_WRITE\nc CREATE\nc MODIFY\nc CLOSE_WRITE'
    holds b a
    holds c d
}

@test "a local rename carries waiting contents along" {
    touch f
    record "$S/events" "$T"
    remote $'hold\nput f v'
    mv f g
    remote go; told
    sees $'f MOVED_FROM #1\ng MOVED_TO #1\ng MODIFY\ng CLOSE_WRITE'
    holds g v
}

# bats test_tags=slow
@test "random local changes among others: the last event of a name is right" {
    local seed=$QFS_SEED i n
    echo "seed $seed"
    RANDOM=$seed
    record "$S/events" "$T"
    for i in {1..300}; do
        n=n$((RANDOM % 5))
        case $((RANDOM % 6)) in
        0) remote "put $n $i" 2>/dev/null ;;
        1) remote "unlink $n" 2>/dev/null ;;
        2) remote "rename $n n$((RANDOM % 5))" 2>/dev/null ;;
        3) echo $i >$n ;;
        4) rm -f $n ;;
        5) mv $n n$((RANDOM % 5)) 2>/dev/null ;;
        esac || true
        case $((RANDOM % 20)) in 0) inject hold ;; 1 | 2 | 3) inject go ;; esac >/dev/null
    done
    inject go >/dev/null
    told
    recorded
    for n in n0 n1 n2 n3 n4; do
        local last=$(grep -P "^1\t$n\t" "$S/events" | grep -Eo 'CREATE|DELETE|MOVED_FROM|MOVED_TO' | tail -1)
        case $last in
        DELETE | MOVED_FROM | '') absent $n || fail "$n: its last event is $last" ;;
        *) [ -e $n ] || fail "$n is not there: its last event is $last" ;;
        esac
    done
}
