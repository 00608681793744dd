#!/bin/bash
# Makes a root disk for `run.sh --arm64`, unless the cache has it, and prints its folder.
#
#   arm64_root.sh tests          Debian 13, with the programs that the tests of the mount use
#   arm64_root.sh bare DEPENDS   Debian 12, with its essential packages. /packages has the files that
#                                apt would install for a package with this field "Depends".
set -euo pipefail
# shellcheck source=tests/guest/cache.bash
. "$(dirname "$0")/cache.bash"
# shellcheck source=tests/guest/root.bash
. "$(dirname "$0")/root.bash"
# shellcheck source=fs/package/fetch.bash
. "$source_tree/fs/package/fetch.bash"

apt_architecture=arm64
wanted=('?essential' mawk mount busybox-static)
for_tests=(netbase procps iproute2 e2fsprogs attr fuse3 bats inotify-tools git make patch rsync vim
    strace perl openssl curl sqlite3 cpio libarchive-tools python3 python3-yaml python3-lmdb gcc
    libc6-dev)

download() { apt_here --download-only --no-install-recommends "$@"; }

# The scripts of these packages cannot run on this machine, so dpkg is only told that they are there.
unpack_downloads() {
    local package name
    mkdir -p root/var/lib/dpkg/info
    echo 1 >root/var/lib/dpkg/info/format
    for package in archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" | tar x -C root --keep-directory-symlink \
            --exclude=./usr/share/{doc,man,locale,info}
        printf '%s\nStatus: install ok installed\n\n' "$(dpkg-deb -f "$package")"
        # shellcheck disable=SC2016 # dpkg expands these
        name=$(dpkg-deb -W --showformat '${Package}:${Multi-Arch}' "$package")
        [[ $name == *:same ]] && name=${name%:*}:arm64 || name=${name%:*}
        touch "root/var/lib/dpkg/info/$name.list"
        rm "$package"
    done >root/var/lib/dpkg/status
}

make_root() { # make_root FOLDER
    make_folders root
    open_suite "$suite"
    download install "${wanted[@]}"
    unpack_downloads
    if [ -n "$depends" ]; then
        download -o Dir::State::Status="$PWD/root/var/lib/dpkg/status" satisfy "$depends"
        install -D -m 644 -t root/packages archives/*.deb
        ln -s busybox root/usr/bin/ip
    fi
    write_settings root
    mkfs.ext4 -q -L root -b 4096 -O ^has_journal -E lazy_itable_init=0 -d root "$1/root.img" \
        "$(($(du -sm root | cut -f 1) + 160))M" >/dev/null
}

case ${1:-}/$# in
tests/1) suite=trixie depends='' wanted+=("${for_tests[@]}") ;;
bare/2) suite=bookworm depends=$2 wanted+=(usr-is-merged) ;;
*) die "usage: arm64_root.sh tests | bare DEPENDS" ;;
esac
cached "root-arm64-$1" "${wanted[*]} $depends $(declare -f make_root unpack_downloads write_settings)" \
    make_root
