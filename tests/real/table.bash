# shellcheck shell=bash
# The table of real programs. A row is a case of bats that runs a job twice: on the peer, which is
# ext4 or a real etcd, and on a cluster of three. Both runs have to print the same, and end alike.
#
#     load table
#     setup_file() { table_file; }
#     teardown_file() { table_file_end; }
#     setup() { enter_row; }
#     teardown() { leave_row; }
#
#     @test "pv" { row reads 'pv -q "$1"'; }
#
# A job is a function. It runs with `set -e`, and prints what it has seen. It has to fail on a wrong
# result, so that two runs cannot agree on one. It finds these variables:
#
#     A, B                an empty directory, through member 1 and member 2; on ext4 both are one path
#     W                   an empty directory for all else, and the working directory
#     ETCD, E1, E2, E3    HOST:PORT of etcd's API, as in lib/api.bash; with a real etcd all are one
#
# compare.sh sets QFS_REAL_RESULTS, a file that gets a line for each row.

load ../lib/harness
load ../lib/cluster
load ../lib/api
load ../lib/etcd

: "${ROW_SECONDS:=120}" # the deadline of one run of a job, before lib/harness.bash stretches it

table_file() { # table_file [OPTION of init...]
    api_cluster_file 3 "$@" || return 1
    export EXT4=$QFS_ROOT/ext4
    mkdir "$EXT4" && truncate -s 256M "$EXT4.img" && mkfs.ext4 -q "$EXT4.img" &&
        mount -o loop "$EXT4.img" "$EXT4"
}

table_file_end() {
    local rc=0
    cd / || return 1
    [ -z "${EXT4:-}" ] || unmount "$EXT4" || rc=1
    cluster_file_end || rc=1
    return $rc
}

enter_row() {
    enter_cluster_test || return 1
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir -m 755 "$S"
    cd "$S" || return 1
}

leave_row() {
    local rc=0
    [ -n "${PEER:-}${BATS_TEST_SKIPPED:-}" ] || fail "this case has run no job" || rc=1
    etcd_end
    leave_cluster_test || rc=1
    record "$rc"
    return $rc
}

# ---- Rows ---------------------------------------------------------------------------------------

row() { compare_with ext4 "$@"; } # row JOB [ARGUMENT...]

