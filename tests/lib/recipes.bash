# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# Runs the scripts of examples/ in the background. Loaded behind the harness. Its files are in $S.

declare -gA GROUP=()

# start NAME SCRIPT|quorumfs ARGUMENT...: its output goes to $S/NAME.out and .err, and its status to .exit.
start() {
    local program=$QFS_EXAMPLES/$2
    [ "$2" != quorumfs ] || program=$QUORUMFS
    rm -f "$S/$1.exit"
    setsid bash -c '"$@"; echo $? >"$0"' "$S/$1.exit" "$program" "${@:3}" \
        >>"$S/$1.out" 2>>"$S/$1.err" 3>&- </dev/null &
    GROUP[$1]=$!
    disown
}

end() { # end NAME: kills it with all its processes
    kill -9 -- "-${GROUP[$1]}" 2>/dev/null || true
    unset "GROUP[$1]"
}

end_all() {
    local name
    for name in "${!GROUP[@]}"; do end "$name"; done
    [ -n "${BATS_TEST_COMPLETED:-}" ] || tail "$S"/*.{out,err,exit} || true
}

prints() { becomes "the output of $1" "$2" paste -sd ' ' "$S/$1.out"; } # prints NAME WORDS

exits() { # exits NAME STATUS
    wait_until 10 test -s "$S/$1.exit" && same "the status of $1" "$(<"$S/$1.exit")" "$2"
}

# A command that prints "begun", and runs until the file that is its first argument exists.
JOB=(sh -c 'echo begun; until [ -e "$0" ]; do sleep 0.2; done')

# A handler that prints its message, and fails the first time that this is "b". Its argument is a
# file in which it remembers that.
FAILS_AT_B=(sh -c 'read -r m; echo "$m"; [ "$m" != b ] || [ -e "$0" ] || { : >"$0"; exit 7; }')
