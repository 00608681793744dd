#!/bin/bash
# Makes a release of the commit HEAD, and runs all that it has made. Run it as root on Debian, amd64.
#
#   fs/package/release.sh           all steps that have not yet passed for this commit
#   fs/package/release.sh STEP...   these steps, even if they have passed
#
#   build-amd64, build-arm64   .deb, .rpm, the portable and the static tarball, and debug symbols
#   image                      the container image, for amd64
#   try-package                the .deb and the .rpm mount and follow in bare systems
#   try-tarball                it joins a cluster from a bare Debian 12 and 13, as root and as a user
#   try-static                 it publishes and follows in an empty root
#   try-image                  it mounts and follows
#   try-arm64                  tarball and package mount and follow in a bare, emulated Debian 12
#   test-arm64                 tests of the mount and random programs, in an emulated Debian 13
#   sources                    what the LGPL asks to be offered beside the tarballs
#
# The files go to dist/VERSION of BUILD_DIR (default: build/ in the source tree). SHA256SUMS is there
# only when all steps have passed. Chroots and logs stay in dist-work/VERSION, so that the next run
# compiles only what has changed. ARM64_TESTS names other files of tests/mount, like "txn leases".
# EARLIER_DEB is the absolute path of an earlier package, which try-package then upgrades.
set -euo pipefail
umask 022
# shellcheck source=tests/guest/chroot.bash
. "$(dirname "$0")/../../tests/guest/chroot.bash"

steps=(build-amd64 build-arm64 image try-package try-tarball try-static try-image try-arm64
    test-arm64 sources)
# These depend most on the architecture: on the caller's system call, on flags of open, and on pages.
arm64_tests=${ARM64_TESTS:-version mmap commit exec rename}

commit=$(git -C "$source_tree" rev-parse HEAD)
version=$(sed -n 's/^project(quorumfs VERSION \([0-9.]*\) .*/\1/p' "$source_tree/CMakeLists.txt")
build=$(realpath -m "${BUILD_DIR:-$source_tree/build}")
dist=$build/dist/$version work=$build/dist-work/$version
passed=$work/passed/$commit scratch=$work/scratch tests=$source_tree/tests
image=$dist/quorumfs-$version-image-amd64.tar.gz

package_for() { echo "$dist/quorumfs_${version}_$1.deb"; }
tarball_for() { echo "$dist/quorumfs-$version-linux-$1.tar.gz"; }

# ---- Making ----

build_for() { # build_for ARCHITECTURE
    chroot_make "$work/$1" bookworm
    chroot_share_ccache "$work/$1"
    chroot_check_out "$work/$1"
    chroot_run "$work/$1" fs/package/build.sh "$1"
    cp "$work/$1"/source/build/release/quorumfs{_*.deb,-*.rpm,-*-linux-*.tar.gz} "$dist"
    tar -C "$work/$1/source/build/release" --sort=name --owner=0 --group=0 \
        -czf "$dist/quorumfs-$version-debug-$1.tar.gz" debug
}

step_build_amd64() {
    rm -f "$passed"/{sources,image,try-package,try-tarball,try-static,try-image}
    build_for amd64
}

step_build_arm64() {
    rm -f "$passed"/{try,test}-arm64
    build_for arm64
}

step_sources() {
    chroot_check_out "$work/amd64"
    chroot_run "$work/amd64" build/toolchain/bin/cmake --build build/release --target sources
    cp "$work/amd64/source/build/release/quorumfs-$version-sources.tar" "$dist"
}

step_image() {
    rm -f "$passed/try-image"
    unshare --mount "$tests/lib/apart.sh" \
        "$tests/kubernetes/image.sh" of "$(package_for amd64)" "$scratch"
    gzip -n <image.tar >"$image"
}

# ---- Trying ----

step_try_package() {
    "$tests/platform/packages.sh" "$(package_for amd64)" "$dist"/*.x86_64.rpm "${EARLIER_DEB:-}"
}

step_try_static() {
    tar --strip-components=1 -xzf "$(tarball_for x86_64-static)"
    "$tests/platform/static.sh" bin/quorumfs
}

step_try_tarball() {
    tar --strip-components=1 -xzf "$(tarball_for x86_64)"
    "$tests/portable.sh" "$(tarball_for x86_64)" "$scratch/bin/quorumfs" bookworm trixie
}

step_try_image() {
    local store=(--root "$PWD/storage" --runroot "$PWD/run" --storage-driver vfs) root
    gunzip <"$image" >image.tar
    buildah "${store[@]}" from --quiet --name tried docker-archive:image.tar
    root=$(buildah "${store[@]}" mount tried)
    install -D -t "$root/source" "$tests"/platform/{installed,entrypoint}.sh
    chroot_run "$root" unshare --net sh -c './installed.sh && ./entrypoint.sh'
}

in_arm64_guest() { # in_arm64_guest ARGUMENT of tests/guest/run.sh...: with the tarball's program
    mkdir -p build/fs
    tar -C build/fs --strip-components=2 -xzf "$(tarball_for aarch64)" --wildcards '*/bin/quorumfs'
    cp -r "$work"/arm64/source/build/release/{testbin,CMakeCache.txt} build
    "$tests/guest/run.sh" --build build "$@"
}

