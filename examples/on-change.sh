#!/bin/bash
# Shows how inotify reports the changes of all machines. It needs the package inotify-tools.
#
#   on-change.sh DIRECTORY COMMAND [ARGUMENT...]
#
# The command runs at the beginning, and after each burst of changes below the directory. The script
# ends when the command fails, or at an unmount. For a service use `quorumfs watch --latest`, which
# goes on then, and after an outage.
set -euo pipefail

[ $# -ge 2 ] || { echo "usage: $0 DIRECTORY COMMAND [ARGUMENT...]" >&2 && exit 2; }
dir=$1
shift

exec {events}< <(exec inotifywait -m -r --format %e -e close_write,create,delete,move,attrib,unmount -- "$dir" 2>&1)
trap 'kill $! 2>/dev/null' EXIT
burst=
until [[ $burst == *established* ]]; do # from then on no change is missed, so the command may look
    read -r line <&"$events" || { echo "on-change: $burst" >&2 && exit 1; }
    burst=$line
done

until [[ $burst == *UNMOUNT* ]]; do
    "$@"
    read -r burst <&"$events"
    end=$((SECONDS + 2))
    while ((SECONDS < end)) && read -r -t 0.1 line <&"$events"; do burst+=$line; done
done
echo "on-change: $dir was unmounted" >&2
exit 1
