#!/bin/bash
# state.sh ROOT: what fs remembers belongs to a mount, and stands below `struct fs`. A variable of the
# process that can change would be shared by two mounts. Those in `allowed` are right.
set -euo pipefail
cd "$1"
allowed='
a signal handler has nothing else
fs/cmd/daemon/daemon.c: static volatile pid_t waited_for;
fs/cmd/base/cleanup.c: static const char *volatile noted[CLEANUP_KINDS];
fs/cmd/follow/follow.c: static volatile sig_atomic_t ending;
fs/cmd/follow/follow.c: static volatile sig_atomic_t wake_fd =
fs/cmd/follow/hangup.c: static bool is_caught;
fs/cmd/follow/hangup.c: static volatile sig_atomic_t has_come;
fs/cmd/migrate/migrate.c: static volatile sig_atomic_t stop;
the children of the process
fs/cmd/follow/hook.c: static struct stray *strays;
made of the table of settings, once
fs/common/settings/opts.c: static const char *names[N_ROWS + 1];
these threads may outlive their mount
fs/mount/tree/splice.c: static atomic_int n_threads;
a thread serves one mount
fs/mount/host/kernel.c: static thread_local bool is_loop;
fs/mount/host/proc.c: static thread_local struct caller {
what the kernel tells of processes is the same for all mounts
fs/mount/host/proc.c: static _Atomic pid_t guesses[256];
fs/mount/host/proc_kept.c: static struct kept {
fs/mount/host/proc_kept.c: static pthread_mutex_t kept_lock =
fs/mount/host/proc_table.c: static struct known_mount known[KNOWN_MOUNTS];
fs/mount/host/proc_table.c: static pthread_mutex_t known_lock =
the users of the machine are the same for all mounts
fs/common/accounts.c: static struct accounts {
fs/mount/host/static.c: static struct results {
a replayer is a process of its own
fs/mount/inotify/replayer.c: static int kept_root =
fs/mount/inotify/replayer_root.c: static struct {
fs/mount/inotify/replayer.c: static char message[REPLAYER_ORDER_MAX];
a library is loaded for the whole process
fs/common/libarchive.c: struct libarchive libarchive;
the log belongs to the process
fs/common/report/call_log.c: static struct log_limit heavy_calls =
fs/common/report/call_log.c: static struct log_limit refused_calls =
a number that no block has had
fs/service/log/feed_block.c: static atomic_uint_fast64_t blocks;
'

# Looks at declarations up to their value. A variable is constant if `const` stands behind the last `*`
# of its type. One without `static` is seen at the begin of a line, where types and functions stand, too.
found=$(find fs -name '*.[ch]' -exec awk '
    { sub(/[ \t]*\/[*\/].*/, ""); sub(/=.*/, "="); sub(/^[ \t]+static /, "static ") }
    !/[;={]$/ || /\(/ && !/\(\*[a-z_]/ { next }
    /^(extern|typedef) |^(struct|union|enum) [a-z0-9_]+;$/ { next }
    /^static / || /^[a-z_][a-z0-9_ ]*[ *][a-z_][^ ]* ?[;=]$/ {
        type = $0
        sub(/\{.*\}/, "", type)
        sub(/.*\*/, "", type)
        if (type !~ /(^|[ \t])const[ \t]/)
            print FILENAME ": " $0
    }' {} + | grep -vxF "$allowed" || true)
[ -z "$found" ] || { echo "$found" | sed 's/$/ is shared by all mounts of the process/'; exit 1; }
