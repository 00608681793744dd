#!/bin/bash
# Makes the archives of stored/ again, and runs the cases that open them on the new ones.
set -euo pipefail
cd "$(dirname "$0")"
QFS_STORED=$(mktemp -d)
export QFS_STORED
trap 'rm -r "$QFS_STORED"' EXIT
./store.sh "$QFS_STORED"
diff <(cd stored && printf '%s\n' ./*.tar.xz) <(cd "$QFS_STORED" && printf '%s\n' ./*)

check() { # check FILE [PATTERN of its cases]
    echo "== $1 ${QFS_RELEASE:-}"
    bats --tap --print-output-on-failure --filter-tags '!timed' --filter "${2:-.}" "$1" | tee "$QFS_STORED/said"
    grep -q '^ok ' "$QFS_STORED/said"
}

for kind in data:data.bats power:../power/releases.bats; do
    for archive in "$QFS_STORED/${kind%:*}"-*.tar.xz; do
        archive=${archive##*/"${kind%:*}"-}
        QFS_RELEASE=${archive%.tar.xz} check "${kind#*:}"
    done
done
check raise.bats
check followers.bats
check ../cluster/networks.bats 0.5.0
check ../etcd/aside.bats 0.8.0
