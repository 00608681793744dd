#!/usr/bin/env bats
# `quorumfs lock` with a token: the everyday cases, and the refusals. lockfaults.bats has the faults.
# shellcheck disable=SC2016,SC2030,SC2031,SC2034,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/linger
load ../lib/readers
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: ' && set_session_ttl 20s; }
teardown_file() { cluster_file_end; }
setup() { enter_token_test && make_token --lock %h; }
teardown() { touch "$S/end" && leave_token_test; }

# start_job NAME OPTION...: it adds its name to `ran`, and works while the file NAME has its pid.
start_job() {
    "$QUORUMFS" lock "$T" "${@:2}" -- sh -c 'echo $$ >$0; echo $0 >>ran
        while [ -e $0 ] && [ ! -e end ]; do sleep 0.05; done' "$1" >>out 2>&1 3>&- &
    job=$! jobs+=("$!")
}
by_token() { start_job "$@" --token-file line; }
on_mount() { start_job "$@" --mount "$M1"; }
rows() { grep -cP "^/.quorum/locks/$T(\.\w+)?\tnamed\t$1" "$M1/.quorum/holders"; }
has_rows() { wait_until 30 eval "[ \$(rows $1) = $2 ]"; }
have_run() { wait_until 30 eval "[ \"\$(xargs <ran)\" = '$*' ]"; }
its_lease() { quorumfs lease list --mount "$M1" | grep -o '^lock-[-0-9a-f]*' | grep -vxFf <(echo "${1:-none}"); }

exits_with() {
    local status=0
    wait_until 60 has_ended "$1"
    wait "$1" || status=$?
    same status "$status" "$2"
}

@test "a machine without a mount runs its job, with a fencing token that grows" {
    local first
    first=$(stranger lock "$T" --token-file line -- printenv QUORUMFS_TOKEN)
    (($(QUORUMFS_TOKEN_FILE=line stranger lock "$T" --timeout 0 -- printenv QUORUMFS_TOKEN) > first))
    ends_with 7 '' stranger lock "$T" --token-file line -- sh -c 'exit 7'
    same 'what is left' "$(rows '')$(its_lease)" 0
}

@test "tokens and mounts exclude each other, in the order of arrival" {
    by_token a --value web7:80 && have_run a
    holds "$M1/.quorum/locks/$T" 'web7:80\n'
    quorumfs status "$M1" --locks | grep "holds exclusive, for .*: the token $T (pid $job)"
    ends_with 75 'is held by another' quorumfs lock "$T" --mount "$M1" --timeout 0 -- true
    on_mount b && has_rows waits 1
    by_token c && has_rows waits 2
    rm a && have_run a b
    ends_with 75 'is held by another' stranger lock "$T" --token-file line --timeout 0 -- true
    ends_with 75 'is held by another' stranger lock "$T" --token-file line --timeout 200ms -- true
    same waiters "$(rows waits)" 1
    rm b && have_run a b c
}

@test "--limit shares its places with mounts, and excludes a job without it" {
    by_token a --limit 2 --value one && have_run a
    holds "$M1/.quorum/locks/$T.1" 'one\n'
    on_mount b --limit 2 && have_run a b
    ends_with 75 'is held' stranger lock "$T" --token-file line --limit 2 --timeout 0 -- true
    by_token c --limit 2 && has_rows holds 6
    rm b && have_run a b c
    by_token d && has_rows waits 1
    rm a && has_rows holds 2
    have_run a b c
    rm c && have_run a b c d
}

@test "the right is to that lock alone" {
    ends_with 1 "lacks the right --lock $T.1" stranger lock "$T.1" --token-file line -- true
    ends_with 1 'lacks the right' stranger get "$T/nginx/conf" --token-file line
    ends_with 1 'outside the paths' stranger announce "$T/x" 1 --token-file line -- true
    quorumfs token list --mount "$M1" | grep " lock $T$"
    quorumfs token update "$T" --publish "$T" --mount "$M1" 2>&1 | grep "no longer has the right \"lock $T\""
    ends_with 1 "lacks the right --lock $T" stranger lock "$T" --token-file line -- true
    for name in '' a/b .a ' a'; do ends_with 2 'bad name' quorumfs token create x --lock "$name" --mount "$M1"; done
    ends_with 2 'bad name' stranger lock a/b --token-file line -- true
    ends_with 2 'up to 1h' stranger lock "$T" --grace 2h --token-file line -- true
    ends_with 2 'exclude each other' quorumfs lock "$T" --mount "$M1" --token-file line -- true
}

@test "a waiter that gets a signal leaves the queue at once" {
    on_mount a && have_run a
    by_token b && has_rows waits 1
    kill "$job"
    exits_with "$job" 143
    same waiters "$(rows waits)" 0
}

@test "a waiter keeps its one place over a restart, and the holder its lock" {
    local before
    allow_restarts
    by_token a && have_run a
    by_token b && has_rows waits 1
    by_token c && has_rows waits 2
    before=$(cut -f1-4,9,11 "$M1/.quorum/holders")
    on 1 restart KILL
    wait_until 30 eval "quorumfs status '$M1' --parts --json | json \"[p['connections'] for p in j['parts'] if p['name'] == '$T']\" | grep 3"
    same rows "$(cut -f1-4,9,11 "$M1/.quorum/holders")" "$before"
    rm a && have_run a b
}

