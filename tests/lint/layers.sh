#!/bin/bash
# layers.sh ROOT: the rooms depend downwards only, fs -> replica -> store -> store/base, see each other through one public header,
# and each keeps one foreign world to itself. The folders of a room have an order, too. In fs one thread serves everybody: what could make it wait for a process is in one place.
set -euo pipefail
cd "$1"
bad=0

# includes ROOM: `file:line:header` of every include in it
includes() {
    grep -rnE '^[[:space:]]*#[[:space:]]*include' --include='*.[ch]' "$1" |
        sed -E 's/^([^:]*:[0-9]+):[^<"]*[<"]([^>"]*)[>"].*/\1:\2/'
}

# forbid ROOM PATTERN WHY [BUT]: no header that matches may be included there, but for those that match BUT
forbid() {
    local hits
    hits=$(includes "$1" | grep -E ":($2)\$" | grep -vE ":(${4:-:})\$" || true)
    [ -z "$hits" ] || { echo "$hits" | sed "s|\$|: $3|"; bad=1; }
}

for room in store replica fs; do [ -d "$room" ] || { echo "no room \"$room\""; exit 1; }; done

forbid store 'replica/.*|fs/.*' 'store knows neither replica nor fs'
forbid store/base '(store/[^/]+|sqlite3)\.h' 'store/base knows nothing of the store'
forbid replica 'fs/.*' 'replica does not know fs'
forbid replica 'store/[^/]+\.h' 'replica sees store/store.h only' 'store/store\.h'
forbid fs 'store/[^/]+\.h' 'fs sees store/store.h and store/keys.h only' 'store/(store|keys)\.h'
forbid fs 'replica/.*' 'fs sees replica/replica.h only' 'replica/replica\.h'

forbid store 'raft.*|uv\.h|fuse.*' 'raft and uv are for replica, fuse is for fs'
forbid replica 'sqlite3.*|protobuf-c.*|.*\.pb-c\.h|fuse.*' 'sqlite3 is for store, fuse is for fs, and of protobuf replica has its own messages' 'replica/net/peer\.pb-c\.h'
forbid fs 'sqlite3.*|protobuf-c.*|.*\.pb-c\.h|raft(/.*|\.h)|uv\.h' 'sqlite3 and protobuf are for store, raft and uv for replica' 'fs/etcd/etcd\.pb-c\.h'
[ ! -d fs/etcd ] || forbid fs/etcd 'fs/fs\.h|fuse.*' 'the door to etcd clients knows nothing of the mount'

