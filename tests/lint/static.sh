#!/bin/bash
# static.sh ROOT MAIN BUILD RAFT LLHTTP: links a build without sanitizers as the preset `static` would, and
# runs platform/static.sh with it. The arguments are those of portable.sh.
set -euo pipefail
# shellcheck source=tests/lint/linked_in.bash
. "$(dirname "$0")/linked_in.bash"

wraps=$(grep -oP 'LINKER:\K--wrap[^)]*' "$root/fs/package/static.cmake")
for name in $(nm -u "${ours[@]}" | grep -oP 'U \K(getpw|getgr(?!oups$)|initgroups)\w*' | sort -u); do
    [[ $wraps, == *"=$name,"* ]] || { echo "static.c lacks $name" && exit 1; }
done
link_in -static-pie "-Wl,$wraps" "$root/fs/mount/host/static.c" -lm
"$root/tests/platform/static.sh" "$tmp/program"