step_try_arm64() {
    local root
    root=$("$tests/guest/arm64_root.sh" bare "$(dpkg-deb -f "$(package_for arm64)" Depends)")
    in_arm64_guest --arm64 "$root" --kernel 6.1 --copy "$(package_for arm64)" \
        --copy "$(tarball_for aarch64)" "$tests/platform/arm64_install.sh"
}

# Emulation is slow, so a file that has passed with the same program and tests does not run again.
step_test_arm64() {
    local root name record files=()
    root=$("$tests/guest/arm64_root.sh" tests)
    record=$work/arm64-$({
        tar -xOzf "$(tarball_for aarch64)" --wildcards '*/bin/quorumfs'
        git -C "$source_tree" rev-parse HEAD:tests/{mount,lib,programs}
    } | sha256sum | cut -c 1-12).log
    for name in programs $arm64_tests; do
        [ "$name" = programs ] && name=platform/arm64_programs.sh || name=mount/$name.bats
        grep -as "^guest: passed .*/$name in " "$record" || files+=("$tests/$name")
    done
    [ ${#files[@]} -gt 0 ] || return 0
    in_arm64_guest --arm64 "$root" --kernel 6.12 "$tests/platform/arm64_prepare.sh" "${files[@]}" |
        tee -a "$record"
}

# ---- The order of steps ----

check_machine() {
    local pair
    [ "$EUID/$(uname -m)" = 0/x86_64 ] || die "run it as root on amd64"
    for pair in mmdebstrap buildah bats cpio xz:xz-utils ip:iproute2 mkfs.ext4:e2fsprogs \
        rpm etcdctl:etcd-client fusermount3:fuse3 qemu-system-aarch64:qemu-system-arm; do
        command -v "${pair%:*}" >/dev/null || die "there is no ${pair%:*}: apt-get install ${pair#*:}"
    done
    git -C "$source_tree" diff --quiet HEAD || die "a release is made of a commit: commit the changes"
}

# A step begins in an empty directory. It is no condition of `if` or `||`, where bash ignores `set -e`.
run_step() {
    local begun=$SECONDS log=$work/$1.log status
    echo "== $1"
    rm -rf "$scratch" "${passed:?}/$1" "$dist/SHA256SUMS"
    mkdir "$scratch"
    set +e
    (set -e; cd "$scratch"; "step_${1//-/_}") </dev/null >"$log" 2>&1
    status=$?
    set -e
    if [ $status != 0 ]; then
        grep -a '^not ok ' "$log" || tail -n 30 "$log"
        die "the step $1 has failed; its output is in $log"
    fi
    [ "$(git -C "$source_tree" rev-parse HEAD)" = "$commit" ] || die "HEAD has changed meanwhile"
    touch "$passed/$1"
    rm -rf "$scratch"
    echo "== $1: passed in $((SECONDS - begun)) s"
}

steps_left() { for step in "${steps[@]}"; do [ -e "$passed/$step" ] || echo "$step"; done; }

for step; do
    [[ " ${steps[*]} " == *" $step "* ]] || { sed -n '2,/^set /s/^# \?//p' "$0" >&2; exit 2; }
done
check_machine
export QFS_GUEST_CACHE=$cache # the steps change the directory
mkdir -p "$work"
exec {lock}>"$work/lock"
flock -n "$lock" || die "another run uses $work"
[[ -d $passed && -d $dist ]] || rm -rf "$work/passed" "$dist" # they are of another commit
mkdir -p "$passed" "$dist"
chosen=("$@")
[ $# -gt 0 ] || mapfile -t chosen < <(steps_left)
for step in "${chosen[@]}"; do run_step "$step"; done
if [ -n "$(steps_left)" ]; then
    echo "== left to do: $(steps_left | xargs)"
else
    (cd "$dist" && sha256sum quorumfs* | tee SHA256SUMS)
    echo "== quorumfs $version, commit $commit, is in $dist"
fi
