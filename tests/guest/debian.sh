#!/bin/bash
# debian.sh: installs a Debian 12 with its own kernel, systemd and sshd, unless the cache has it, and
# prints the folder with its root.img, vmlinuz and initrd.img. The first call needs the network.
set -euo pipefail
# shellcheck source=tests/guest/chroot.bash
. "$(dirname "$0")/chroot.bash"

# The guests cannot fetch packages, so they have all that the package of quorumfs depends on.
make_system() { # make_system FOLDER
    chroot_make "$PWD/root" bookworm
    chroot_install "$PWD/root" linux-image-cloud-amd64 zstd systemd-sysv dbus iproute2 \
        openssh-server inotify-tools fuse3 libarchive13 libuv1 libsqlite3-0 libinih1 \
        libprotobuf-c1 libjson-c5 libhttp-parser2.9 libnghttp2-14
    cp -L root/{vmlinuz,initrd.img} "$1"
    rm -r root/var/{lib/apt/lists,cache/apt}/* root/usr/sbin/policy-rc.d root/var/lib/dbus/machine-id
    : >root/etc/machine-id # each guest makes its own
    mkfs.ext4 -q -E lazy_itable_init=0 -d root "$1/root.img" 8G
}

cached debian "$(declare -f make_system)" make_system
