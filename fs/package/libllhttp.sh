#!/bin/bash
# libllhttp.sh FOLDER [ARCHITECTURE [SUITE]]: unpacks Debian's static libllhttp. See unpack.bash.
set -euo pipefail
# shellcheck source=fs/package/unpack.bash
. "$(dirname "$0")/unpack.bash"
unpack_library libllhttp libllhttp "$@"
