#!/usr/bin/env bats
# A commit that has waited never replaces what was written after its caller was released, or after
# its lock was lost.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load ../lib/netns
load ../lib/linger
load cut

is_dropped() { # is_dropped NAME: the newer write stays
    wait_until 30 grep -q "commit of \"/\?$1\" .* got a newer content" "$M1.log"
    everywhere "$1" newer
}

is_stored() { wait_until 30 file_is 2 "$@"; } # is_stored NAME TEXT
kill_in_close() { close_waits "$1" && actor_signal "$1" KILL; }

@test "the write of a process that was killed or has exited gives way, and that is reported" {
    local failed name
    failed=$(metric failed_commits_total)
    for name in exit part; do wait_until 30 write_on 1 "$T.$name" old; done
    for name in B C D; do actor_start $name setsid; done
    begin_write A "$F" wt abandoned
    begin_write B "$F.exit" wt abandoned
    begin_write C "$F.new" wct abandoned
    begin_write D "$F.part" w a
    cut_off
    for name in A C D; do kill_in_close $name; done
    B exit
    for name in "$T"{,.exit,.new,.part}; do write_elsewhere "$name" newer; done
    reconnect
    for name in "$T"{,.exit,.new,.part}; do is_dropped "$name"; done
    same 'failed commits' "$(metric failed_commits_total)" $((failed + 4))
    fails_with 'Stale file handle' sync "$F"
    write_on 1 "$T" again
}

@test "so does one that was sent just before, by a follower or by the leader" {
    for leader in 2 1; do
        hand_over $leader
        wait_until 30 write_on 1 "$T.$leader" old
        actor_start B setsid
        begin_write B "$F.$leader" wt abandoned
        unplug 1
        kill_in_close B
        write_elsewhere "$T.$leader" newer
        nap 1 # a cut after which TCP still delivers what was sent
        reconnect
        is_dropped "$T.$leader"
    done
}

@test "so does one for which no close waits, and one behind another commit" {
    wait_until 30 write_on 1 "$T.behind" old
    A open 3 "$F" wt
    actor_fork A B
    A close 3
    B write 3 abandoned
    actor_start C setsid
    begin_write C "$F.behind" wt first
    actor_fork C D
    unplug 1
    actor_signal B KILL
    close_waits C
    actor_send D write 3 +second
    actor_answer D || same 'error without a leader' "$SAID" ETIMEDOUT
    actor_signal C KILL
    D exit
    for name in "$T"{,.behind}; do write_elsewhere "$name" newer; done
    cut_off
    reconnect
    for name in "$T"{,.behind}; do is_dropped "$name"; done
}

@test "so does the key of a lease" {
    mkdir "$M2/.quorum/leases/$T"
    echo 3600 >"$M2/.quorum/leases/$T/ttl"
    begin_write A "$M1/.quorum/leases/$T/keys/$T" wct abandoned
    cut_off
    kill_in_close A
    write_elsewhere "$T" newer
    reconnect
    is_dropped "$T"
}

@test "a lost lock counts whoever held it, as with flock LOCK su -c JOB, but others may append" {
    actor_start B setsid
    actor_start C setsid
    B open 9 "$F.lock" wc
    B flock 9 x
    begin_write A "$F" wt former
    begin_write C "$F.log" wca +appended
    cut_off
    close_waits A
    close_waits C
    wait_until 60 flock -n "$M2/$T.lock" true
    write_elsewhere "$T" newer
    write_elsewhere "$T.log" newer
    reconnect
    actor_end A ESTALE
    is_dropped "$T"
    actor_end C
    is_stored "$T.log" $'newer\n+appended'
}

