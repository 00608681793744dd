#!/bin/bash
# Runs a service, and keeps a file in the tree while it runs: `quorumfs announce`.
#
#   service-register.sh MOUNTPOINT PATH VALUE COMMAND [ARGUMENT...]
#   service-register.sh /mnt/q services/web/$(hostname) 10.0.0.7:80 /usr/sbin/nginx -g 'daemon off;'
#
# When the command ends, the file is gone at once. When the machine dies, it is gone after $TTL
# seconds, 10 by default.
set -euo pipefail

# The program is $QUORUMFS, or the installed one, or the one that quickstart.sh has built.
places=$PATH:/usr/local/bin:$(dirname -- "$0")/../build/release/fs
quorumfs=${QUORUMFS:-$(PATH=$places command -v quorumfs || echo quorumfs)}

[ $# -ge 4 ] || { echo "usage: $0 MOUNTPOINT PATH VALUE COMMAND [ARGUMENT...]" >&2; exit 2; }
mnt=$1
[[ $mnt == /* ]] || mnt=./$mnt
exec "$quorumfs" announce --mount "$1" --ttl "${TTL:-10}" -- "$mnt/$2" "$3" -- "${@:4}"
