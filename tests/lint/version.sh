#!/bin/bash
# version.sh ROOT: a new level comes with a new version, so that a version tells which levels a
# member knows. Each entry of the package's changelog names the highest level of its version.
# The documents name the files of this version.
set -euo pipefail
cd "$1"
version=$(sed -n 's/^project(quorumfs VERSION \([0-9.]*\) .*/\1/p' CMakeLists.txt)
level=$(sed -n 's/.*\<STORE_LEVEL = \([0-9]*\).*/\1/p' store/constants.h)
read -r logged_version logged_level < <(awk '
    /^quorumfs \(/ { if (version) exit; version = $2; gsub(/[()]/, "", version) }
    /Knows levels up to/ { sub(/.*up to /, ""); level = $0 + 0 }
    END { print version, level + 0 }' fs/package/changelog)

if [ "$logged_version" != "$version" ]; then
    echo "fs/package/changelog begins with version $logged_version, and the program is $version"
    exit 1
fi
if [ "$logged_level" != "$level" ]; then
    echo "version $version knows levels up to $logged_level, and the store has level $level."
    echo "Raise the version in CMakeLists.txt, and add its entry to fs/package/changelog."
    exit 1
fi

# A pattern would also match the file of an earlier release, and the shell sorts 0.9.0 behind 0.10.0.
if grep -noE 'quorumfs[-_](\*|[0-9]+\.)[^`]*\.(deb|rpm|tar\.gz)' README.md fs/manual/*.md fs/package/README.md |
    grep -v "quorumfs[-_]${version}[-_]"; then
    echo "These names of files need the version $version."
    exit 1
fi
