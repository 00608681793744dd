#!/bin/bash
# A nightly backup, for cron or a systemd timer: `quorumfs backup`, and old backups are removed.
#
#   backup.sh MOUNTPOINT DIRECTORY [KEEP]
#
# It prints the name of the new file. KEEP files are kept, 14 by default. To restore one:
#
#   quorumfs restore DIRECTORY/quorumfs-DATE-rREVISION.db NEWDIR && quorumfs mount NEWDIR MOUNTPOINT
set -euo pipefail

# The program is $QUORUMFS, or the installed one, or the one that quickstart.sh has built.
places=$PATH:/usr/local/bin:$(dirname -- "$0")/../build/release/fs
quorumfs=${QUORUMFS:-$(PATH=$places command -v quorumfs || echo quorumfs)}

umask 077 # contents of all users are in it

fail() {
    echo "backup: $*" >&2
    exit 1
}

[[ $# == [23] ]] || { echo "usage: $0 MOUNTPOINT DIRECTORY [KEEP]" >&2; exit 2; }
mnt=$1 to=$2 keep=${3:-14}
[[ $keep =~ ^[1-9][0-9]*$ ]] || fail "KEEP is a number from 1, not \"$keep\""
[ -e "$mnt/.quorum/snapshot.db" ] || fail "$mnt is not a quorumfs, or you may not look"
mkdir -p -- "$to"

said=$("$quorumfs" backup --json -- "$mnt" "$to/")
[[ $said =~ /(quorumfs-[0-9TZ]+-r[0-9]+\.db)\" ]]
echo "$to/${BASH_REMATCH[1]}"

# The names sort by date.
printf '%s\0' "$to"/quorumfs-*.db | sort -zr | tail -z -n "+$((keep + 1))" | xargs -0 -r rm -f --