@test "a server that closes its file when quorumfs lock ends it does not overwrite the next holder" {
    setsid "$QUORUMFS" lock "$T" --mount "$M1" --grace 1s -- bash -c "
        exec 8>$F && echo former >&8 && : >$QFS_ROOT/$T.wrote
        trap 'exec 8>&-; exit' TERM
        while sleep 0.1 8>&-; do :; done" 3>&- &
    local holder=$!
    wait_until 30 test -e "$QFS_ROOT/$T.wrote"
    unplug 1
    wait_until 60 has_ended $holder
    wait_until 60 "$QUORUMFS" lock "$T" --mount "$M2" -- "$QUORUMFS" put "$M2/$T" newer
    reconnect
    everywhere "$T" newer
}

@test "an append is stored, and neither a chmod, a removal nor an earlier write of its own machine is a conflict" {
    local failed name
    failed=$(metric failed_commits_total)
    for name in mode gone twice; do wait_until 30 write_on 1 "$T.$name" old; done
    for name in B C D E G; do actor_start $name setsid; done
    begin_write A "$F" wa +appended
    begin_write B "$F.mode" wt new
    begin_write C "$F.gone" wt new
    begin_write D "$F.twice" wt first
    begin_write E "$F.twice" wt second
    begin_write G "$F.twice" wt third
    cut_off
    for name in A B C D E G; do kill_in_close $name; done
    write_elsewhere "$T" newer
    chmod 600 "$M2/$T.mode"
    rm "$M2/$T.gone"
    reconnect
    is_stored "$T" $'newer\n+appended'
    is_stored "$T.mode" new
    is_stored "$T.twice" third
    absent "$M2/$T.gone"
    same 'failed commits' "$(metric failed_commits_total)" "$failed"
}

@test "a file that never had a content is no conflict, but one that was emptied is" {
    local name
    for name in B C D E; do actor_start $name setsid; done
    begin_write A "$F.touched" wct result
    begin_write B "$F.locked" wct result
    begin_write C "$F.twice" wct result
    begin_write D "$F.emptied" wct abandoned
    begin_write E "$F" wt abandoned
    cut_off
    for name in A B C D E; do kill_in_close $name; done
    write_elsewhere "$T.emptied" newer
    touch "$M2/$T.touched"
    flock -s "$M2/$T.locked" cat "$M2/$T.locked"
    for name in "$T"{.twice,.twice,.emptied,}; do : >"$M2/$name"; done
    reconnect
    for name in touched locked twice; do is_stored "$T.$name" result; done
    for name in "$T"{.emptied,}; do
        wait_until 30 grep -q "commit of \"/\?$name\" .* got a newer content" "$M1.log"
        holds "$M2/$name" ''
    done
}

@test "a caller that still waits overwrites, and its file has the time of the commit unless it has set one" {
    local before cut_ended
    before=$(doubts)
    actor_start B setsid
    begin_write A "$F" wt waited
    begin_write B "$F.dated" wct waited
    B futimens 3 1000000
    cut_off
    close_waits A
    close_waits B
    wait_until 60 has_more_doubts "$before"
    write_elsewhere "$T" concurrent
    cut_ended=$EPOCHSECONDS
    reconnect
    actor_end A
    actor_end B
    everywhere "$T" waited
    for time in $(stat -c '%Y %Z' "$M2/$T") $(stat -c %Z "$M2/$T.dated"); do
        ((time >= cut_ended))
    done
    same 'the time that was set' "$(stat -c %Y "$M2/$T.dated")" 1000000
}

@test "1,100 locks of another job do not shorten a close" {
    local before
    actor_start B setsid
    B open 9 "$F.lock" wc
    seq -f $'lock\t9\tw\t%g\t1' 0 2 2198 >&"${ACTOR_IN[B]}"
    same 'locks taken' "$(within 300 head -1100 <&"${ACTOR_OUT[B]}" | grep -c ^ok)" 1100
    before=$(doubts)
    begin_write A "$F" wt waited
    cut_off
    close_waits A
    wait_until 60 has_more_doubts "$before"
    wait_until 60 python3 -c "import fcntl; fcntl.lockf(open('$M2/$T.lock', 'a'), fcntl.LOCK_EX | fcntl.LOCK_NB)"
    reconnect
    actor_end A
    everywhere "$T" waited
}
