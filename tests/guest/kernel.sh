#!/bin/bash
# kernel.sh VERSION: fetches one of Debian's kernels, unless the cache has it, and prints the folder
# with its vmlinuz and initrd. The package is only unpacked. Nothing is installed on this machine.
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
modules=(nfit nd_pmem crc32c_generic ext4 fuse tcp_diag unix_diag overlay loop veth bridge)

unpack_kernel() { # unpack_kernel SUITE
    local parts
    if [ "$1" = sid ]; then # Debian 13 knows newer keys than this machine may
        open_suite trixie
        unpack debian-archive-keyring
        apt_keyring=$PWD/files$apt_keyring
    fi
    open_suite "$1"
    mapfile -t parts < <(apt_here install -s --no-install-recommends linux-image-cloud-amd64 |
        awk '/^Inst linux-(image|binary|modules)-[0-9]/ { print $2 }')
    [ ${#parts[@]} -gt 0 ] || die "the release $1 has no package linux-image-cloud-amd64"
    unpack "${parts[@]}"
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
    for module in "${modules[@]}"; do add_module "$module"; done
    cp "$(command -v busybox)" initrd/
    { ldd initrd/busybox || true; } | awk '{ for (i = 1; i <= NF; i++) if ($i ~ /^\//) print $i }' |
        xargs -r cp --parents -L -t initrd
    cat >initrd/init <<'END'
#!/busybox sh
set -e
/busybox mount -t devtmpfs none /dev
/busybox mount -t proc none /proc
while read -r module; do /busybox insmod "$module"; done </modules/order
until [ -e /dev/pmem0 ] && [ -e /dev/pmem1 ]; do /busybox sleep 0.1; done
/busybox mount -t ext4 -o noatime LABEL=root /guest
/busybox mount -t ext4 -o noatime LABEL=job /guest/job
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

version=${1:-}
[[ $version && ${suite_of[$version]:-} ]] ||
    die "there is no kernel \"$version\": name 5.10, 6.1, 6.12 or sid"
cached "linux-$version" "$(<"$0")" make_kernel
