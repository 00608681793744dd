#!/bin/bash
# build.sh ARCHITECTURE: what release.sh runs in a chroot of Debian 12, at the top of the source.
# It makes the package and the portable tarball in build/release, from the same object files.
set -euo pipefail
architecture=$1 build=build/release options=()

install_packages() {
    local programs=(dpkg-dev file git bats) libraries
    mapfile -t libraries < <(sed -n '/^packages=(/,/)/p' examples/quickstart.sh |
        grep -oE 'lib[a-z0-9-]+-dev')
    libraries+=(libhttp-parser-dev libcmocka-dev)
    programs+=(cmake ninja-build protobuf-c-compiler lowdown uthash-dev "$compiler")
    dpkg --add-architecture "$architecture"
    apt-get -qq update --error-on=any
    apt-get -qq upgrade # the portable program must contain the newest security updates
    apt-get -qq install --no-install-recommends "${programs[@]}" "pkgconf:$architecture" \
        "${libraries[@]/%/:$architecture}"
}

configure() { cmake --preset shipped -B $build "${options[@]}" "$@" >/dev/null; }

compiler=gcc
if [ "$architecture" = arm64 ]; then
    compiler="gcc-aarch64-linux-gnu"
    export CC=aarch64-linux-gnu-gcc PKG_CONFIG=aarch64-linux-gnu-pkg-config DEB_HOST_ARCH=arm64
    options=(-DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64
        -DCPACK_DEBIAN_PACKAGE_ARCHITECTURE=arm64)
fi
install_packages
rm -f $build/quorumfs[-_]*
configure -DQFS_PORTABLE=OFF
cmake --build $build -j "$(nproc)" --target test_programs
configure -DQFS_TESTS=OFF
cmake --build $build -j "$(nproc)" --target package
configure -DQFS_TESTS=OFF -DQFS_PORTABLE=ON
cmake --build $build -j "$(nproc)" --target tarball
