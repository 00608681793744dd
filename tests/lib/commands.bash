# shellcheck shell=bash
# For tests of the commands in fs/cmd. Loaded behind the harness.

quorumfs() { within 30 "$QUORUMFS" "$@" 3>&-; }

# as_user ARGUMENT...: the program, run by a user who is not root.
as_user() {
    [ -e "$QFS_ROOT/program" ] || install "$QUORUMFS" "$QFS_ROOT/program"
    within 30 setpriv --reuid 1234 --regid 1234 --groups "${GROUPS_OF_USER:-1234}" \
        "$QFS_ROOT/program" "$@" 3>&-
}

# ends_with STATUS TEXT COMMAND...: it ends with that status, and says one line that has TEXT.
ends_with() {
    local said status=0
    said=$("${@:3}" 2>&1) || status=$?
    [[ $status == "$1" && $said == *"$2"* && $said != *$'\n'* ]] ||
        fail "${*:3}: expected status $1 and '$2', seen $status and '$said'"
}

content_is_not() { [ "$(<"$1")" != "$2" ]; } # content_is_not FILE TEXT

# rotate_key MOUNT [OPTION]: replaces the key of member 1, and waits until the cluster knows the new one.
rotate_key() {
    local key=$1/.quorum/members/1/key old
    old=$(<"$key")
    quorumfs member rotate-key "$@" && wait_until 30 content_is_not "$key" "$old"
}

# json EXPRESSION: prints an expression of Python about `j`, for each line of JSON on stdin.
json() { python3 -I -S -c "import json, sys
for line in sys.stdin.buffer: j = json.loads(line.decode()); print($1)"; }

# on_terminal TEXT: runs a piece of shell with a terminal, and prints what that gets. There is no pager
# unless the test names one.
on_terminal() { TERM=xterm QUORUMFS_PAGER=${QUORUMFS_PAGER:-} within 30 script -qec "$1" /dev/null 3>&-; }
