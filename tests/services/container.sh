#!/bin/bash
# A Debian 12 with systemd, sshd, sudo, cron, CA certificates, Postfix, nginx and needrestart.
#
#   container.sh archive      prints the path of its tar file. The first call needs the network.
#   container.sh init ROOT    process 1 in new namespaces: boots the system that is unpacked in ROOT
set -euo pipefail
# shellcheck source=tests/guest/chroot.bash
. "$(dirname "$0")/../guest/chroot.bash"

make_system() { # make_system FOLDER
    chroot_make "$PWD/root" bookworm
    chroot_install "$PWD/root" systemd openssh-server sudo cron ca-certificates postfix procps \
        netbase nginx inotify-tools fuse3 libarchive13 needrestart
    tar -C root --numeric-owner --exclude './var/lib/apt/lists/*' --exclude './var/cache/apt/*' \
        -cf "$1/root.tar" .
}

# The system gets no disks, and cannot change the settings of this machine's kernel.
init() { # init ROOT
    cd "$1"
    mount -t proc proc proc
    mount --bind -o ro proc/sys proc/sys
    mount -t sysfs -o ro sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    mount -t tmpfs -o mode=755 tmpfs run
    mount -t tmpfs -o mode=755 tmpfs dev
    cp -a /dev/{null,zero,full,random,urandom,tty,fuse} dev
    mkdir dev/{pts,shm}
    mount -t devpts -o newinstance,ptmxmode=666,gid=5 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    pivot_root . mnt
    exec env -i container=test /bin/sh -c 'umount -l /mnt && exec setpriv --bounding-set \
        -sys_module,-sys_time,-sys_rawio,-mknod,-syslog,-net_admin,-audit_read /lib/systemd/systemd'
}

case ${1:-} in
archive) echo "$(cached services "$(declare -f make_system)" make_system)/root.tar" ;;
init) init "$2" ;;
*) die "usage: container.sh archive | init ROOT" ;;
esac