etcd_row() { # etcd_row JOB [ARGUMENT...]
    etcd_start || return 1
    REAL_ETCD=${ETCDCTL_ENDPOINTS#http://}
    unset ETCDCTL_ENDPOINTS # etcdctl would refuse --endpoints beside it
    compare_with etcd "$@"
}

# differs PEER OURS REASON: before `row`, this states that quorumfs prints the lines OURS in place
# of the lines PEER. The row then fails without that difference, and with any other.
differs() { DIFFERENCES+=("$1" "$2" "$3"); }

# see FILE CASE: a row for a program that this case of tests/FILE runs. It needs no cluster.
see() {
    PEER=none
    SEEN_IN=$1
    grep -qF -- "@test \"$2" "$QFS_LIB/../$1" || fail "tests/$1 has no case that begins with: $2"
}

# ---- For jobs -----------------------------------------------------------------------------------

on_peer() { [ "$SIDE" = peer ]; }

# spawn COMMAND...: starts a program that is ended with the job, together with its process group.
# $! is its pid. What it prints is only shown after a failure.
spawn() {
    setsid "$@" >&2 &
    echo $! >>"$S/$SIDE.spawned"
}

# status_of WHAT COMMAND...: prints the exit status of a command that may fail, but has to exist.
status_of() {
    local status=0
    "${@:2}" >&2 || status=$?
    ((status != 126 && status != 127)) || { fail "cannot run: ${*:2}"; return 1; }
    echo "$1: status $status"
}

# note TEXT: a figure that compare.sh shows, and that may differ from run to run.
note() { echo "$*" >>"$S/$SIDE.notes"; }

# ---- Running and comparing ----------------------------------------------------------------------

has_ended() { ! process_runs "$1"; }

group_has_ended() { ! pgrep -g "$1" -r D,R,S,T; }

end_spawned() {
    local pid
    while read -r pid; do
        kill -TERM -- "-$pid" 2>/dev/null || continue
        wait_until 10 group_has_ended "$pid" || kill -KILL -- "-$pid"
    done < <(tac "$S/$SIDE.spawned")
}

# run_job JOB [ARGUMENT...]: $S/$SIDE.out gets what the job prints, and then its exit status.
run_job() {
    local W=$S/$SIDE pid status=0
    mkdir -m 755 "$W" "$A"
    touch "$W.spawned" "$W.notes"
    ( # in the background, because bash ignores `set -e` in a command whose status is asked for
        trap - DEBUG
        trap 'echo "status $? of: $BASH_COMMAND" >&2' ERR
        set -eo pipefail
        export A B W HOME=$W
        cd "$W"
        "$@"
    ) </dev/null >"$W.out" 2>"$W.err" 3>&- &
    pid=$!
    wait_until "$ROW_SECONDS" has_ended $pid || kill -KILL $pid
    wait $pid || status=$?
    end_spawned
    echo "exit status $status" >>"$W.out"
}

run_on_peer() {
    local SIDE=peer A=$EXT4/$T B=$EXT4/$T
    [ "$PEER" != etcd ] || local -x ETCD=$REAL_ETCD E1=$REAL_ETCD E2=$REAL_ETCD E3=$REAL_ETCD
    run_job "$@"
}

run_on_quorumfs() { SIDE=ours A=$M1/$T B=$M2/$T run_job "$@"; }

# Prints what quorumfs has to print: the peer's lines, with the stated differences.
expected_lines() {
    local text i
    text=$'\n'$(<"$S/peer.out")$'\n'
    for ((i = 0; i < ${#DIFFERENCES[@]}; i += 3)); do
        local theirs=$'\n'${DIFFERENCES[i]}$'\n' ours=$'\n'${DIFFERENCES[i + 1]}$'\n'
        [[ $text == *"$theirs"* && $ours != "$theirs" ]] ||
            { fail "this is no difference from $PEER: ${DIFFERENCES[i]}"; return 1; }
        text=${text/"$theirs"/"$ours"}
    done
    printf %s "${text:1}"
}

show_run() { tail -n 30 "$S/$1.out" "$S/$1.err" >&2; } # show_run SIDE

compare_with() { # compare_with PEER JOB [ARGUMENT...]
    PEER=$1
    shift
    run_on_peer "$@"
    [ "$(sed -n '1d; $p' "$S/peer.out")" = 'exit status 0' ] ||
        { show_run peer; fail "the job fails on $PEER, or prints nothing"; return 1; }
    PEER_WORKS=1
    expected_lines >"$S/expected" || return 1
    run_on_quorumfs "$@"
    diff -u --label expected --label quorumfs "$S/expected" "$S/ours.out" >&2 ||
        { show_run ours; fail "quorumfs differs from $PEER in another way than the row states"; }
}

# record STATUS: adds the row to QFS_REAL_RESULTS. Tabs separate its name, its peer, the peer's
# verdict, ours, and any details.
record() {
    [ -n "${QFS_REAL_RESULTS:-}" ] || return 0
    local theirs=works ours=same details=() i
    [ -n "${PEER_WORKS:-}" ] || theirs=FAILS
    [ ${#DIFFERENCES[@]} = 0 ] || ours=differs
    [ -z "${SEEN_IN:-}" ] || theirs=- ours="see $SEEN_IN"
    [ -n "${BATS_TEST_COMPLETED:-}" ] && [ "$1" = 0 ] || ours=FAILS
    if [ -e "${S:-}/ours.out" ]; then
        mapfile -t details < <(
            diff "$S/peer.out" "$S/ours.out" | sed -n 's/^</lacks:/p; s/^>/has:/p'
            cat "$S/ours.notes"
        )
    fi
    for ((i = 2; i < ${#DIFFERENCES[@]}; i += 3)); do details+=("reason: ${DIFFERENCES[i]}"); done
    local IFS=$'\t'
    echo "$BATS_TEST_DESCRIPTION$IFS${PEER:-}$IFS$theirs$IFS$ours$IFS${details[*]}" >>"$QFS_REAL_RESULTS"
}
