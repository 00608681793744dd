#!/bin/bash
# cross.sh ROOT FOLDER: the shipped program builds for arm64 without a warning. Debian's libraries
# for arm64 are unpacked in FOLDER, once.
set -euo pipefail
root=$1 folder=$2
# shellcheck source=fs/package/fetch.bash
. "$root/fs/package/fetch.bash"

die() {
    echo "cross.sh: $*" >&2
    exit 1
}

fetch_libraries() {
    local wanted needed link
    apt_architecture=arm64
    open_suite bookworm
    mapfile -t wanted < <(sed -n '/^packages=(/,/)/p' "$root/examples/quickstart.sh" |
        grep -oE '[a-z0-9-]+-dev')
    mapfile -t needed < <(apt_here install -s --no-install-recommends "${wanted[@]}" |
        awk '$1 == "Inst" { print $2 }')
    unpack "${needed[@]}"
    # An absolute link would lead to a library of this machine.
    find files -type l -lname '/*' | while read -r link; do
        ln -sfn "$PWD/files$(readlink "$link")" "$link"
    done
    touch fetched
}

mkdir -p "$folder"
cd "$folder"
[ -e fetched ] || fetch_libraries
"$root/fs/package/toolchain.sh" toolchain arm64
PATH=$folder/toolchain/bin:$PATH
files=$folder/files
export PKG_CONFIG_SYSROOT_DIR=$files
export PKG_CONFIG_LIBDIR=$files/usr/lib/aarch64-linux-gnu/pkgconfig:$files/usr/share/pkgconfig
cmake -S "$root" --preset release -B "$folder/build" -DQFS_WERROR=ON -DCMAKE_SYSTEM_NAME=Linux \
    -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_C_COMPILER=aarch64-linux-gnu-gcc \
    -DCMAKE_SYSROOT="$files" -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER >/dev/null
cmake --build "$folder/build" --target quorumfs -j 2 -- -k 0
[[ $(readelf -h build/fs/quorumfs) == *AArch64* ]] || die "the program is not one for arm64"
"$root/tests/lint/hardened.sh" build/fs/quorumfs
