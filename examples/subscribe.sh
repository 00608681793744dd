#!/bin/bash
# A subscriber: runs a command for each message that is published in a directory, in order.
#
#   subscribe.sh MOUNTPOINT TOPIC STATE COMMAND [ARGUMENT...]
#
# TOPIC is a directory, given by its path from the root of the tree. A message is a file that
# arrives there by echo, cp, mv or `quorumfs publish`, under a name that nobody has used before:
#
#   echo "the message" > MOUNTPOINT/TOPIC/$(date +%s%N)-$HOSTNAME
#
# The command gets the message on its standard input, as it was when it arrived, and its revision in
# $REVISION. A rename within TOPIC is no new message. Since cp creates a file before it fills it, an
# empty file counts only if it has stayed empty for three seconds.
#
# The local files STATE and STATE.position remember what has been handled since the first start.
# After a kill, or after a failed command has ended the subscriber, the next start repeats at most
# the message that was being handled. The subscriber waits while the daemon restarts or has no
# majority, and ends with the mount. Exit status 3 means that the history after STATE is compacted.
set -euo pipefail

die() { echo "subscribe: ${2//[[:cntrl:]]/?}" >&2; exit "$1"; }

[ $# -ge 4 ] || { echo "usage: $0 MOUNTPOINT TOPIC STATE COMMAND [ARGUMENT...]" >&2; exit 2; }
mnt=$1 state=$3 handler=("${@:4}")
[[ $mnt == /* ]] || mnt=$PWD/$mnt
[[ $2/ != "${mnt%/}"/* ]] || die 2 "the topic \"$2\" is a full path: leave out the mount point"
IFS= read -r -d '' topic < <(realpath -zms -- "/$2")
topic=${topic%/} quorum=$mnt/.quorum # Here each path of the tree begins with a slash.
output=$state.message

wait_for_majority() {
    until cat "$quorum/revision" &>/dev/null; do
        if [ ! -e "$quorum/status" ]; then
            [ -d "$mnt" ] || die 1 "the daemon of $mnt has died"
            die 0 "$mnt was unmounted"
        fi
        sleep 0.5
    done
}

give_up() { # give_up CAUSE
    local compacted
    compacted=$(<"$quorum/compact")
    ((compacted <= finished)) || die 3 "what followed revision $finished is gone"
    die 1 "$1"
}

# fetch COMMAND...: writes its output to $output. It fails only if the file in question is missing.
fetch() {
    local error
    for _ in 1 2 3; do
        (umask 077 && : >"$output") || exit
        if error=$(LC_ALL=C "$@" 2>&1 >"$output"); then return 0; fi
        wait_for_majority
    done
    [[ $error == *': No such file or directory' || $error == *': Not a directory' ]] || give_up "$error"
    return 1
}

save() { # save FILE TEXT
    echo "$2" >"$state.new"
    sync -- "$state.new"
    mv -- "$state.new" "$1"
}

# All revisions up to `finished` have been handled, and so have `handled` files of the next one.
load_state() {
    local base count
    finished=$(<"$state") handled=0
    [[ $finished =~ ^[0-9]+$ ]] || die 3 "$state holds no revision"
    if [ -s "$state.position" ]; then
        read -r base count <"$state.position"
        [ "$base" != "$finished" ] || handled=$count
    fi
    rev=$finished position=0 arrived=()
}

finish_revision() {
    ((rev > finished)) || return 0
    save "$state" "$rev"
    rm -f -- "$state.position" "$output"
    load_state
}

# gets_content PATH: whether the file, which is empty in this revision, is written next.
gets_content() {
    local created next
    created=$(stat -c %Y "$quorum/at/$rev$1" 2>/dev/null || date +%s)
    for _ in {1..15}; do
        fetch ls "$quorum/history$1" || return 1
        next=$(sort -n <"$output" | sed -n "/^$rev\$/ { n; p; }")
        if [ -n "$next" ] || (($(date +%s) > created + 3)); then break; fi
        sleep 0.2
    done
    [[ $next =~ ^[0-9]+$ ]]
}

deliver() { # deliver PATH KIND
    [ "${arrived[$1]:-}" != delivered ] || return 0
    arrived[$1]=delivered position=$((position + 1))
    ((position > handled)) || return 0
    fetch cat "$quorum/at/$rev$1" || return 0 # Its transaction has removed or renamed it.
    if [[ $2 == maybe-unfinished && ! -s $output ]]; then
        if gets_content "$1"; then return 0; fi
        : >"$output"
    fi
    # shellcheck disable=SC2094
    { rm -- "$output"; REVISION=$rev "${handler[@]}"; } <"$output" {events}<&-
    save "$state.position" "$finished $position"
}

list_files() { find "$1" -type f -printf '/%P\0' | sort -z; }

deliver_all() { # deliver_all PATH: a file, or the files below a directory
    local names name
    arrived[$1]=${arrived[$1]:-named}
    fetch list_files "$quorum/at/$rev$1" || return 0
    mapfile -d '' names <"$output"
    for name in "${names[@]}"; do deliver "$1${name%/}" whole; done
}

is_within() { [[ $1/ == "$2"/* ]]; }

handle_event() { # handle_event LINE
    local revision event path target
    LC_ALL=C IFS=$'\t' read -r revision event path target _ <<<"$1"
    [ "$revision" = "$rev" ] || finish_revision
    rev=$revision
    printf -v path /%b "$path" # $(...) would cut newlines off the end.
    case $event:$target in
    put:) deliver "$path" maybe-unfinished ;;
    put:*) deliver "$path" whole ;;
    mkdir:*) arrived[$path]=named ;;
    rename:*)
        printf -v target /%b "$target"
        if is_within "$path" "$topic" && [ -z "${arrived[$path]:-}" ]; then
            return 0 # It has been delivered under its old name.
        elif is_within "$target" "$topic"; then
            deliver_all "$target"
        elif is_within "$topic" "$target"; then
            deliver_all "$topic"
        fi
        ;;
    esac
}

# A read returns whole lines, and whole revisions unless it fills its buffer.
read_events() { exec setpriv --pdeathsig KILL dd bs=64K count=1 status=none 2>/dev/null <&"$events"; }
ends_revision() { (($(wc -c <<<"$1") < 32768)); }

declare -A arrived # The paths that are new in the revision `rev`.
setpriv --pdeathsig KILL true || die 1 "it needs setpriv of util-linux"
[ -e "$quorum/status" ] || die 1 "no tree is mounted on $mnt"
if [ ! -s "$state" ]; then
    wait_for_majority
    rev=$(<"$quorum/revision")
    save "$state" "$rev"
fi
failures=0
while ((failures < 3)); do
    wait_for_majority
    load_state
    if { exec {events}<"$quorum/since/$finished$topic/.events"; } 2>/dev/null; then
        failures=0
        while batch=$(read_events) && [ -n "$batch" ]; do
            mapfile -t lines <<<"$batch"
            for line in "${lines[@]}"; do handle_event "$line"; done
            if ends_revision "$batch"; then finish_revision; fi
        done
        exec {events}<&-
    else
        failures=$((failures + 1))
    fi
    sleep 0.2
done
die 3 "what followed revision $finished is gone"
