#!/bin/bash
# Prints the folder with the programs of Debian 13's etcd, which is 3.5. They are fetched unless the
# guests' cache has them, and are only unpacked.
set -euo pipefail
# shellcheck source=tests/guest/cache.bash
. "$(dirname "$0")/../guest/cache.bash"
# shellcheck source=fs/package/fetch.bash
. "$source_tree/fs/package/fetch.bash"

make_etcd() {
    open_suite trixie
    unpack etcd-server etcd-client
    cp files/usr/bin/etcd{,ctl,utl} "$1"
}

cached etcd "$(<"$0")" make_etcd
