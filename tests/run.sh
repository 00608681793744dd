#!/bin/bash
# Builds everything and runs all tests. As root on Debian 12; installs the packages that are missing.
#
#   tests/run.sh                 what CI does
#   QFS_LONG=1 tests/run.sh      more rounds of what is random, and the sanitizers leave nothing out: before a release
#   BUILD_DIR=/x tests/run.sh    build there (default: build/ in the source tree), a directory for each preset
#   JOBS=4 tests/run.sh          how many jobs at once (default: all processors; of tests three times as many with sanitizers, five times
#                                without: they wait a lot, and those that do not count twice)
#
# The preset that is tested first is built first; the others while tests wait, on what these leave of the processors. Builds stop at the
# first warning. The presets are tested in the order of `suites`; the first that fails ends the run. The last lines are ctest's summary, or what failed.
set -euo pipefail
export LC_ALL=C.UTF-8 TZ=UTC
umask 022
unset CDPATH
PATH=/usr/sbin:/usr/bin:$PATH # the programs that are installed below, not what a version manager puts before them

packages=(cmake ninja-build gcc clang clang-tidy libclang-rt-14-dev pkg-config libc6-dev libfuse3-dev fuse3 libraft-dev libuv1-dev libsqlite3-dev libssl-dev
    libprotobuf-c-dev protobuf-c-compiler libxxhash-dev uthash-dev libinih-dev libjson-c-dev libarchive-dev libcmocka-dev
    bats openssl inotify-tools attr git patch rsync vim strace python3 python3-yaml systemd sqlite3 e2fsprogs iproute2 util-linux mount procps
    busybox libarchive-tools cpio
    man-db groff-base etcd-server etcd-client bash-completion dpkg-dev file lintian)

builds=(asan tsan clang dev) # the last one is that of the whole suite, beside which nothing is built
# A preset, the ctest labels that it runs, and those that it leaves out; both are regular expressions. The last one has all tests but
# those of the first, so that each test runs at least once.
suites=("asan unit|mount bulk" "tsan mount bulk|serial" "dev .* none")
[ -z "${QFS_LONG:-}" ] || suites=("asan unit|mount none" "tsan mount none" "dev .* none")

