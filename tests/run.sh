#!/bin/bash
# Runs the tests. As root on Debian 12 or 13, it installs the packages that are missing.
#
#   tests/run.sh                the quick tests, and real mounts for each feature if it may mount
#   tests/run.sh ci             all that needs neither chance nor real time; .ci/run calls both
#   tests/run.sh long [HOURS]   the hunt: all tests in all builds, with new seeds (default: 1 hour)
#   tests/run.sh long once      the hunt's tests of the highest risks, once for each commit
#   tests/run.sh coverage       reports which lines the tests without a tag reach
#
# All but the first need root, and the hunt needs Debian 12. Environment:
#
#   BUILD_DIR   the directory for the builds (default: build/ in the source tree)
#   JOBS        how many tests run at once (default: four for each processor, since tests often wait;
#               three in the hunt, whose tests are busier)
#   TESTS       a regular expression that chooses among the tests, by their names in ctest
#   PRESETS     chooses among the builds of `long HOURS`, like "dev fuzz" (default: all)
set -euo pipefail
unset LANG LANGUAGE "${!LC_@}"
export LC_CTYPE=C.UTF-8 TZ=UTC # with LC_ALL, each of the many short processes would load twelve files
umask 022
unset CDPATH
# What is left in the shell from running one test must not weaken all of them.
for variable in "${!QFS_@}" "${!QUORUMFS@}"; do
    [[ $variable == QFS_*CACHE || $variable == QFS_*MIRROR ]] || unset "$variable"
done

# examples/quickstart.sh installs what the program needs. Each list adds to those before it.
packages_of_quick=(libcmocka-dev)
packages_of_mounts=(bats attr inotify-tools iproute2 netbase util-linux mount procps e2fsprogs
    python3 python3-hpack curl jq etcd-client openssl strace git rsync vim nano sqlite3 busybox)
# Release 0.11.0 needs libgit2.
packages_of_ci=(libgit2-dev linux-libc-dev-arm64-cross linux-libc-dev-amd64-cross
    etcd-server python3-etcd3 python3-lmdb python3-yaml python3-fusepy
    clang-format shellcheck shfmt black mypy pyflakes3 lintian dpkg-dev file
    man-db groff-base bash-completion zsh fish make patch systemd libarchive-tools cpio xz-utils
    qemu-system-x86 xfsprogs btrfs-progs prometheus nginx faketime iptables psmisc mmdebstrap
    golang-go nodejs default-jre-headless ca-certificates-java gawk mawk patchelf nftables vsftpd
    ansible-core sudo haproxy tinyproxy-bin lld ripgrep tinycdb tdb-tools gdbmtool mmdb-bin
    patroni python3-etcd postgresql)
# For the table of real programs. Servers whose packages would start them are only unpacked.
packages_of_ci+=(uwsgi-core gunicorn clang libc++-dev libc++abi-dev pv mbuffer rclone unison zip unzip
    rdiff-backup ed emacs-nox joe mg moreutils liblockfile-bin lockfile-progs procmail daemontools
    python3-filelock ruby php-cli lua5.4 tcl entr logrotate openssh-client)
packages_of_releases=(libhttp-parser-dev liblz4-dev) # only the hunt builds those before 0.11.0
if grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
    packages_of_ci+=(libfuse2 libraft2 clang-tidy-22)
    packages_of_releases+=(libraft-dev)
else
    packages_of_ci+=(libfuse2t64 binutils-gold)
fi
packages_of_hunt=(clang-22 libclang-rt-22-dev gcc-aarch64-linux-gnu libc6-dev-arm64-cross
    apache2 bind9 bind9-utils dnsmasq-base buildah podman podman-compose
    netavark aardvark-dns containerd runc containernetworking-plugins openssh-client secilc)

root=$(cd "$(dirname "$0")/.." && pwd)
build=$(realpath -m -- "${BUILD_DIR:-$root/build}")
# Programs other than the toolchain are Debian's, not what a version manager puts before them.
PATH=$build/toolchain/bin:/usr/sbin:/usr/bin:$PATH
jobs=${JOBS:-$((4 * $(nproc)))}
[ "${1:-}" != long ] || jobs=${JOBS:-$((3 * $(nproc)))}
export QFS_GUEST_CACHE=${QFS_GUEST_CACHE:-$build/guest}
export QFS_RELEASE_CACHE=${QFS_RELEASE_CACHE:-$build/releases}
# shellcheck source=tests/lib/machine.bash
. "$root/tests/lib/machine.bash"

die() {
    echo "tests/run.sh: $*" >&2
    exit 1
}

