#!/bin/bash
# libraft.sh FOLDER [ARCHITECTURE [SUITE]]: unpacks Debian's static libraft. See unpack.bash.
set -euo pipefail
# shellcheck source=fs/package/unpack.bash
. "$(dirname "$0")/unpack.bash"
unpack_library libraft raft "$@"
