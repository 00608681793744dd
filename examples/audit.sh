#!/bin/bash
# An audit log: who changed what, with one line for every change, however often this is restarted.
#
#   audit.sh MOUNTPOINT LOG [PATH]
#
# The script only appends to LOG, whose last line says where to go on. The writer is looked up in the
# tree as of the revision of the change. If the next changes have been compacted meanwhile, LOG gets
# one line with the event "lost", and the script goes on with the oldest changes that are left. Such
# a line also names the changes that the restore of a backup has taken back.
# The file LOG.complete names a revision that LOG has in full, so that its compaction is no loss.
# It waits while the cluster has no majority, and ends with the mount.
set -euo pipefail

[ $# -ge 2 ] || { echo "usage: $0 MOUNTPOINT LOG [PATH]" >&2; exit 2; }
quorum=$1/.quorum log=$2 path=${3:-}

die() { echo "audit: $*" >&2; exit 1; }

writer() { # writer REVISION PATH: who made its last commit, as of then
    getfattr --absolute-names --only-values -n user.quorum.writer "$quorum/at/$1/$2" 2>/dev/null || echo '?'
}

logged_revisions() { sed -n 's/^\([0-9]\+\)\t.*/\1/p' -- "$log"; }

# Sets `last` to the last revision in LOG, and counts that revision's changes in `logged`.
# `may_be_cut` is set if it is of a kind that has several changes: the script may have ended among them.
read_log() {
    local line event
    [ -z "$(tail -c 1 -- "$log")" ] || echo >>"$log" # a full disk has cut this line
    last=$(logged_revisions | tail -n 1) logged=() may_be_cut=
    last=${last:-0}
    while IFS= read -r line; do
        line=${line%$'\t'*}
        logged[$line]=$((${logged[$line]:-0} + 1))
        IFS=$'\t' read -r _ event _ <<<"$line"
        may_be_cut=
        [[ $event != delete && ! $line =~ $'\t'(txn|expired\ .*|revoked\ .*)$ ]] || may_be_cut=yes
    done < <(grep -a "^$last"$'\t' -- "$log")
    [ "$(cat -- "$log.complete" 2>/dev/null)" != "$last" ] || may_be_cut=
}

# Sets `since` to where the stream begins, and notes a gap before it.
choose_start() { # choose_start COMPACTED
    if ((last > $1)); then
        since=$((last - 1)) # LOG may lack the end of its last revision
        return
    fi
    since=$1
    if ((last < since)); then
        printf '%s\tlost\teverything between revision %s and %s\n' "$since" "$last" "$since" >>"$log"
    elif [ -n "$may_be_cut" ]; then
        printf '%s\tlost\tperhaps the rest of revision %s\n' "$since" "$last" >>"$log"
    fi
}

# A restore skips the revisions that followed its backup. This notes that in LOG, under the newest
# logged revision that the tree still has. It fails if the last one was not skipped.
note_restore() { # note_restore COMPACTED
    local kept
    ((last < $(cat "$quorum/revision"))) || return 1
    while read -r kept; do
        if ((kept <= $1)) || [ -d "$quorum/at/$kept" ]; then break; fi
    done < <(logged_revisions | sort -nru)
    ((${kept:=0} < last)) || return 1
    printf '%s\tlost\ta restore has taken back what followed, up to revision %s\n' "$kept" "$last" >>"$log"
}

record() { # record REVISION EVENT NAME REST
    local change=$1$'\t'$2$'\t'$3$'\t'$4 where=$3 who='?'
    if ((${logged[$change]:-0} > 0)); then
        logged[$change]=$((${logged[$change]} - 1))
        return
    fi
    [ "$2" != rename ] || where=${4%%$'\t'*}
    printf -v where %b "$where" # not by $(...), which cuts newlines off the end
    # What was deleted is no longer in the tree of that revision.
    [[ $2 == delete || $2 == rmdir ]] || who=$(writer "$1" "$where")
    printf '%s\t%s\n' "$change" "${who//[[:cntrl:]]/?}" >>"$log"
}

declare -A logged
export LC_ALL=C # names need not be UTF-8
[ -e "$quorum/status" ] || die "no tree is mounted on $1"
touch -- "$log"
failures=0
while [ -e "$quorum/status" ]; do
    if compacted=$(cat "$quorum/compact" 2>/dev/null); then
        read_log
        choose_start "$compacted"
        # A compaction or an outage may have come just now, but not three times in a row.
        if exec {events}<"$quorum/since/$since${path:+/$path}/.events"; then
            failures=0
            while IFS=$'\t' read -r -u "$events" rev event name rest 2>/dev/null; do
                record "$rev" "$event" "$name" "$rest"
                # The stream has all changes of a revision at once.
                read -r -t 0 -u "$events" || echo "$rev" 2>/dev/null >"$log.complete" || true
            done
            exec {events}<&-
        elif cat "$quorum/revision" &>/dev/null; then
            ((++failures < 3)) || note_restore "$compacted" ||
                die "cannot go on after revision $since: is $log the log of another tree?"
        fi
    fi
    sleep 0.5
done
# After a stop the tree is unmounted. After a crash the mount point cannot be read.
ls -- "$1" >/dev/null || exit 1
