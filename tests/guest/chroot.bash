# shellcheck shell=bash
# Bare Debian systems in directories. They need root and mmdebstrap.
# shellcheck source=tests/guest/cache.bash
. "$(dirname "${BASH_SOURCE[0]}")/cache.bash"
# shellcheck source=fs/package/fetch.bash
. "$source_tree/fs/package/fetch.bash"

# The documents are left out, as in Debian's slim images.
make_bare() { # make_bare FOLDER
    local sources
    command -v mmdebstrap >/dev/null || die "there is no mmdebstrap: apt-get install mmdebstrap"
    sources=("deb $(main_mirror) $suite main")
    [ "$suite" = sid ] || sources+=("deb $(security_mirror) $suite-security main")
    TMPDIR=$PWD mmdebstrap --variant=minbase --dpkgopt=force-unsafe-io \
        --dpkgopt=path-exclude=/usr/share/{doc,man,info,locale}'/*' \
        --dpkgopt='path-include=/usr/share/doc/*/copyright' --aptopt='Acquire::Languages "none"' \
        "$suite" "$1/root.tar" "${sources[@]}"
}

bare_archive() { # bare_archive SUITE: prints the path of a tar file of that release
    local suite=$1 folder
    folder=$(cached "bare-$suite" "$(declare -f make_bare)" make_bare)
    echo "$folder/root.tar"
}

chroot_make() { # chroot_make ROOT SUITE: unless it is there
    local archive
    [ ! -d "$1" ] || return 0
    archive=$(bare_archive "$2")
    rm -rf "$1.new"
    mkdir -p "$1.new/source"
    tar -C "$1.new" --numeric-owner -xf "$archive"
    printf '127.0.0.1 localhost %s\n' "$HOSTNAME" >"$1.new/etc/hosts"
    # It uses this machine's mirror, so it treats the age of that mirror as this machine does.
    apt-config dump Acquire::Check-Valid-Until >"$1.new/etc/apt/apt.conf.d/mirror"
    install /dev/stdin "$1.new/usr/sbin/policy-rc.d" <<<$'#!/bin/sh\nexit 101' # starts no service
    mv "$1.new" "$1"
}

# chroot_check_out ROOT: puts the commit HEAD into /source. Files that are the same keep their times,
# so the next build compiles only what has changed.
chroot_check_out() {
    git -C "$source_tree" diff --quiet HEAD ||
        echo "$0: changes that are not committed are left out" >&2
    [ -d "$1/source/.git" ] || git init -q -b main "$1/source"
    git -C "$1/source" fetch -q --update-shallow "$source_tree" HEAD
    git -C "$1/source" checkout -q --force --detach FETCH_HEAD
}

# chroot_run ROOT COMMAND...: runs it in /source. Its mounts and processes end with it.
# After chroot(2) the kernel would refuse user namespaces, so this uses pivot_root.
chroot_run() {
    local name ccache=''
    local settings=(PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root LC_ALL=C.UTF-8
        DEBIAN_FRONTEND=noninteractive)
    for name in http_proxy QFS_MIRROR QFS_SECURITY_MIRROR; do
        [ -z "${!name:-}" ] || settings+=("$name=${!name}")
    done
    if [[ ${CMAKE_C_COMPILER_LAUNCHER:-} == ccache && -x $1/usr/bin/ccache ]]; then
        ccache=$(ccache --get-config cache_dir)
        mkdir -p "$ccache" "$1/ccache"
        ccache --show-config | sed -n 's,^(/[^)]*) ,,p' >"$1/etc/ccache.conf"
        settings+=(CMAKE_C_COMPILER_LAUNCHER=ccache CCACHE_DIR=/ccache CCACHE_BASEDIR=/source)
    fi
    # shellcheck disable=SC2016 # the inner shell expands these
    env -i "${settings[@]}" unshare --mount --pid --fork --kill-child bash -euc '
        mount --bind "$1" "$1"
        cd "$1"
        [ -z "$2" ] || mount --bind "$2" ccache
        mount -t proc proc proc
        mount --rbind /sys sys
        mount --rbind /dev dev
        for folder in dev/shm tmp; do mount -t tmpfs tmpfs "$folder"; done
        mount -t tmpfs -o mode=755 tmpfs run
        pivot_root . mnt
        umount -l /mnt
        cd /source
        "${@:3}" || exit # this shell stays, and reaps orphans' bash "$1" "$ccache" "${@:2}"
}

chroot_install() { # chroot_install ROOT PACKAGE...
    chroot_run "$1" apt-get -qq update
    chroot_run "$1" apt-get -qq install --no-install-recommends "${@:2}"
}

# chroot_share_ccache ROOT: if the caller compiles with ccache, so does that system.
chroot_share_ccache() {
    [[ ${CMAKE_C_COMPILER_LAUNCHER:-} != ccache || -x $1/usr/bin/ccache ]] ||
        chroot_install "$1" ccache
}
