#!/bin/bash
# layers.sh ROOT: the rooms depend downwards only, fs -> replica -> store -> store/base, see each other through one public header,
# and each keeps one foreign world to itself. symbols.py checks the order of folders. In fs one thread serves everybody: what could make it wait for a process is in one place.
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
forbid store/base '(store/.+|sqlite3)\.h' 'store/base knows nothing of the store' 'store/base/.*'
forbid replica 'fs/.*' 'replica does not know fs'
forbid replica 'store/.*' 'replica sees store/store.h and store/aside.h only' 'store/(store|aside|base/.*)\.h'
forbid fs 'store/.*' 'fs sees store/store.h, store/keys.h and store/snapshot.h only' 'store/(store|keys|snapshot|base/.*)\.h'
forbid fs 'replica/.*' 'fs sees replica/replica.h and replica/tokens.h only' 'replica/(replica|tokens)\.h'

forbid store 'raft.*|uv\.h|fuse.*' 'raft and uv are for replica, fuse is for fs'
forbid replica 'sqlite3.*|protobuf-c.*|.*\.pb-c\.h|fuse.*' 'sqlite3 is for store, fuse is for fs, and of protobuf replica has its own messages' \
    'replica/net/peer\.pb-c\.h|replica/tokens/tokens\.pb-c\.h'
forbid fs 'sqlite3.*|protobuf-c.*|.*\.pb-c\.h|raft(/.*|\.h)|uv\.h' 'sqlite3 and protobuf are for store, raft and uv for replica' 'fs/(etcd/etcd|common/request)\.pb-c\.h'
[ ! -d fs/service ] || forbid fs/service 'fs/mount/.*|fuse.*' 'the services of a member know nothing of the mount'
[ ! -d fs/etcd ] || forbid fs/etcd 'fs/mount/.*|fuse.*' 'the door to etcd clients knows nothing of the mount'

# A header that ends in _parts.h or _internal.h is for its own folder and those inside it.
hits=$(for room in store replica fs; do includes $room; done | awk -F: '$3 ~ /_(parts|internal)\.h$/ {
    folder = $3
    sub(/[^\/]*$/, "", folder)
    sub(/^fs\/etcd\/.*/, "fs/etcd/", folder) # the folders of the door share theirs
    if (index($1, folder) != 1)
        print $0 ": this header is for its own folder"
}')
[ -z "$hits" ] || { echo "$hits"; bad=1; }

# A command sees one endpoint. These files speak a released protocol that only one kind of endpoint has, and the list may only shrink.
one_way='run/(lock|announce_mount|announce_token)|follow/(mounted|remote)'
hits=$(includes fs | grep -E ':fs/cmd/endpoint/.*/|^fs/cmd/.*/request\.pb-c\.h$' | grep -vE "^fs/cmd/(endpoint/|($one_way)\.c:)" || true)
[ -z "$hits" ] || { echo "$hits" | sed 's|$|: only fs/cmd/endpoint knows how a member is reached|'; bad=1; }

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

for folder in common apply client; do
    forbid_code "replica/$folder" '\b(raft|guard)_[a-z_]+\(|r->(raft|guard|rounds|read_index|inboxes|room|fresh|tenure|transfer|change|standing)\b' \
        'who decides is behind common/upstream.h'
done

# forbid_text PATTERN FILES... WHY: no source of fs matches but for those files (an extended regular expression)
forbid_text() {
    local hits
    hits=$(grep -rnE --include='*.[ch]' "$1" fs | grep -vE "^($2):" || true)
    [ -z "$hits" ] || { echo "$hits" | sed "s|\$|: $3|"; bad=1; }
}

# A process that waits for our answer may be locked against readers: fs/mount/host/README.md, "Looking at callers".
# child.c and processes.c are no part of the daemon.
forbid_text '"/proc/["%]' 'fs/mount/host/proc[a-z_]*\.c|fs/cmd/base/(child|processes)\.c' 'other processes are read by proc*.c only'
forbid_text 'include "fs/mount/host/proc_table\.h"' 'fs/mount/wait/look\.[ch]|fs/mount/host/proc_table\.c' 'what may wait for a process is for look.c only'
forbid_text 'include "fs/mount/host/proc_pages\.h"' 'fs/mount/tree/splice\.c|fs/mount/host/proc_pages\.c' 'so is this for the threads of splice.c'
forbid_text '\b(process_vm_readv|pidfd_getfd|kcmp|SYS_kcmp|ptrace)\(|SYS_pidfd_getfd' 'fs/cmd/base/processes\.c|fs/mount/host/proc_pages\.c' 'this waits for a process in execve'
forbid_text '\bpthread_cond_timedwait\(' '-' 'by default this waits for the wall clock, which can be set back: use cond_wait_until'
# The system call of a caller is a guess, since /proc may hide it. This list may only shrink.
guessing='host/(proc\.h|proc_call\.c)|wait/caller\.[ch]|(control/(copy|events)|file/clamp|fresh/(fence|gate|lookup|moves|walk)|tree/attr)\.c'
forbid_text '\b(proc_see|proc_call_of|caller_see)\(' "fs/mount/($guessing)" 'no further file may ask which system call a caller is in'
# Two of these wait for the FUSE loop: kernel.h says which.
forbid_text 'fuse_lowlevel_notify_(inval|delete)' 'fs/mount/host/kernel\.c' 'the kernel is told to drop something by fs/mount/host/kernel.h'
forbid_text 'fuse_reply_(open|create)\(' 'fs/mount/host/opened\.c|fs/mount/inotify/replay_view\.c' 'an open file gets its number from fs/mount/host/opened.h'

# Only replica/tokens/report.c knows the fields of a follower's report. The functions in `others`
# have tabs for other reasons: the masking of bytes, the file `parts`, the output of a check, and a
# member's file of absent followers.
others='status_poll_add_reports|reports_forget|filter_token|one_line|key_length|append_(key|connection|reports)|replica_forget_follower|take_report|tend_lost'
for file in replica/fleet/{delays,reports,status_poll}.c replica/tokens/{absent,tell}.c fs/service/request/filter.c \
    fs/mount/control/{delays,readers}.c fs/cmd/files/{pending,reports,rollout}.c fs/cmd/follow/{follow,mounted,remote}.c; do
    [ ! -e "$file" ] || awk -v others="[ *]($others)[(]" '
        /^[a-z].*[(]/ { is_other = $0 ~ others }
        /^}/ { is_other = 0 }
        { sub(/\/\*.*/, "") }
        /\\t|%0A/ && !is_other {
            print FILENAME ":" FNR ": a report is split and joined by replica/tokens/report.h"
            bad = 1
        }
        END { exit bad }' "$file" || bad=1
done
exit $bad
