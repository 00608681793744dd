# shellcheck shell=bash
# For files in which each test starts and stops members of its own. Loaded behind the harness.
# $S is the directory of the test, with $DIR and $MNT in it.

setup_file() { root_file; }
teardown_file() { nothing_left; }

setup() {
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    DIR=$S/data MNT=$S/mnt
    mkdir -p "$MNT"
    cd "$S" || return 1
}

# end_members: takes away the daemons and mounts of the test, and looks at their logs.
end_members() {
    local pidfile
    cd / || return 1
    for pidfile in "$S"/*.pid; do
        [ ! -e "$pidfile" ] || force_unmount "${pidfile%.pid}"
    done
    ! mounted || force_unmount "$MNT"
    log_check "$S"
}

teardown() { end_members; }

quorumfs() { within 30 "$QUORUMFS" "$@" 3>&-; }

# second COMMAND...: a command of the harness for a second member, in $DIR.2 and on $MNT.2.
second() { DIR=$DIR.2 MNT=$MNT.2 "$@"; }

# save FILE TEXT: a put whose failure is seen.
save() { printf '%s\n' "$2" | within 30 dd of="$1" conv=fsync status=none; }
