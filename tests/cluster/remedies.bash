# shellcheck shell=bash disable=SC2034,SC2119,SC2120 # the tests use the variables, and give arguments
# What remedies.bats and remedies_rare.bats share. Loaded behind harness, cluster, api and commands.

setup_file() {
    root_file
    allow_coming_and_going
    allow_log 'voters tolerate|the parent is lost|leaving the parent|and looks for another:'
}
teardown_file() { nothing_left; }

# No member runs. Member N has the directory $DN, the mount $MN and the address $AN.
setup() {
    local port
    port=$(next_ports)
    D1=$QFS_ROOT/d1 M1=$QFS_ROOT/m1 A1=127.0.0.1:$((port + 1))
    D2=$QFS_ROOT/d2 M2=$QFS_ROOT/m2 A2=127.0.0.1:$((port + 2))
    D3=$QFS_ROOT/d3 M3=$QFS_ROOT/m3 A3=127.0.0.1:$((port + 3))
    ETCD=127.0.0.1:$((port + 4)) S=$QFS_ROOT/s$BATS_TEST_NUMBER
    export XDG_STATE_HOME=$S/state
    install -d -o 1234 "$S" && cd "$S" || return 1
}

teardown() {
    local id
    cd / || return 1
    [ -z "${FOLLOWER:-}" ] || { kill "$FOLLOWER" && wait "$FOLLOWER"; } || true
    for id in 1 2 3; do
        force_unmount "$QFS_ROOT/m$id"
        [ ! -s "$QFS_ROOT/m$id.pid" ] || wait_until 30 test -s "$QFS_ROOT/m$id.exit"
        rm -rf "$QFS_ROOT/d$id" "$QFS_ROOT/m$id".{pid,exit}
    done
    log_check
}

# says STATUS TEXT COMMAND...: it ends with that status, and prints TEXT. $said has all its output.
says() {
    local status=0
    said=$("${@:3}" 2>&1) || status=$?
    [[ $status == "$1" && $said == *"$2"* ]] ||
        fail "${*:3}: expected status $1 and '$2', seen $status and '$said'"
}

# is_quiet COMMAND...: it succeeds, and prints nothing to stderr.
is_quiet() {
    local errors
    errors=$("$@" 2>&1 >/dev/null) || fail "$*: $errors"
    same "stderr of $*" "$errors" ''
}

# advised REGEX: prints what the group of REGEX matches in $said.
advised() {
    [[ $said =~ $1 ]] || fail "'$1' is not in '$said'"
    echo "${BASH_REMATCH[1]}"
}

# take_advice REGEX [WORD...]: runs that text, followed by the words.
take_advice() {
    local text
    text=$(advised "$1")
    eval "$text ${*:2}"
}

LINE='[^'$'\n'']*' # the rest of a line, for these expressions

starts() { on "$1" daemon_start "${@:2}"; }
one_member() { quorumfs init "$D1" "$@" && starts 1; }
one_with_tls() { one_member --listen "$A1" --closed yes "${PATIENT[@]}"; }
invitation() { quorumfs member add --mount "$M1" "$@"; }
is_healthy() { quorumfs status "$1" --wait; }
has_voters() { becomes voters "$1" said_by 1 voters; }

# joins N ADDRESS: as a member, of a cluster with TLS.
joins() { quorumfs join "$QFS_ROOT/d$1" "$(invitation)" --listen "$2" && starts "$1"; }
two_members() { one_with_tls && joins 2 "$A2" && has_voters 2 && is_healthy "$M1"; }
three_members() { two_members && joins 3 "$A3" && has_voters 3 && is_healthy "$M1"; }

# A directory conf, and its copy in the tree.
published() {
    mkdir conf && echo one >conf/a && echo two >conf/b && quorumfs publish conf "$M1/conf"
}

follows() { as_user follow "$M1/$1" "${@:2}" --once; }
