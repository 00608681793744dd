# shellcheck shell=bash
# What the root disks of all guests share. Their packages are only unpacked, never configured.

make_folders() { # make_folders ROOT
    local name
    umask 022
    mkdir -p "$1"/{usr/{bin,sbin,lib,lib64},etc,dev,proc,sys,run,root,job,mnt,var/{lib,log,backups}}
    mkdir -m 1777 "$1/tmp" "$1/var/tmp"
    for name in bin sbin lib lib64; do ln -s "usr/$name" "$1/$name"; done
}

write_settings() { # write_settings ROOT
    cp /usr/share/base-passwd/passwd.master "$1/etc/passwd"
    cp /usr/share/base-passwd/group.master "$1/etc/group"
    echo 'user:x:1000:1000::/tmp:/bin/bash' >>"$1/etc/passwd"
    echo 'user:x:1000:' >>"$1/etc/group"
    printf '127.0.0.1 localhost guest\n::1 localhost\n' >"$1/etc/hosts"
    echo 'hosts: files' >"$1/etc/nsswitch.conf"
    ln -sf ../usr/lib/os-release "$1/etc/"
    touch "$1/etc/fstab"
    # The settings of this machine may include files that no package has.
    mkdir -p "$1"/{etc,usr/lib}/ssl
    ln -sf /etc/ssl/openssl.cnf "$1/usr/lib/ssl/openssl.cnf"
    printf '%s\n' '[req]' 'distinguished_name = name' 'x509_extensions = authority' '[name]' \
        '[authority]' 'basicConstraints = critical,CA:true' >"$1/etc/ssl/openssl.cnf"
    ln -s /proc/mounts "$1/etc/mtab"
    ln -s mawk "$1/usr/bin/awk"
    ln -s vim.basic "$1/usr/bin/vim"
    ln -s gcc "$1/usr/bin/cc"
    ln -sf which.debianutils "$1/usr/bin/which"
}