# order ROOM 'SHARED HEADERS OF THE ROOM' FOLDER...: a folder uses itself, earlier ones, and the shared headers. What ends
# in _parts.h or _internal.h is for its own folder.
order() {
    local room=$1 shared=" $2 " below=' ' folder hits
    shift 2
    for folder; do
        [ -d "$room/$folder" ] || continue
        below+="$folder "
        hits=$(includes "$room/$folder" | awk -F: -v room="$room" -v folder="$folder" -v below="$below" -v shared="$shared" '
            index($3, room "/") != 1 { next }
            {
                rest = substr($3, length(room) + 2)
                slash = index(rest, "/")
                to = substr(rest, 1, slash - 1)
                if (to == folder)
                    next
                if (!slash)
                    why = index(shared, " " rest " ") ? "" : room "/" folder " does not know what is above the folders"
                else if (!index(below, " " to " "))
                    why = room "/" folder " may use earlier folders only, and " room "/" to " comes later"
                else
                    why = rest ~ /_(parts|internal)\.h$/ ? "this header is for its own folder" : ""
                if (why != "")
                    print $0 ": " why
            }')
        [ -z "$hits" ] || { echo "$hits"; bad=1; }
    done
    for folder in "$room"/*/; do
        compgen -G "$folder*.[ch]" >/dev/null || continue
        [[ $below == *" $(basename "$folder") "* ]] || { echo "$folder has no place in the order of folders"; bad=1; }
    done
}
order replica 'replica.h member.h' dir guard net relay common apply client quorum join fleet
order fs 'fs.h hash.h' settings cmd host report etcd migrate wait file inotify stream commit tree fresh control linger

# replica/member.h declares all of a member, so the includes do not show who uses what. The names do.
[ ! -d replica/dir ] || forbid replica/dir 'replica/member\.h' 'replica/dir knows no member'
[ ! -d replica/net ] || forbid replica/net 'replica/member\.h' 'replica/net knows no member'
[ ! -d replica/relay ] || forbid replica/relay 'replica/member\.h|uv\.h' 'replica/relay knows no member and no sockets'
[ ! -d replica/guard ] || forbid replica/guard 'replica/member\.h' 'replica/guard knows no member'

# forbid_code FOLDER PATTERN WHY: no line of its sources matches, but for comments
forbid_code() {
    local hits
    [ -d "$1" ] || return 0
    hits=$(grep -rnE --include='*.c' "$2" "$1" | sed -E 's|/\*.*||; s|^([^:]*:[0-9]+:) +\* .*|\1|' | grep -E "$2" || true)
    [ -z "$hits" ] || { echo "$hits" | sed "s|\$|: $3|"; bad=1; }
}

shopt -s nullglob
later=(replica/*.c)
for folder in fleet join quorum client apply common; do
    names=$(sed -nE '/^static/d; s/^[a-z][a-z0-9_ *]*[ *]([a-z0-9_]+)\(.*/\1/p' "${later[@]}" /dev/null | paste -sd '|')
    [ -z "$names" ] || forbid_code "replica/$folder" "(^|[^>.a-z_])($names)\(" 'this is defined in a later folder: use common/upstream.h or hooks.h'
    later+=("replica/$folder"/*.c)
done
shopt -u nullglob
for folder in common apply client; do
    forbid_code "replica/$folder" '\b(raft|guard)_[a-z_]+\(|r->(raft|guard|rounds|read_index|inboxes|room|fresh|tenure|transfer|change|standing)\b' \
        'who decides is behind common/upstream.h'
done

# control.c calls the views. None of them calls back.
if [ -f fs/control/control.c ]; then
    names=$(sed -nE '/^static/d; s/^[a-z][a-z0-9_ *]*[ *]([a-z0-9_]+)\(.*/\1/p' fs/control/control.c | paste -sd '|')
    hits=$(grep -rnE --include='*.c' --exclude=control.c "(^|[^>.a-z_])($names)\(" fs/control || true)
    [ -z "$hits" ] || { echo "$hits" | sed 's|$|: a view does not call control.c|'; bad=1; }
fi

# forbid_text PATTERN FILES... WHY: no source of fs matches but for those files (an extended regular expression)
forbid_text() {
    local hits
    hits=$(grep -rnE --include='*.[ch]' "$1" fs | grep -vE "^($2):" || true)
    [ -z "$hits" ] || { echo "$hits" | sed "s|\$|: $3|"; bad=1; }
}

# A process that waits for our answer may be locked against readers: fs/README.md, "Looking at callers".
forbid_text '"/proc/["%]' 'fs/host/proc[a-z_]*\.c' 'other processes are read by proc*.c only'
forbid_text 'include "fs/host/proc_table\.h"' 'fs/wait/look\.[ch]|fs/host/proc_table\.c' 'what may wait for a process is for look.c only'
forbid_text '\b(process_vm_readv|pidfd_getfd|kcmp|SYS_kcmp|ptrace)\(' '-' 'this waits for a process in execve'
forbid_text '\bpthread_cond_timedwait\(' '-' 'by default this waits for the wall clock, which can be set back: use cond_wait_until'
# Two of these wait for the FUSE loop: kernel.h says which.
forbid_text 'fuse_lowlevel_notify_(inval|delete)' 'fs/host/kernel\.c' 'the kernel is told to drop something by fs/host/kernel.h'
forbid_text 'fuse_reply_(open|create)\(' 'fs/host/opened\.c|fs/inotify/replay_view\.c' 'an open file gets its number from fs/host/opened.h'
exit $bad
