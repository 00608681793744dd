# shellcheck shell=bash
# Readers on loopback, each with a mount of its own. Loaded behind harness and cluster:
#
#     setup_file() { cluster_file 3 && allow_readers && readers_add r1 r2; }
#     teardown_file() { readers_end && cluster_file_end; }
#
# A reader has a name that begins with r. The name stands where the functions of lib/cluster.bash
# take the number of a member: `write_on r1`, `said_by r1 depth`, `member_kill r1`. Its directory
# is $QFS_ROOT/dr1, and its mount $QFS_ROOT/mr1.

# That readers come and go is what these tests do.
allow_readers() { allow_log '(relay|peer): '; }

# reader_line [OPTION of member add...]: prints an invitation. $INVITER is the member that gives it.
reader_line() { within 30 "$QUORUMFS" member add --mount "$QFS_ROOT/m${INVITER:-1}" --reader "$@" 3>&-; }

# as_host NAME COMMAND...: runs a program on a machine of that name.
as_host() {
    # shellcheck disable=SC2016
    within 300 unshare --uts sh -c 'echo "$0" >/proc/sys/kernel/hostname && exec "$@"' "$@" 3>&-
}

free_port() {
    local port
    port=$(next_ports)
    until port_is_free "$port"; do port=$((port + 1)); done
    echo "$port"
}

# reader_join NAME LINE [OPTION of init...]: makes its directory, and prints what init says.
reader_join() {
    as_host "$1" "$QUORUMFS" join "$QFS_ROOT/d$1" "$2" --listen "127.0.0.1:$(free_port)" "${@:3}"
}

reader_is_fed() { [[ $(said_by "$1" depth) == [1-9]* ]]; }

# readers_start NAME...: mounts them at the same time, and waits until each has a way to a member.
readers_start() {
    local name
    members_start "$@" || return 1
    for name; do wait_until 30 reader_is_fed "$name" || return 1; done
}

# refused_reader_start NAME: mounts one that nobody will feed. Its start waits for the timeout.
refused_reader_start() {
    allow_log 'before it has caught up with the members'
    QUORUMFS_TIMEOUT=1s members_start "$1"
}

# readers_add NAME...: joins and starts them. Their settings can come from QUORUMFS_NAME.
readers_add() {
    local name line
    line=$(reader_line --uses $#) || return 1
    for name; do reader_join "$name" "$line" >/dev/null || return 1; done
    readers_start "$@"
}

reader_id() { said_by "$1" member; }

# readers: the names of all that were started, and have not ended.
readers() {
    local file
    for file in "$QFS_ROOT"/mr*.pid; do
        file=${file%.pid}
        [ ! -e "$file.pid" ] || [ -e "$file.exit" ] || echo "${file#"$QFS_ROOT"/m}"
    done
}

# readers_end [NAME...]: stops these, or all. Each has to end cleanly.
readers_end() {
    local name names=("$@") rc=0
    cd / || return 1
    [ $# -gt 0 ] || mapfile -t names < <(readers)
    for name in "${names[@]}"; do
        member_resume "$name" && kill -TERM "$(on "$name" daemon_pid)" || rc=1
    done
    for name in "${names[@]}"; do on "$name" daemon_gone 0 || rc=1; done
    return $rc
}

# caught_up NAME: from now on the reader shows all that was committed before.
caught_up() { within 30 cat "$QFS_ROOT/m$1/.quorum/revision" >/dev/null; }

# says NAME PATTERN: its health has such a line.
says() { grep -q "$2" "$QFS_ROOT/m$1/.quorum/health"; }

# shellcheck disable=SC2046 # names have no blanks
readers_report() { report_of reader $(readers); }
