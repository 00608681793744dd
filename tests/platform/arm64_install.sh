#!/bin/bash
# Runs in a bare arm64 guest: installs and tries the tarball, and then the package.
set -euo pipefail
installed=$(dirname "$0")/installed.sh
export PATH=/usr/local/bin:/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive

mkdir -p /usr/local
tar -C /usr/local --strip-components=1 --no-overwrite-dir -xzf /job/files/*.tar.gz
"$installed"
rm /usr/local/bin/quorumfs

dpkg --install /packages/*.deb /job/files/*.deb >/dev/null
"$installed"
