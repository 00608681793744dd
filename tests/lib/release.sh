#!/bin/bash
# release.sh [COMMIT]: builds the program of an earlier release, once for each build directory or QFS_RELEASE_CACHE, and prints its path. The source comes from the history
# of this repository. The default is the release before this one: the last in releases/stored/versions. Status 3: there is no such history (a tarball, a shallow clone).
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
commit=${1:-$(awk 'END { print $2 }' "$root/tests/releases/stored/versions")}
cache=${QFS_RELEASE_CACHE:-${QFS_TESTBIN:?names the directory of the test programs}/../releases}
build=$(realpath -m "$cache/$commit")
program=$build/fs/quorumfs
[ -z "${QFS_OLD_LIBRAFT:-}" ] || export PKG_CONFIG_PATH=$QFS_OLD_LIBRAFT

mkdir -p "$build"
exec 9>"$build.lock"
flock 9
if [ ! -e "$build/done" ]; then
    git -C "$root" -c safe.directory="$root" cat-file -e "$commit^{commit}" 2>/dev/null || exit 3
    mkdir -p "$build/source"
    git -C "$root" -c safe.directory="$root" archive "$commit" | tar x -C "$build/source"
    {
        # Optimizing would take far longer than the tests run this program.
        cmake -S "$build/source" -B "$build" -G Ninja -DCMAKE_BUILD_TYPE=Release -DCMAKE_C_FLAGS_RELEASE=-DNDEBUG -DQFS_TESTS=OFF &&
            cmake --build "$build" --target quorumfs
    } >"$build/log" 2>&1 || { tail -20 "$build/log" >&2; exit 1; }
    touch "$build/done"
fi
echo "$program"
