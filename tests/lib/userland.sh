#!/bin/bash
# userland.sh NAME...: prints a folder for each NAME, whose bin/ has programs of newer systems.
# They are fetched once, into the cache of the guests, and nothing is installed.
#
#   uutils   the Rust coreutils of Debian 13
#   conda    GNU coreutils 9.11 and PowerShell, from conda-forge; it needs micromamba
#   clients  Traefik, CoreDNS, kube-apiserver and kubectl, likewise
set -euo pipefail
# shellcheck source=tests/guest/cache.bash
. "$(dirname "$0")/../guest/cache.bash"
# shellcheck source=fs/package/fetch.bash
. "$source_tree/fs/package/fetch.bash"

# The program needs a newer glibc than Debian 12 has, so it gets a loader of its own.
make_uutils() {
    local libraries=${1%.work/entry}/lib loader tool
    apt_architecture=$(dpkg --print-architecture)
    open_suite trixie
    unpack rust-coreutils libc6 libgcc-s1 libonig5 libselinux1 libpcre2-8-0
    mv files/usr/lib/*-linux-gnu "$1/lib"
    loader=$(basename "$1"/lib/ld-linux*)
    install -D files/usr/bin/coreutils "$1/bin/coreutils"
    patchelf --set-interpreter "$libraries/$loader" --force-rpath --set-rpath "$libraries" \
        "$1/bin/coreutils"
    for tool in files/usr/lib/cargo/bin/coreutils/*; do ln -s coreutils "$1/bin/${tool##*/}"; done
}

make_conda() {
    micromamba create -q -y -p "$PWD/env" --override-channels -c conda-forge coreutils=9.11 powershell
    mv env/* "$1"
}

make_clients() {
    micromamba create -q -y -p "$PWD/env" --override-channels -c conda-forge traefik coredns \
        kubernetes-server kubernetes-client
    mv env/* "$1"
}

for name; do
    cached "$name" "$cache $(declare -f "make_$name")" "make_$name"
done
