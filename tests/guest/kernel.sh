#!/bin/bash
# kernel.sh VERSION: fetches one of Debian's kernels, unless the cache has it, and prints the folder
# with its vmlinuz and initrd. The package is only unpacked. Nothing is installed on this machine.
#
# It comes from the mirror that apt uses here. When Debian has moved a release to its archive,
# QFS_GUEST_MIRROR must name a mirror of that archive.
set -euo pipefail
# shellcheck source=tests/guest/cache.bash
. "$(dirname "$0")/cache.bash"

declare -A suite_of=([5.10]=bullseye [6.1]=bookworm [6.12]=trixie [sid]=sid)
# A module that a kernel's package lacks is built into that kernel.
modules=(nfit nd_pmem crc32c_generic ext4 fuse tcp_diag unix_diag overlay loop veth bridge)

mirror_of_machine() {
    local codename
    codename=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    # shellcheck disable=SC2016 # apt expands these
    apt-get indextargets --no-release-info --format '$(RELEASE) $(COMPONENT) $(REPO_URI)' |
        awk -v ours="^($codename|(old)*stable)\$" '$1 ~ ours && $2 == "main" && !n++ { print $3 }'
}

# apt_here ARGUMENT...: an apt-get that keeps all its state below the working directory.
apt_here() {
    apt-get -qq -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts="$PWD/empty" \
        -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts="$PWD/empty" \
        -o Dir::State="$PWD" -o Dir::State::Lists="$PWD/lists" -o Dir::State::Status=/dev/null \
        -o Dir::Cache="$PWD" -o Dir::Cache::pkgcache=packages.bin -o APT::Default-Release= \
        -o APT::Architecture=amd64 -o APT::Architectures=amd64 -o APT::Sandbox::User="$(id -un)" \
        -o Acquire::Languages=none -o Acquire::Retries=3 "$@"
}

open_suite() { # open_suite SUITE KEYRING
    local mirror=${QFS_GUEST_MIRROR:-$(mirror_of_machine)}
    [ -n "$mirror" ] || die "apt's sources name no mirror of Debian: set QFS_GUEST_MIRROR"
    mkdir -p empty lists/partial archives/partial
    echo "deb [signed-by=$2] $mirror $1 main" >sources.list
    apt_here update --error-on=any ||
        die "$mirror does not give the release $1: set QFS_GUEST_MIRROR to a mirror that has it"
}

unpack() { # unpack PACKAGE...: into files/
    local package
    apt_here download "$@"
    for package in ./*.deb; do
        dpkg-deb -x "$package" files
        rm "$package"
    done
}

unpack_kernel() { # unpack_kernel SUITE
    local keyring=/usr/share/keyrings/debian-archive-keyring.gpg parts
    if [ "$1" = sid ]; then # Debian 13 knows newer keys than this machine may
        open_suite trixie "$keyring"
        unpack debian-archive-keyring
        keyring=$PWD/files$keyring
    fi
    open_suite "$1" "$keyring"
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
