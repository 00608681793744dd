#!/bin/bash
# build.sh ARCHITECTURE: what release.sh runs in a chroot of Debian 12, at the top of the source.
# It makes the packages and the tarballs in build/release, from the same object files.
# The debug symbols of the portable and the static program go to build/release/debug.
set -euo pipefail
architecture=$1 build=build/release options=() profile='' lto=OFF

install_packages() {
    local programs=(dpkg-dev file git bats rpm fuse3 iproute2 rsync) libraries
    mapfile -t libraries < <(sed -n '/^packages=(/,/)/p' examples/quickstart.sh |
        grep -oE 'lib[a-z0-9-]+-dev')
    libraries+=(libcmocka-dev)
    programs+=(ninja-build protobuf-c-compiler lowdown uthash-dev gcc "$compiler")
    dpkg --add-architecture "$architecture"
    apt-get -qq update --error-on=any
    apt-get -qq upgrade # the portable program must contain the newest security updates
    apt-get -qq install --no-install-recommends "${programs[@]}" "pkgconf:$architecture" \
        "${libraries[@]/%/:$architecture}"
}

configure() {
    cmake --preset shipped -B $build "-DCMAKE_C_FLAGS=-g $profile" \
        -DCMAKE_EXE_LINKER_FLAGS= -DCMAKE_INTERPROCEDURAL_OPTIMIZATION=$lto \
        "${options[@]}" "$@" >/dev/null
}

# Lets all later builds optimise by a profile, and across files. Only both together pay: README.md.
train() {
    cmake --build $build -j "$(nproc)" --target etcdload
    cc -fPIC -c fs/package/strtol.c -o $build/strtol.o
    profile='-fprofile-generate -fprofile-update=atomic'
    configure "-DCMAKE_EXE_LINKER_FLAGS=$PWD/$build/strtol.o"
    cmake --build $build -j "$(nproc)" --target quorumfs
    find $build -name '*.gcda' -delete
    fs/package/train.sh $build/fs/quorumfs $build/tests/bench/etcdload
    profile='-fprofile-use -fprofile-partial-training -Wno-missing-profile' lto=ON
}

compiler=gcc
if [ "$architecture" = arm64 ]; then
    compiler="gcc-aarch64-linux-gnu"
    export CC=aarch64-linux-gnu-gcc PKG_CONFIG=aarch64-linux-gnu-pkg-config DEB_HOST_ARCH=arm64
    export OBJCOPY=aarch64-linux-gnu-objcopy
    options=(-DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64
        -DCPACK_DEBIAN_PACKAGE_ARCHITECTURE=arm64)
fi
install_packages
fs/package/toolchain.sh build/toolchain "$architecture"
PATH=$PWD/build/toolchain/bin:$PATH
rm -rf $build/quorumfs[-_]* $build/debug
configure -DQFS_PORTABLE=OFF -DQFS_STATIC=OFF
cmake --build $build -j "$(nproc)" --target test_programs
[ "$architecture" != amd64 ] || train # a program for arm64 does not run here
for static in ON OFF; do
    configure -DQFS_TESTS=OFF -DQFS_PORTABLE=ON -DQFS_STATIC=$static
    cmake --build $build -j "$(nproc)" --target tarball
    fs/package/debug_symbols.sh $build/fs/quorumfs $build/debug
done
cmake --build $build -j "$(nproc)" --target package
