# type.bash FILE: types the lines of a file of commands in one shell, as a person would who reads them somewhere, and ends with an error at the first command
# that fails, also within a line. A line that watches the tree is left running while something changes, and must tell of it.
set -o pipefail
told=$(mktemp)

# diff's status 1 means that there are differences, which is what was asked for.
typed_failed() {
    [[ $1 = 1 && $3 == diff\ * ]] && return
    echo "status $1, line $2: $3" >&2
    exit 1
}

# Where the machines of readme.bats have their trees: no others are touched.
trees() { findmnt -rno TARGET -t fuse.quorumfs | grep -E '^/(mnt|var/lib)/'; }

# Something changes in each directory of the trees, and a lock of somebody's.
changes() {
    local tree dir
    for tree in $(trees); do
        find "$tree" -type d | while read -r dir; do date +%N >"$dir/changed"; done
        { date +%N >&9; } 2>/dev/null || flock -n "$tree/.quorum/locks/db" true || true # it is held by this shell, or free
    done
}

# watches LINE: types it, and ends it when it has told of a change.
watches() {
    local pid end=$((SECONDS + 120))
    : >"$told" # what an earlier line has told must not count
    (eval "$1"; wait) >"$told" 2>&1 &
    pid=$!
    until grep -q 'changed\|locks/db.*MODIFY' "$told"; do
        ((SECONDS < end)) && kill -0 "$pid" || { echo "told of no change: $1: $(cat "$told")" >&2; exit 1; }
        changes
    done
    pkill -P "$pid" # what was typed; the shell around it ends by itself
    wait "$pid" || true
}

# Members tell each other of themselves once a second: who has just started is not in everybody's health yet.
settle() {
    local tree end=$((SECONDS + 120))
    for tree in $(trees); do
        until [ "$(cat "$tree/.quorum/health")" = ok ] || ((SECONDS >= end)); do inotifywait -qq -t 1 "$told" || true; done
    done
}

# A mount is busy for the moment in which inotify is told of a transaction or of the end of a lease: it is typed again then.
umount() {
    local said end=$((SECONDS + 120))
    until said=$(command umount "$@" 2>&1); do
        [[ $said == *busy* ]] && ((SECONDS < end)) || { echo "$said" >&2; return 1; }
    done
}

trap 'typed_failed $? $LINENO "$BASH_COMMAND"' ERR
. <(while IFS= read -r line; do
    case $line in
        inotifywait* | *'.events'*) printf 'watches %q\n' "$line" ;;
        *'quorumfs status'*) printf 'settle\n%s\n' "$line" ;;
        *) printf '%s\n' "$line" ;;
    esac
done <"$1"; echo true) # a diff in the last line has been judged already
