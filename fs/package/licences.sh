#!/bin/bash
# licences.sh BUILD VERSION RAFT PACKAGE...: fills BUILD/licences with the licences of the libraft in
# the folder RAFT, and of the Debian packages that are linked into the program.
set -euo pipefail
licences=$1/licences version=$2 raft=$3
shift 3

rm -rf "$licences"
mkdir "$licences"
{
    echo "These libraries are a part of the program, unchanged, as Debian has built them."
    echo "libfuse and libxcrypt are under the LGPL, as is the glibc of the static program."
    echo "Their sources and that of quorumfs are in"
    echo "quorumfs-$version-sources.tar, which is offered in the same place as this file."
    echo "Its README says how to link the program with changed libraries."
    echo "libraft is under the LGPL with a linking exception: see libraft in this directory."
    echo "The sources of the others are at https://snapshot.debian.org/package/NAME/VERSION/."
    echo
    # shellcheck disable=SC2016
    dpkg-query -W -f '${source:Package} ${source:Version}\n' "$@" | sort -u - "$raft/source"
} >"$licences/README"
cp "$raft/copyright" "$licences/libraft"
for package; do
    cp "/usr/share/doc/$package/copyright" "$licences/$package"
done
# Debian's files refer to these texts.
grep -ho '/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]' "$licences"/lib* | sort -u |
    xargs cp -L -t "$licences"
