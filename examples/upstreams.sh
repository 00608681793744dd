#!/bin/bash
# Service discovery on a mount: each instance of a service is a file services/NAME/INSTANCE that holds HOST:PORT. This writes them to OUT, as an
# upstream block of nginx, and runs COMMAND if that has changed. To keep it up to date:
#
#   quorumfs watch --latest TREE/services/NAME -- upstreams.sh --once TREE/services NAME OUT [COMMAND...]
#
# A list that would be empty is not written: the balancer keeps the last instances that were known. Hidden files and backups, whose names end
# in ~, are no instances. While the tree is unreadable, OUT stays as it is, and the script waits or fails.
#
# The empty file OUT.pending exists until COMMAND has succeeded, so that the next run repeats it.
set -euo pipefail

read_address() { # read_address FILE: sets `address`, which is empty if the file has gone or is private
    for _ in 1 2; do # A file that is being replaced can fail once.
        if address=$(cat -- "$1" 2>&1); then
            address=${address%"${address##*[![:space:]]}"} # without trailing spaces and CR
            return 0
        fi
        ls -- "${1%/*}" >/dev/null || return # If reads fail in an outage, each file looks as if it had gone.
    done
    if [[ -f $1 && -r $1 ]]; then
        echo "upstreams: $address" >&2
        return 1
    fi
    address=
}

# print_servers DIRECTORY: it uses find, because a wildcard takes an unreadable directory for an empty one.
print_servers() {
    local name address
    find "$1/" -mindepth 1 -maxdepth 1 ! -name '.*' ! -name '*~' -printf '%f\0' | sort -z | while LC_ALL=C IFS= read -r -d '' name; do
        read_address "$1/$name" || exit
        name=${name//[[:cntrl:]]/?} # a newline in it would end the comment
        if [[ $address =~ ^[A-Za-z0-9.:_-]+:[0-9]+$|^\[[0-9a-fA-F:]+\]:[0-9]+$ ]]; then
            echo "    server $address; # $name"
        elif [ -n "$address" ]; then
            echo "upstreams: $1/$name holds no HOST:PORT: ${address//[[:cntrl:]]/?}" >&2
        fi
    done || return
    [ -d "$1" ] # An unmount makes the files look as if they had gone.
}

is_in_tree() { # is_in_tree PATH, which need not exist
    local above
    above=$(realpath -m -- "$1") || return
    until [ -d "$above/.quorum" ]; do
        [ -n "$above" ] || return 1
        above=${above%/*}
    done
}

# is_unknown SERVICES NAME: the tree is there, but the service has no directory yet.
is_unknown() {
    local above=$1
    [[ ! -e $1/$2 && ! -L $1/$2 ]] || return
    until [ -e "$above/" ]; do
        [[ $above == */* ]] || return
        above=${above%/*}
    done
    ls -- "$above/." &>/dev/null && [ ! -e "$1/$2" ] && { [ -d "$1" ] || is_in_tree "$1"; }
}

update() {
    local services=$1 name=$2 out=$3 servers='' list
    shift 3
    [[ $services == /* ]] || services=./$services
    is_unknown "$services" "$name" || servers=$(print_servers "$services/$name")
    printf -v list 'upstream %s {\n%s\n}' "$name" "$servers"
    if [ -z "$servers" ]; then
        echo "upstreams: no instance of $name is known; $out stays as it is" >&2
    elif [ "$list" != "$(cat "$out" 2>/dev/null)" ]; then
        [ $# -eq 0 ] || : >"$out.pending"
        printf '%s\n' "$list" >"$out.new"
        mv "$out.new" "$out"
        echo "upstreams: $out has changed"
    fi
    if [ $# -gt 0 ] && [ -e "$out.pending" ]; then
        "$@"
        rm "$out.pending"
    fi
}

[[ ${1:-} == --once && $# -ge 4 ]] ||
    { echo "usage: quorumfs watch --latest SERVICES/NAME -- $0 --once SERVICES NAME OUT [COMMAND...]" >&2; exit 2; }
update "${@:2}"