@test "nobody can revoke or shorten the lease of a running job" {
    local before lease
    before=$(its_lease || true)
    by_token a && have_run a
    lease=$(its_lease "$before")
    ends_with 1 'end that job, or revoke the token' quorumfs lease revoke "$lease" --mount "$M1"
    fails_with busy dd of="$M1/.quorum/leases/$lease/ttl" conv=fsync <<<1
    same holders "$(rows holds)" 1
}

@test "a restored cluster lets a lock of the backup pass on only when its lease has expired" {
    set_session_ttl 5s
    by_token a && have_run a
    by_token b && has_rows waits 1
    set_session_ttl 20s
    quorumfs backup "$M1" backup.db
    quorumfs restore backup.db data
    quorumfs check data
    QUORUMFS_ETCD=unix:$S/etcd "$QUORUMFS" serve data >>out 2>&1 3>&- &
    jobs+=("$!")
    wait_until 60 eval 'quorumfs status data --locks >listed'
    same rows "$(grep -o '\(holds\|waits\) exclusive' listed)" 'holds exclusive'
    wait_until 60 eval "quorumfs status data --locks | grep 'no lock is held'"
}

@test "a killed command or keeper leaves no process, and then no lock" {
    local victims guard keeper
    for victims in '$job' '$keeper' '$guard $keeper'; do
        rm -f pid
        start_stranger lock "$T" --token-file line -- sh -c 'setsid sleep 1000 & echo $! >pid; wait'
        wait_until 30 test -s pid
        guard=$(pgrep -P "$job") && keeper=$(pgrep -P "$guard")
        eval "kill -9 $victims"
        quorumfs lock "$T" --mount "$M1" --timeout 15s -- test ! -e "/proc/$(<pid)/cwd"
    done
}

@test "nor does a killed process group, or a keeper that is killed after the command has ended" {
    local script='setsid sleep 1000 & echo $! >pid; echo $PPID >keeper'
    setsid "$QUORUMFS" lock "$T" --token-file line -- sh -c "$script; wait" 3>&- &
    job=$!
    wait_until 30 test -s keeper
    kill -9 -- "-$job"
    wait_until 10 has_ended "$(<pid)"
    quorumfs token update "$T" --lock "$T-2" --mount "$M1"
    quorumfs lock "$T-2" --token-file line -- sh -c "$script" >/dev/null 3>&-
    kill -9 "$(<keeper)"
    wait_until 10 has_ended "$(<pid)"
}

@test "a job outlives the file of its token" {
    by_token a && have_run a
    on 1 restart HUP
    rm line a
    exits_with "$job" 0
    same holders "$(rows holds)" 0
}

@test "the job is ended although nobody reads the messages" {
    local full
    mkfifo pipe && exec {full}<>pipe
    dd if=/dev/zero of=pipe bs=1 oflag=nonblock 2>/dev/null || true
    "$QUORUMFS" lock "$T" --token-file line -- sh -c 'echo $$ >pid; exec sleep 1000' 2>pipe 3>&- &
    job=$! jobs+=("$!")
    wait_until 30 test -s pid
    quorumfs token revoke "$T" --mount "$M1"
    wait_until 60 has_ended "$(<pid)"
    head -c 4096 <&"$full" >/dev/null
    exits_with "$job" 1
}

@test "taking the right away ends the job, while the lock stays" {
    local change
    for change in 'update --read x' revoke; do
        quorumfs token update "$T" --lock "$T-${change%% *}" --mount "$M1"
        start_stranger lock "$T-${change%% *}" --token-file line -- sh -c 'touch ran; exec sleep 1000'
        wait_until 30 rm ran
        # shellcheck disable=SC2086
        quorumfs token $change "$T" --mount "$M1"
        exits_with "$job" 1
        grep -P "/$T-${change%% *}\tnamed\tholds" "$M1/.quorum/holders"
    done
    same messages "$(grep -c 'has to end: the token was revoked' out)" 2
    ends_with 3 'do not know this token' stranger lock "$T" --token-file line -- true
}

@test "at level 7 it is refused, with the way to raise that" {
    needs_failpoints
    QUORUMFS_TEST_FIRST_LEVEL=7 quorumfs init data --closed yes --listen "127.0.0.1:$(free_port)"
    QUORUMFS_ETCD=unix:$S/etcd "$QUORUMFS" serve data >>out 2>&1 3>&- &
    jobs=("$!")
    wait_until 60 quorumfs status data
    quorumfs token create old --read x --mount data -o old.token
    ends_with 1 'set level 8' quorumfs token update old --lock db --mount data
    ends_with 1 'set level 8' quorumfs lock db --token-file old.token -- true
    quorumfs config set level 8 --mount data
    quorumfs token update old --lock db --mount data
    quorumfs lock db --token-file old.token -- true
}
