#!/usr/bin/env bats
# O_TRUNC of a file that is empty already sets its time, as for heartbeats and the stamps of make.
load ../lib/harness
load ../lib/linger
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test && age f; }
teardown() { leave_test; }

readonly LONG_AGO=1000000
age() { x "touch -d @$LONG_AGO $1"; }
is_renewed() { (($(stat -c %Y "$1") > LONG_AGO)) || fail "$1 has its old time"; }
is_old() { same "time of $1" "$(stat -c %Y "$1")" $LONG_AGO; }

renews() { age f && expect_revisions 1 "$1" && is_renewed f && holds f ''; }

@test "each way to empty a file sets its time, in one revision" {
    local way
    for way in ': >f' '>f' 'true >f' '/bin/true >f' 'printf "" >f' 'cat /dev/null >f' \
        'cp /dev/null f' 'tee f </dev/null' 'dd if=/dev/null of=f status=none' \
        'dd if=/dev/null of=f status=none conv=fsync' 'exec 3>f' '{ /bin/true; /bin/true; } >f' \
        "python3 -c 'open(\"f\", \"w\").close()'" \
        "python3 -c 'import os; os.open(\"f\", os.O_RDONLY | os.O_TRUNC)'"; do
        in_bash_and_dash renews "$way" || fail "by $way"
    done
}

@test "find spares a living heartbeat, and a stamp is newer than its source" {
    x ': >f'
    x 'find . -name f -mmin +60 -delete'
    [ -e f ]
    age f
    x "touch -d @$((LONG_AGO + 1)) source; : >f"
    [ f -nt source ]
}

is_older_than_edit() { age f && x '{ echo edit >source; } >f' && is_renewed f && [ source -nt f ]; }

# A time that lies seconds back becomes that of the commit, so a slow machine may need several tries.
@test "it is the time of the open, so that make notices an edit during a silent command" {
    wait_until 10 is_older_than_edit
}

@test "an fsync sets it, although the file stays open" {
    actor_start A
    A open 3 f wt
    A fsync 3
    is_renewed f
}

@test "a time that is set before the close stays, as with cp -p" {
    age source
    x 'cp -p source f'
    is_old f
}

@test "what was written since the open stays" {
    actor_start A setsid
    actor_start B setsid
    A open 3 f wt
    put f theirs
    A close 3
    holds f theirs
    put f ''
    A open 3 f wt
    B open 3 f wa
    B write 3 uncommitted
    A close 3
    B close 3
    holds f uncommitted
}

@test "the holder of a lock sets it through another open file" {
    x "flock f sh -c ': >f'"
    is_renewed f
}

@test "a lock file costs no revision, also while its session holds the lock" {
    needs_quorumfs
    local before
    before=$(fact f mod_revision)
    in_bash_and_dash x '(flock 9) 9>f'
    x '(flock 9; ! (flock -n 8) 8>f) 9>f'
    x "python3 -c 'import fcntl; fcntl.lockf(open(\"f\", \"w\"), fcntl.LOCK_EX)'"
    same 'last change' "$(fact f mod_revision)" "$before"
}

@test "a writer that is killed changes nothing" {
    needs_quorumfs
    actor_start A
    A open 3 f wt
    actor_signal A KILL
    is_old f
}

@test "a file that is removed before the close stays removed" {
    actor_start A
    A open 3 f wt
    rm f
    A close 3
    absent f
}

@test "a restart between the open and the close makes no difference" {
    needs_quorumfs
    local signal
    age lock
    cd /
    actor_start A
    for signal in HUP KILL; do
        age "$T/f"
        A open 3 "$T/f" wt
        A open 4 "$T/lock" wt
        A flock 4 x
        restart $signal
        A close 3
        A close 4
        is_renewed "$T/f"
        is_old "$T/lock"
    done
}

@test "the key of a lease gets its time too" {
    needs_quorumfs
    local lease=$MNT/.quorum/leases/emptied key=${T#"$MNT/"}/key
    mkdir "$lease"
    echo 3600 >"$lease/ttl"
    : >"$lease/keys/$key"
    age key
    : >"$lease/keys/$key"
    is_renewed key
    rmdir "$lease"
}

@test "but the close does not take the key back from another lease" {
    needs_quorumfs
    local leases=$MNT/.quorum/leases key=${T#"$MNT/"}/key
    mkdir "$leases"/{first,second}
    echo 3600 | tee "$leases"/{first,second}/ttl
    : >"$leases/first/keys/$key"
    actor_start A setsid
    A open 3 "$leases/first/keys/$key" wt
    : >"$leases/second/keys/$key"
    rmdir "$leases/first"
    A close 3
    same lease "$(fact key lease)" second
    rmdir "$leases/second"
}
