#!/bin/bash
# Runs the tests, as root on Debian 12 or 13. It installs the packages that are missing.
#
#   tests/run.sh                the everyday run, as CI does it
#   tests/run.sh long [HOURS]   the hunt: all tests in all builds, with new seeds (default: 1 hour)
#
# BUILD_DIR names the directory for the builds (default: build/ in the source tree). JOBS says how
# many tests run at once (default: three for each processor, since most tests wait a lot; in the hunt
# two, since its tests compute more and have shorter timeouts).
# TESTS is a regular expression that chooses among the everyday tests (default: all). PRESETS chooses
# among the builds of the hunt, like "dev fuzz" (default: all). The hunt needs Debian 12.
set -euo pipefail
unset LANG LANGUAGE "${!LC_@}"
export LC_CTYPE=C.UTF-8 TZ=UTC # with LC_ALL, each of the many short processes would load twelve files
umask 022
unset CDPATH QFS_LONG QFS_SEED
PATH=/usr/sbin:/usr/bin:$PATH # Debian's programs, not what a version manager puts before them

# examples/quickstart.sh installs what the program needs. Earlier releases need http-parser.
packages=(libhttp-parser-dev linux-libc-dev-arm64-cross linux-libc-dev-amd64-cross
    libcmocka-dev etcd-client etcd-server python3-etcd3 python3-hpack curl jq
    clang-format clang-tidy shellcheck black mypy pyflakes3 man-db groff-base bash-completion
    bats openssl inotify-tools attr git make patch rsync vim strace python3 python3-lmdb python3-yaml systemd
    sqlite3 e2fsprogs iproute2 netbase util-linux mount procps busybox libarchive-tools cpio
    qemu-system-x86 xz-utils)
grep -qx VERSION_CODENAME=bookworm /etc/os-release || packages+=(binutils-gold)
packages_of_hunt=(clang libclang-rt-14-dev dpkg-dev file lintian
    gcc-aarch64-linux-gnu libc6-dev-arm64-cross python3-fusepy libfuse2 xfsprogs prometheus nginx
    apache2 bind9 bind9-utils dnsmasq-base haproxy mmdebstrap buildah podman podman-compose
    netavark aardvark-dns iptables containerd runc containernetworking-plugins faketime btrfs-progs
    psmisc)

root=$(cd "$(dirname "$0")/.." && pwd)
build=$(realpath -m "${BUILD_DIR:-$root/build}")
export QFS_GUEST_CACHE=${QFS_GUEST_CACHE:-$build/guest}
export PKG_CONFIG_PATH=$build/libraft${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH} # for earlier releases

die() {
    echo "tests/run.sh: $*" >&2
    exit 1
}

install_packages() {
    local missing=() p
    command -v dpkg-query >/dev/null || return 0 # not Debian: configuring names what is missing
    BUILD_DIR=$build examples/quickstart.sh packages
    for p; do
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$p" 2>/dev/null)" = installed ] ||
            missing+=("$p")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    export DEBIAN_FRONTEND=noninteractive
    apt-get -q update
    apt-get -q install -y --no-install-recommends "${missing[@]}"
    # Debian starts services that it installs. The tests need only their programs.
    [ -d /run/systemd/system ] || return 0
    for p in etcd-server:etcd bind9:named prometheus nginx apache2 haproxy containerd; do
        [[ " ${missing[*]} " != *" ${p%:*} "* ]] || systemctl -q disable --now "${p#*:}"
    done
}

has_capability() { (((0x$(awk '/^CapEff:/ { print $2 }' /proc/self/status) >> $1) & 1)); }

check_machine() {
    local advice="in a container add --device /dev/fuse"
    advice+=" --cap-add SYS_ADMIN --cap-add SYS_PTRACE --cap-add NET_ADMIN"
    advice+=" --cap-add LINUX_IMMUTABLE"
    [ "$(id -u)" = 0 ] || die "the tests mount, change users and kill daemons: run as root"
    [ -e /dev/fuse ] || die "there is no /dev/fuse: load the module (modprobe fuse), or $advice"
    has_capability 21 || die "no right to mount: the capability SYS_ADMIN is missing; $advice"
    has_capability 12 || die "no right to make networks: NET_ADMIN is missing; $advice"
    has_capability 9 || die "no right to protect mount points: LINUX_IMMUTABLE is missing; $advice"
}

# Test members make and remove gigabytes of small data directories. On a disk that discards what is
# removed, that stalls every fsync of the machine for seconds. So they live in memory where there is
# room, unless the caller names a place.
choose_tmpdir() {
    local room probe
    [ -z "${TMPDIR:-}" ] || return 0
    room=$(df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 { print $4 }')
    [ "${room:-0}" -ge $((4 * 1024 * 1024)) ] || return 0
    probe=$(mktemp -p /dev/shm)
    ! setfattr -n user.probe "$probe" 2>/dev/null || export TMPDIR=/dev/shm # Linux 6.6 and later
    rm "$probe"
}

build() { # build PRESET: it stops at the first warning
    echo "== build $1"
    BUILD_DIR=$build cmake --preset "$1" -B "$build/$1" >/dev/null
    cmake --build "$build/$1" -j "$(nproc)"
}

# Repeats in short what failed, for a reader who gets only the end of a long output.
say_failures() {
    echo "== failed"
    grep -aE -A7 '^not ok |^\[  ERROR   \]' "$build/asan/Testing/Temporary/LastTest.log" |
        grep -av '^ok ' | cut -c 1-300 | head -60 || true
}

everyday() {
    local jobs=${JOBS:-$((3 * $(nproc)))}
    install_packages "${packages[@]}"
    choose_tmpdir
    # The guest's kernel comes while the compiler works. The guest's test reports a failure of that.
    { tests/guest/kernel.sh 6.1 && tests/guest/root.sh; } >/dev/null 2>&1 &
    build asan
    echo "== test"
    # By default, a process touches 256 MB of new pages before it reuses freed memory.
    export ASAN_OPTIONS=quarantine_size_mb=16:${ASAN_OPTIONS:-}
    ctest --test-dir "$build/asan" -LE long -R "${TESTS:-.}" -j "$jobs" --output-on-failure \
        --no-tests=error || { say_failures; exit 1; }
    echo "== passed in $SECONDS s"
}

hunt() {
    local preset presets jobs=${JOBS:-$((2 * $(nproc)))}
    [[ $1 =~ ^[0-9]*\.?[0-9]+$ ]] || die "\"$1\" is not a number of hours, like 1 or 0.5"
    install_packages "${packages[@]}" "${packages_of_hunt[@]}"
    choose_tmpdir
    presets=$(tests/hunt.py presets)
    for preset in $presets; do build "$preset"; done
    tests/etcd/newer.sh # the tests have no network, so these fill the cache
    tests/kubernetes/image.sh prepare
    tests/services/container.sh archive >/dev/null
    tests/lib/unpacked.sh fips myhostname >/dev/null
    exec tests/hunt.py run "$build" "$1" "$jobs"
}

[[ $# = 0 || ($1 = long && $# -le 2) ]] || die "usage: tests/run.sh [long [HOURS]]"
cd "$root"
check_machine
if [ $# = 0 ]; then everyday; else hunt "${2:-1}"; fi
