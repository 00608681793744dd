#!/bin/bash
# kernel.sh VERSION [arm64]: fetches one of Debian's kernels, unless the cache has it, and prints the
# folder with its vmlinuz and initrd. The package is only unpacked. Nothing is installed here.
#
# It comes from the mirror that apt uses here. When Debian has moved a release to its archive,
# QFS_MIRROR must name a mirror of that archive.
set -euo pipefail
# shellcheck source=tests/guest/cache.bash
. "$(dirname "$0")/cache.bash"
# shellcheck source=fs/package/fetch.bash
. "$source_tree/fs/package/fetch.bash"

declare -A suite_of=([5.10]=bullseye [6.1]=bookworm [6.12]=trixie [sid]=sid)
# A module that a kernel's package lacks is built into that kernel.
declare -A drivers_of=([amd64]="nfit nd_pmem" [arm64]="virtio_pci virtio_blk")
modules=(crc32c_generic ext4 fuse tcp_diag unix_diag overlay loop veth bridge)

unpack_kernel() { # unpack_kernel SUITE
    local parts package=linux-image-cloud-$apt_architecture
    if [ "$1" = sid ]; then # Debian 13 knows newer keys than this machine may
        open_suite trixie
        unpack debian-archive-keyring
        apt_keyring=$PWD/files$apt_keyring
    fi
    open_suite "$1"
    mapfile -t parts < <(apt_here install -s --no-install-recommends "$package" |
        awk '/^Inst linux-(image|binary|modules)-[0-9]/ { print $2 }')
    [ ${#parts[@]} -gt 0 ] || die "the release $1 has no package $package"
    unpack "${parts[@]}" busybox-static
}

# add_module NAME: puts it into initrd/, and lists it behind the modules that it needs.
add_module() {
    local module=initrd/modules/${1//-/_}.ko packed needed
    packed=$(find files -name "${1//[-_]/[-_]}.ko*" -print -quit)
    [ -n "$packed" ] && [ ! -e "$module" ] || return 0
    xz -dcf "$packed" >"$module"
    for needed in $(tr '\0' '\n' <"$module" | sed -n 's/^depends=//p' | tr , ' '); do
        add_module "$needed"
    done
    echo "${module#initrd}" >>initrd/modules/order
}

make_initrd() { # make_initrd FILE
    local module
    mkdir -p initrd/{modules,dev,proc,guest}
    for module in ${drivers_of[$apt_architecture]} "${modules[@]}"; do add_module "$module"; done
    cp "$(find files -type f -path '*/bin/busybox')" initrd/
    cat >initrd/init <<'END'
#!/busybox sh
set -e
/busybox mount -t devtmpfs none /dev
/busybox mount -t proc none /proc
while read -r module; do /busybox insmod "$module"; done </modules/order
if [ -e /dev/vda ]; then # run.sh says why the disks must be memory
    for disk in vda vdb; do
        /busybox dd if=/dev/$disk of=/$disk bs=4M iflag=direct
        /busybox losetup -f /$disk
    done
    root=/dev/loop0 job=/dev/loop1
else
    until [ -e /dev/pmem0 ] && [ -e /dev/pmem1 ]; do /busybox sleep 0.1; done
    root=LABEL=root job=LABEL=job
fi
/busybox mount -t ext4 -o noatime $root /guest
/busybox mount -t ext4 -o noatime $job /guest/job
[ ! -e /dev/vda ] || /busybox mount -t tmpfs none /guest/tmp # that root disk has little room
/busybox umount /proc
/busybox mount --move /dev /guest/dev
exec /busybox switch_root /guest /job/init
END
    chmod +x initrd/init
    (cd initrd && find . | cpio -o -H newc --quiet) >"$1"
}

make_kernel() { # make_kernel FOLDER
    unpack_kernel "${suite_of[$version]}"
    cp "$(find files -type f -name 'vmlinuz*' -print -quit)" "$1/vmlinuz"
    make_initrd "$1/initrd"
}

version=${1:-} apt_architecture=${2:-amd64}
[[ $version && ${suite_of[$version]:-} ]] ||
    die "there is no kernel \"$version\": name 5.10, 6.1, 6.12 or sid"
cached "linux-$version-$apt_architecture" "$(<"$0")" make_kernel
