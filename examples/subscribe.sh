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
# empty file counts only if it has stayed empty for three seconds. A file that the subscriber may
# not read arrives when it becomes readable.
#
# The local files STATE and STATE.* remember what has been handled since the first start. After a
# kill, or after a failed command has ended the subscriber, the next start repeats at most the
# message that was being handled. The subscriber waits while the daemon restarts or has no majority,
# and ends with the mount. Exit status 3 means that the history after STATE is compacted, and that
# the topic may have changed since.
set -euo pipefail

die() { echo "subscribe: ${2//[[:cntrl:]]/?}" >&2; exit "$1"; }

[ $# -ge 4 ] || { echo "usage: $0 MOUNTPOINT TOPIC STATE COMMAND [ARGUMENT...]" >&2; exit 2; }
mnt=$1 state=$3 handler=("${@:4}")
[ -n "$2" ] || die 2 "the topic is an empty string: write / for the whole tree"
[[ $mnt == /* ]] || mnt=$PWD/$mnt
[[ $2/ != "${mnt%/}"/* ]] || die 2 "the topic \"$2\" is a full path: leave out the mount point"
IFS= read -r -d '' topic < <(realpath -zms -- "/$2")
topic=${topic%/} quorum=$mnt/.quorum # Here each path of the tree begins with a slash.
output=$state.message

# What `quorumfs protect` leaves below the mount gives errors, as a dead daemon's mount does.
is_placeholder() { [[ $(findmnt -nro FSTYPE -M "${mnt%/}") == fuse.quorumfs-down ]]; }

wait_for_majority() {
    until cat "$quorum/revision" &>/dev/null; do
        if [ ! -e "$quorum/status" ]; then
            [ -d "$mnt" ] || is_placeholder || die 1 "the daemon of $mnt has died"
            die 0 "$mnt was unmounted"
        fi
        sleep 0.5
    done
}

check_history() {
    local compacted
    compacted=$(cat "$quorum/compact") || exit
    ((compacted <= rev)) || die 3 "what followed revision $finished is gone"
}

is_open() { [[ -r $1 && (! -d $1 || -x $1) ]]; }
is_closed() { [ -e "$1" ] && ! is_open "$1"; }

# Whether a directory above an old path was open then, and is closed today.
is_hidden_today() {
    local above=${1%/*}
    until [ -e "$above/" ]; do above=${above%/*}; done
    is_open "$above/" && ! true 2>/dev/null <"$above/"
}

# Whether an old file was readable then, and is private today.
is_private_today() { [ -f "$1" ] && is_open "$1" && ! true 2>/dev/null <"$1"; }

# fetch COMMAND VIEW PATH: runs the command on a path below .quorum/VIEW, with its output in $output.
# It fails only if that path was missing or private. An outage looks the same, but not three times.
fetch() {
    local error
    for _ in 1 2 3; do
        (umask 077 && : >"$output") || exit
        if error=$(LC_ALL=C "$1" "$quorum/$2$3" 2>&1 >"$output"); then return 0; fi
        wait_for_majority
    done
    check_history
    if is_hidden_today "$quorum/$2$3"; then die 1 "$error"; fi
    if is_private_today "$quorum/$2$3"; then
        mkdir -p -- "$state.private" && save "$(marker_of "$3")" waiting || exit
    elif is_open "$quorum/$2$3"; then
        die 1 "$error"
    fi
    return 1
}

save() { # save FILE TEXT
    echo "$2" >"$state.new"
    sync -- "$state.new"
    mv -- "$state.new" "$1"
}

# A message that was made private before it could be read has a marker in STATE.private. That holds
# "waiting", and then the revision that has delivered it.
marker_of() { echo "$state.private/$(sha256sum <<<"$1" | cut -c-64)"; }
has_marker() { [ -d "$state.private" ] && [ -e "$(marker_of "$1")" ]; }
is_waiting() { has_marker "$1" && [[ $(<"$(marker_of "$1")") =~ ^(waiting|$rev)$ ]]; }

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

# The last message of a quiet topic may be older than the history, so STATE has to move on before a
# handler can fail.
begin_revision() { # begin_revision REV
    local compacted
    finish_revision
    if read -r compacted 2>/dev/null <"$quorum/compact" && ((compacted > finished && handled == 0)); then
        rev=$(($1 - 1))
        finish_revision
    fi
    rev=$1
}

# Each message changes the times of its directory, even if it is removed again.
sum_directories() { find "$mnt$topic/" -name .quorum -prune -o -type d -printf '%i %T@ %C@\n' ! -readable -prune | cksum; }

# If all messages have been handled, STATE.idle records what the topic looks like.
record_idle() {
    local time sum head news
    time=$(date +%s.%N) && sum=$(sum_directories) && head=$(cat "$quorum/revision") || return 0
    if ((head > finished)); then
        news=$(cat "$quorum/log/$finished..$head$topic/.events") && [ -z "$news" ] || return 0
    fi
    echo "$finished $time $sum" >"$state.idle"
} 2>/dev/null

# If the topic still looks like that, the compacted history had no message.
skip_idle_history() {
    local base time sum head newer
    read -r base time sum <"$state.idle" && head=$(cat "$quorum/revision") || return 0
    [[ $base == "$finished" && $(sum_directories) == "$sum" ]] || return 0
    newer=$(find "$mnt$topic/" '(' -name .quorum -o ! -readable ')' -prune -o -newerct "@$time" -print) || return 0
    [ -n "$newer" ] || save "$state" "$head"
} 2>/dev/null

# gets_content PATH: whether the file, which is empty in this revision, is written next.
gets_content() {
    local created next
    created=$(stat -c %Y "$quorum/at/$rev$1" 2>/dev/null || date +%s)
    for _ in {1..15}; do
        fetch ls history "$1" || return 1
        next=$(echo "$rev" | sort -nu - "$output" | sed -n "/^$rev\$/ { n; p; }")
        if [ -n "$next" ] || (($(date +%s) > created + 3)); then break; fi
        sleep 0.2
    done
    [[ $next =~ ^[0-9]+$ ]]
}

deliver() { # deliver PATH KIND
    [ "${arrived[$1]:-}" != delivered ] || return 0
    arrived[$1]=delivered position=$((position + 1))
    ((position > handled)) || return 0
    fetch cat "at/$rev" "$1" || return 0 # It is private, or its transaction has removed it.
    if [[ $2 == maybe-unfinished && ! -s $output ]]; then
        if gets_content "$1"; then return 0; fi
        : >"$output"
    fi
    if has_marker "$1"; then save "$(marker_of "$1")" "$rev"; fi
    # shellcheck disable=SC2094
    { rm -- "$output"; REVISION=$rev "${handler[@]}"; } <"$output" {events}<&-
    save "$state.position" "$finished $position"
}

# It skips private directories only after an error, since find's tests also fail in an outage.
# shellcheck disable=SC2317 # fetch calls it
list_files() {
    local skip=()
    find "$1" &>/dev/null || skip=(-type d ! '(' -readable -executable ')' -prune -o)
    find "$1" "${skip[@]}" -type f -printf '/%P\0' | sort -z
}

# deliver_all PATH [REV]: a file, or the files below a directory, unless they were readable at REV.
deliver_all() {
    local names name
    arrived[${1:-/}]=${arrived[${1:-/}]:-named}
    fetch list_files "at/$rev" "$1" || return 0
    mapfile -d '' names <"$output"
    for name in "${names[@]}"; do
        if [ $# -eq 1 ]; then
            deliver "$1${name%/}" whole
        elif [ ! -r "$quorum/at/$2$1${name%/}" ] || is_waiting "$1${name%/}"; then
            deliver "$1${name%/}" maybe-unfinished
        fi
    done
}

# deliver_opened CHANGED PATH: cp -a, mv, tar and rsync keep a copy private until it is complete. So
# if this revision has opened CHANGED, deliver what has come to PATH while that was closed.
deliver_opened() {
    local closed_since=$rev step=1
    fetch stat "at/$rev" "$1" || return 0 # This also waits for the end of an outage.
    while ((step > 0)); do
        if is_closed "$quorum/at/$((closed_since - step))$1"; then
            closed_since=$((closed_since - step)) step=$((step * 2))
        else
            step=$((step / 2))
        fi
    done
    ((closed_since == rev)) || deliver_all "$2" $((closed_since - 1))
}

is_within() { [[ $1/ == "$2"/* ]]; }

handle_event() { # handle_event LINE
    local revision event path target
    LC_ALL=C IFS=$'\t' read -r revision event path target _ <<<"$1"
    [ "$revision" = "$rev" ] || begin_revision "$revision"
    printf -v path /%b "$path" # $(...) would cut newlines off the end.
    case $event:$target in
    put:) deliver "$path" maybe-unfinished ;;
    put:*) deliver "$path" whole ;;
    delete:*) if has_marker "$path"; then rm -- "$(marker_of "$path")"; fi ;;
    mkdir:*) arrived[$path]=named ;;
    attrib:*)
        path=${path%/.}
        if is_within "$path" "$topic"; then
            deliver_opened "$path" "$path"
        else
            deliver_opened "$path" "$topic"
        fi
        ;;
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
        record_idle
        while batch=$(read_events) && [ -n "$batch" ]; do
            mapfile -t lines <<<"$batch"
            for line in "${lines[@]}"; do handle_event "$line"; done
            if ends_revision "$batch"; then
                finish_revision
                record_idle
            fi
        done
        exec {events}<&-
    else
        failures=$((failures + 1))
        skip_idle_history
    fi
    sleep 0.2
done
die 3 "what followed revision $finished is gone"