install_packages() {
    local missing=() p
    command -v dpkg-query >/dev/null || return 0 # not Debian: configuring names what is missing
    for p; do
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$p" 2>/dev/null)" = installed ] ||
            missing+=("$p")
    done
    if [ ${#missing[@]} -gt 0 ] && [ "$EUID" != 0 ]; then
        BUILD_DIR=$build examples/quickstart.sh packages || true # it names those of the program
        die "packages are missing, run as root: apt-get install ${missing[*]}"
    fi
    BUILD_DIR=$build examples/quickstart.sh packages
    [ ${#missing[@]} -gt 0 ] || return 0
    export DEBIAN_FRONTEND=noninteractive
    apt-get -q update
    apt-get -q install -y --no-install-recommends "${missing[@]}"
    # Debian starts services that it installs. The tests need only their programs.
    [ -d /run/systemd/system ] || return 0
    for p in etcd-server:etcd bind9:named prometheus nginx apache2 haproxy containerd \
        logrotate:logrotate.timer php-cli:phpsessionclean.timer patroni postgresql; do
        [[ " ${missing[*]} " != *" ${p%:*} "* ]] || systemctl -q disable --now "${p#*:}"
    done
}

# Test members make and remove gigabytes of small data directories. On a disk that discards what is
# removed, that stalls every fsync of the machine for seconds. So they live in memory where there is
# room, unless the caller names a place.
choose_tmpdir() {
    local room probe
    [ -z "${TMPDIR:-}" ] || return 0
    room=$(df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 { print $4 }') || return 0
    [ "${room:-0}" -ge $((4 * 1024 * 1024)) ] || return 0
    probe=$(mktemp -p /dev/shm)
    ! setfattr -n user.probe "$probe" 2>/dev/null || export TMPDIR=/dev/shm # Linux 6.6 and later
    rm "$probe"
}

build() { # build PRESET: it stops at the first warning
    echo "== build $1"
    if ! mkdir -p "$build/$1" || [ ! -w "$build/$1" ]; then
        die "this user cannot write to $build/$1: set BUILD_DIR to another directory"
    fi
    BUILD_DIR=$build cmake --fresh --preset "$1" -B "$build/$1" >/dev/null
    cmake --build "$build/$1" -j "$(nproc)"
}

# Only Debian 12 can install libraft 0.15. Its loader has to read the logs that this program writes.
unpack_old_libraft() {
    LD_LIBRARY_PATH=$(echo "$(tests/lib/unpacked.sh old-libraft)"/usr/lib/*-linux-*)
    export LD_LIBRARY_PATH
}

# prepare [PACKAGE...]: what all but the README's command need. Tests have no network, so this also
# fills the cache of programs that are only unpacked.
prepare() {
    local reason
    reason=$(why_no_mounts)
    [ -z "$reason" ] || die "$reason"
    install_packages "${packages_of_quick[@]}" "${packages_of_mounts[@]}" "${packages_of_ci[@]}" "$@"
    choose_tmpdir
    tests/etcd/newer.sh >/dev/null
    tests/lib/userland.sh uutils >/dev/null
    ! command -v micromamba >/dev/null || tests/lib/userland.sh conda >/dev/null
    tests/lib/unpacked.sh fips myhostname recipes servers >/dev/null
    grep -qx VERSION_CODENAME=bookworm /etc/os-release || unpack_old_libraft
}

# build_release [COMMIT]: by default the release before. A compiler beside the tests would slow their
# daemons down.
build_release() {
    echo "== build the release ${1:-before}"
    tests/lib/release.sh "$@" >/dev/null ||
        die "the release ${1:-before} cannot be built. A shallow clone needs: git fetch --unshallow"
}

# The hunt lets each release write its data again. The oldest ones are built with libraft 0.15.
build_all_releases() {
    local commit commits
    if ! grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
        export QFS_OLD_LIBRAFT=$build/libraft-0.15
        fs/package/libraft.sh "$QFS_OLD_LIBRAFT" "$(dpkg --print-architecture)" bookworm
    fi
    commits=$(cut -d' ' -f2 tests/releases/stored/versions)
    for commit in $commits; do build_release "$commit"; done
}

logs=() summaries=() failed=
run_tests() { # run_tests PRESET OPTION of ctest...: `report` gives the verdict
    local log=$build/$1/tests.log summary=$build/$1/summary.log if_none=error
    [ -z "${TESTS:-}" ] || if_none=ignore # they may all be in another build
    echo "== test $1, after $SECONDS s"
    ctest --test-dir "$build/$1" "${@:2}" -R "${TESTS:-.}" -j "$jobs" --output-on-failure \
        --no-tests=$if_none --output-log "$summary" || failed=yes
    # Any other call of ctest in this build replaces that file, even one that only lists tests.
    cp "$build/$1/Testing/Temporary/LastTest.log" "$log"
    if grep -aq '% tests passed' "$summary" && [ "$(count_tests "$log")" = 0 ]; then
        die "another ctest in $build/$1 has replaced the log, so the skips are unknown"
    fi
    logs+=("$log") summaries+=("$summary")
}

count_tests() { cat "$@" | grep -ac '^[0-9/]* Test: ' || true; } # count_tests LOG...

# Prints the processor time of all tests, and the ten that took the most.
print_dearest() {
    awk '/^[0-9]+\/[0-9]+ Test: / { test = $3 }
        /# processor time: [0-9.]+ s$/ { print $(NF - 1), test }' "${logs[@]}" | sort -rn |
        awk '{ sum += $1 } NR <= 10 { lines = lines sprintf("%8.1f s  %s\n", $1, $2) }
            END { if (NR) printf "== the tests took %d processor seconds; the dearest:\n%s", sum, lines }'
}

# report [FILE of expected skips]: it is for a reader who gets only the end of a long output.
report() {
    local skipped
    [ "$(count_tests "${logs[@]}")" != 0 ] || die "no test of this tier matches \"${TESTS:-}\""
    print_dearest
    sed -sn '/^The following tests did not run/,$p' "${summaries[@]}" | cat "${logs[@]}" - |
        tests/lib/skips.sh "$@" || failed=yes
    if [ -n "$failed" ]; then
        echo "== failed"
        grep -ahE -A7 '^not ok |^\[  ERROR   \]' "${logs[@]}" |
            grep -av '^ok ' | cut -c 1-300 | head -60 || true
        sed -sn '/^No tests were found/p; /^The following tests FAILED/,$ { / - /p }' "${summaries[@]}"
        exit 1
    fi
    skipped=$(cat "${summaries[@]}" | grep -acF '***Skipped') || skipped=
    echo "== passed in $SECONDS s${TESTS:+, only those that match \"$TESTS\"}${skipped:+; tests skipped: $skipped}"
}

basic() {
    local packages=("${packages_of_quick[@]}")
    [ -n "$(why_no_mounts)" ] || packages+=("${packages_of_mounts[@]}")
    install_packages "${packages[@]}"
    choose_tmpdir
    build quick
    run_tests quick -L 'unit|model|golden|sim|fuzz|basic' -LE 'slow|long'
    report
}

ci() {
    trap wait EXIT
    # Compilers have the processors while downloads wait. The second build of asan gives the verdict.
    build asan >/dev/null 2>&1 &
    local early=$!
    prepare
    build_release &
    local release=$!
    wait "$early" || true
    build quick
    build asan
    # The guest's test reports a failure of these two.
    { tests/guest/kernel.sh 6.1 && tests/guest/root.sh; } >/dev/null 2>&1 || true
    tests/services/container.sh archive >/dev/null
    wait "$release"
    # By default, a process touches 256 MB of new pages before it reuses freed memory.
    export ASAN_OPTIONS=quarantine_size_mb=16:${ASAN_OPTIONS:-}
    run_tests asan -LE 'slow|long'
    run_tests quick -L slow -LE long
    report tests/expected-skips
}

fetch_for_hunt() {
    tests/lib/unpacked.sh fsnotify watchdog >/dev/null
    ! command -v micromamba >/dev/null || tests/lib/userland.sh clients >/dev/null
    tests/services/container.sh archive >/dev/null
}

hunt() {
    local preset presets
    [[ $1 =~ ^[0-9]*\.?[0-9]+$ ]] || die "\"$1\" is neither once nor a number of hours, like 1 or 0.5"
    prepare "${packages_of_releases[@]}" "${packages_of_hunt[@]}"
    presets=$(tests/hunt.py presets)
    for preset in $presets; do build "$preset"; done
    build_all_releases
    tests/kubernetes/image.sh prepare
    fetch_for_hunt
    exec tests/hunt.py run "$build" "$jobs" "$1"
}

hunt_once() {
    prepare "${packages_of_releases[@]}"
    build dev
    build_all_releases
    fetch_for_hunt
    exec tests/hunt.py once "$build" "$jobs"
}

# A process that is killed counts no lines.
coverage() {
    local notes pages=$build/coverage/report
    prepare gcovr
    build coverage
    # Tests also run programs as other users, which could not create these counters.
    while read -r notes; do
        install -m 666 /dev/null "${notes%.gcno}.gcda"
    done < <(find "$build/coverage" -name '*.gcno')
    run_tests coverage -LE 'slow|long|lint|guest'
    find "$build/coverage" -name '*.gcda' -empty -delete
    mkdir -p "$pages"
    gcovr --filter '(store|replica|fs)/' --gcov-ignore-parse-errors -j "$(nproc)" --print-summary \
        --html-details "$pages/index.html" "$build"/coverage/{store,replica,fs}
    echo "== each line is shown in $pages/index.html"
    report
}

[[ $jobs =~ ^[1-9][0-9]*$ ]] || die "JOBS is \"$jobs\", but has to be a number from 1"
[ -n "${TMPDIR:-}" ] || unset TMPDIR
[ -d "${TMPDIR:-/tmp}" ] || die "TMPDIR is \"${TMPDIR:-/tmp}\", which is no directory"
cd "$root"
case "$#:$*" in
0:) basic ;;
1:ci) ci ;;
1:coverage) coverage ;;
'2:long once') hunt_once ;;
1:long | '2:long '*) hunt "${2:-1}" ;;
*) die "usage: tests/run.sh [ci | long [HOURS] | long once | coverage]" ;;
esac