root=$(cd "$(dirname "$0")/.." && pwd)
build=${BUILD_DIR:-$root/build}
case $build in /*) ;; *) build=$PWD/$build ;; esac
jobs=${JOBS:-$(nproc)}

die() {
    echo "tests/run.sh: $*" >&2
    exit 1
}

install_packages() {
    local missing=() p
    command -v dpkg-query >/dev/null || return 0 # not a Debian system: configuring will name what is missing
    for p in "${packages[@]}"; do
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$p" 2>/dev/null)" = installed ] || missing+=("$p")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    [ "$(id -u)" = 0 ] || die "packages are missing, run as root: apt-get install ${missing[*]}"
    export DEBIAN_FRONTEND=noninteractive
    apt-get -q update
    apt-get -q install -y --no-install-recommends "${missing[@]}"
    # Debian starts services that it installs. The test has an etcd of its own.
    [[ " ${missing[*]} " != *" etcd-server "* || ! -d /run/systemd/system ]] || systemctl -q disable --now etcd
}

need_fuse() {
    [ "$(id -u)" = 0 ] || die "the tests mount, change users and kill daemons: run as root"
    [ -e /dev/fuse ] ||
        die "there is no /dev/fuse: load the fuse module (modprobe fuse), or in a container add --device /dev/fuse --cap-add SYS_ADMIN --cap-add SYS_PTRACE"
    (((0x$(awk '/^CapEff:/ { print $2 }' /proc/self/status) >> 21) & 1)) ||
        die "no right to mount: the capability SYS_ADMIN is missing; in a container add --device /dev/fuse --cap-add SYS_ADMIN --cap-add SYS_PTRACE"
}

# Test members make and remove gigabytes of small data directories. On a disk that discards what is removed, that stalls every fsync
# of the machine for seconds, and commits time out. So they live in memory where there is room, unless the caller names a place.
choose_tmpdir() {
    local room
    [ -z "${TMPDIR:-}" ] || return 0
    room=$(df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 { print $4 }')
    [ "${room:-0}" -lt $((4 * 1024 * 1024)) ] || export TMPDIR=/dev/shm
}

build() {
    local preset targets
    for preset; do
        targets=(all)
        [ "$preset" != tsan ] || targets=(quorumfs test_programs) # all that the mount tests need
        echo "== build $preset"
        cmake --preset "$preset" -B "$build/$preset" >/dev/null
        cmake --build "$build/$preset" -j "$jobs" --target "${targets[@]}"
    done
}

# The names of a suite's tests, as a regular expression that matches them whole.
names_of() { # names_of "PRESET LABELS LEFT_OUT"
    local preset labels left_out names
    read -r preset labels left_out <<<"$1"
    names=$(ctest --test-dir "$build/$preset" -L "$labels" -LE "$left_out" -N | sed -n 's/^ *Test *#[0-9]*: //p' | sed 's/[.+]/[&]/g' | paste -sd'|')
    [ -n "$names" ] || die "no tests of $preset have the labels $labels"
    echo "^($names)\$"
}

# What failed, once more and in short: who gets only the end of a long output has it, too.
say_failures() { # say_failures PRESET
    echo "== failed in $1"
    grep -aE -A7 '^not ok |^\[  ERROR   \]' "$build/$1/Testing/Temporary/LastTest.log" | grep -av '^ok ' | cut -c 1-300 | head -60 || true
}

# run_tests PRESET LABELS [OPTION of ctest...]
run_tests() {
    local at_once=$((jobs * 5)) status=0
    case $1 in asan | tsan) at_once=$((jobs * 3)) ;; esac
    echo "== test $1 ($2)"
    ctest --test-dir "$build/$1" -L "$2" "${@:3}" --output-on-failure --no-tests=error -j "${JOBS:-$at_once}" || status=$?
    [ $status = 0 ] || say_failures "$1"
    return $status
}

# Builds what is tested later, and says what it did when something failed.
build_others() {
    local preset
    mkdir -p "$build"
    for preset in "${builds[@]}"; do rm -f "$build/$preset.built"; done
    set -m # a group of its own, to be ended as a whole
    (
        renice -n 19 "$BASHPID" >/dev/null
        for preset in "${builds[@]:1}"; do
            build "$preset"
            touch "$build/$preset.built"
        done
    ) >"$build/others.log" 2>&1 &
    others=$!
    set +m
    trap 'kill -- "-$others" 2>/dev/null || true' EXIT
}
renice_others() { # ninja gives each compiler a group of its own
    local group
    for group in "$others" $(pgrep -P "$(pgrep -d, -g "$others")" 2>/dev/null); do
        renice -n "$1" -g "$group" >/dev/null 2>&1 || true
    done
}
wait_built() { # wait_built PRESET: meanwhile the build goes first, as tests do
    renice_others "$(nice)"
    until [ -e "$build/$1.built" ]; do
        kill -0 "$others" 2>/dev/null || [ -e "$build/$1.built" ] || { cat "$build/others.log"; exit 1; }
        sleep 0.5
    done
    renice_others 19
}
all_built() {
    wait "$others" || { cat "$build/others.log"; exit 1; }
    trap - EXIT
}

# Some tests depend on real time: what else runs on this machine must not take the processors from them. (Not allowed: then it may.)
# The kernel shares the processors between sessions first, by what `autogroup` says, and then within each by the nice values.
go_first() {
    renice -n -15 "$$" >/dev/null 2>&1 || true
    echo -10 2>/dev/null >"/proc/$$/autogroup" || true
}

cd "$root"
need_fuse
install_packages
choose_tmpdir
go_first
build "${builds[0]}"
build_others
for suite in "${suites[@]}"; do
    read -r preset labels left_out <<<"$suite"
    [ "$preset" = "${builds[0]}" ] || wait_built "$preset"
    without=()
    if [ "$suite" = "${suites[-1]}" ]; then
        names=$(names_of "${suites[0]}")
        without=(-E "$names")
    fi
    run_tests "$preset" "$labels" -LE "$left_out" "${without[@]}"
done
all_built
