#!/bin/bash
# Runs tests on one of Debian's kernels, in a machine that qemu emulates. It needs no KVM.
#
#   tests/guest/run.sh [OPTION...] TEST...
#
# A TEST is a bats file, a shell script, or the name of a test of ctest. All run in one boot.
#
#   -k, --kernel VERSION   5.10, 6.1 (default), 6.12 or sid
#   -b, --build FOLDER     the build to test (default: build/dev)
#   -f, --filter REGEX     of bats files, run only the tests with such a name, whatever their tag
#   -c, --cpus N           the number of processors (default: 1)
#   -p, --preempt MODE     none, voluntary or full (default: the kernel's own; 5.10 has no choice)
#   -y, --yama SCOPE       kernel.yama.ptrace_scope (default: 0; Ubuntu has 1)
#   -u, --user             run the tests, and so the members, as an ordinary user
#   -t, --timeout SECONDS  for each TEST, by the guest's clock (default: 1200)
#       --arm64 FOLDER     emulate arm64, with the root disk that arm64_root.sh has made there
#       --boot OPTIONS     add these to the kernel's command line
#       --copy FILE        give the guest this file, in /job/files; may be repeated
#
#   tests/guest/run.sh -k 5.10 -f append tests/mount/commit.bats
#   tests/guest/run.sh --user --yama 1 my-script.sh
#   tests/guest/run.sh mount/version cluster/open
#
# The guest has copies of the source tree and of the build's programs, and no network. A script
# starts in /tmp, with quorumfs in its PATH. Variables named QFS_* and QUORUMFS_* are passed on.
# With one processor the guest's clock counts instructions and skips idle time. Then a busy host
# causes no timeout, and waiting costs nothing. With more processors the clock is the real one.
#
# Kernels and the root disk are kept in the folder QFS_GUEST_CACHE (default: build/guest).
# The status is 0 if all tests passed, 1 if one failed, and 2 if the guest could not run them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/guest/cache.bash
. "$here/cache.bash"

kernel=6.1 build=$source_tree/build/dev filter='' cpus=1 preempt='' yama=0 user=0 limit=1200
architecture=amd64 root_folder='' copies=() boot_options=''
declare -A qemu_of=([amd64]=qemu-system-x86_64 [arm64]=qemu-system-aarch64)
declare -A package_of=([amd64]=qemu-system-x86 [arm64]=qemu-system-arm)

usage() { sed -n '2,/^set /s/^# \?//p' "$0"; }

expect() { # expect OPTION VALUE PATTERN WORDS
    [[ $2 =~ ^($3)$ ]] || die "$1 takes $4, not \"$2\""
}

read_options() {
    local words long=kernel:,build:,filter:,cpus:,preempt:,yama:,user,timeout:,arm64:,boot:,copy:,help
    words=$(getopt -n "$0" -o k:b:f:c:p:y:ut:h -l "$long" -- "$@") || exit 2
    eval "set -- $words"
    while [ "$1" != -- ]; do
        case $1 in
        -k | --kernel) kernel=$2 ;;
        -b | --build) build=$(realpath -ms "$2") ;;
        -f | --filter) filter=$2 ;;
        -c | --cpus) expect "$1" "$2" '[1-8]' '1 to 8' && cpus=$2 ;;
        -p | --preempt) expect "$1" "$2" 'none|voluntary|full' 'none, voluntary or full' &&
            preempt=$2 ;;
        -y | --yama) expect "$1" "$2" '[0-3]' '0 to 3' && yama=$2 ;;
        -t | --timeout) expect "$1" "$2" '[1-9][0-9]{0,5}' 'a number of seconds' && limit=$2 ;;
        --arm64) architecture=arm64 root_folder=$2 ;;
        --boot) boot_options=$2 ;;
        --copy) copies+=("$2") ;;
        -u | --user) user=1000 && shift && continue ;;
        -h | --help) usage && exit ;;
        esac
        shift 2
    done
    tests=("${@:2}")
    [ ${#tests[@]} -gt 0 ] || die "name a test; --help says how"
    [ -x "$build/fs/quorumfs" ] || die "$build has no program fs/quorumfs: build it, or use --build"
    [[ $kernel != 5.10 || ! $preempt ]] || die "Linux 5.10 cannot choose its preemption at boot"
    command -v "${qemu_of[$architecture]}" >/dev/null ||
        die "there is no qemu: install ${package_of[$architecture]}"
}

# ---- The job: a disk with all that differs from run to run ----

build_setting() { sed -n "s/^$1:[A-Z]*=//p" "$build/CMakeCache.txt"; }

write_settings() {
    local name failpoints=0
    [ "$(build_setting QFS_FAILPOINTS)" != ON ] || failpoints=1
    declare -p source_tree build yama user limit
    printf 'export %q\n' "QUORUMFS=$build/fs/quorumfs" "QFS_TESTBIN=$build/testbin" \
        "QFS_EXAMPLES=$source_tree/examples" "QFS_SANITIZE=$(build_setting QFS_SANITIZE)" \
        "QFS_FAILPOINTS=$failpoints" QFS_TIME_SCALE=4 QFS_NAP=0.2 QFS_GUEST=1
    for name in $(compgen -e | grep -E '^(QFS|QUORUMFS)_'); do
        printf 'export %q\n' "$name=${!name}"
    done
}

# name_in_guest FILE: a file from outside the source tree is copied to the job for that.
name_in_guest() {
    local path
    path=$(realpath -s "$1")
    if [[ $path != "$source_tree"/* || ! -e $job/source/${path#"$source_tree"/} ]]; then
        cp --parents -L "$path" "$job/outside"
        path=/job/outside$path
    fi
    echo "$path"
}

script_for() { # script_for TEST
    local count choice=(--filter-tags '!slow,!long,!timed')
    [ -z "${QFS_LONG:-}" ] || choice=(--filter-tags '!timed')
    [ -z "${QFS_TIMED:-}" ] || choice=(--filter-tags timed)
    [ -z "$filter" ] || choice=(--filter "$filter")
    if [[ $1 == *.bats && -f $1 ]]; then
        # Newer versions of bats load the file to count its tests, so they need its environment.
        count=$(eval "$(write_settings)" && bats --count "${choice[@]}" "$1") ||
            die "bats cannot load $1"
        [ "$count" != 0 ] || die "no test of $1 is chosen"
        printf '%q ' exec bats --print-output-on-failure --timing "${choice[@]}" \
            "$(name_in_guest "$1")"
    elif [ -n "$filter" ]; then
        die "--filter is for bats files, and \"$1\" is none"
    elif [ -f "$1" ]; then
        printf 'exec bash %q' "$(name_in_guest "$1")"
    else
        "$here/ctest_job.py" "$build" "$1" || exit 2
    fi
}

# Prints the programs of the build that the guest needs: the common ones, and those that tests name.
programs() {
    local path
    printf '%s\n' fs/quorumfs testbin
    [ ! -d "$build/releases" ] || find "$build/releases" -maxdepth 3 \
        \( -name 'done' -o -path '*/fs/quorumfs' \) -printf 'releases/%P\n'
    cat "$job"/tests/*.sh | tr " ='" '\n' | sort -u | while read -r path; do
        [[ $path != "$build"/* || ! -f $path ]] || echo "${path#"$build"/}"
    done
}

make_job() {
    local i script megabytes
    mkdir -p "$job"/{source,build,outside,tests,files} "$build/testbin"
    [ ${#copies[@]} = 0 ] || cp -- "${copies[@]}" "$job/files"
    tar c -C "$source_tree" --exclude=./.git --exclude='./build*' . | tar x -C "$job/source"
    for i in "${!tests[@]}"; do
        script=$(printf '%s/tests/%04d.sh' "$job" "$i")
        script_for "${tests[i]}" >"$script"
        echo "${tests[i]}" >"$script.name"
    done
    programs | sort -u | tar c -C "$build" -T - | tar x -C "$job/build"
    write_settings >"$job/settings"
    cp "$here/init.sh" "$job/init"
    chmod -R a+rX "$job"
    megabytes=$((($(du -sm "$job" | cut -f 1) / 128 + 2) * 128))
    mkfs.ext4 -q -L job -b 4096 -O ^has_journal -E lazy_itable_init=0 -d "$job" "$job.img" \
        "${megabytes}M" >/dev/null
    rm -rf "$job"
}

# ---- The machine ----

# The disks are memory. A guest that waited for a real disk would be idle, and its clock would leap.
# What the guest writes does not reach the file.
add_disk() { # add_disk NAME FILE
    machine+=(-object "memory-backend-file,id=$1,mem-path=${2//,/,,},size=$(stat -c %s "$2"),share=off"
        -device "nvdimm,memdev=$1")
}

describe_amd64() {
    line+=' console=ttyS0 no_timer_check tsc=reliable random.trust_cpu=on'
    machine+=(-machine 'pc,nvdimm=on' -cpu 'Westmere,+rdrand' -m '2G,slots=2,maxmem=16G'
        -serial stdio)
    add_disk root "$root_folder/root.img"
    add_disk job "$job.img"
}

# Without firmware this board has no NVDIMM, so the initrd copies its disks into memory.
describe_arm64() {
    local disk
    line+=' console=ttyAMA0 random.trust_bootloader=on'
    machine+=(-machine virt -cpu cortex-a72 -m 4G -chardev 'null,id=unused' -chardev 'stdio,id=out'
        -device 'pci-serial-2x,chardev1=unused,chardev2=out')
    for disk in "$root_folder/root.img" "$job.img"; do
        machine+=(-drive "if=virtio,format=raw,readonly=on,file=${disk//,/,,}")
    done
}

# Emulation translates code again at each new address, so norandmaps makes programs start faster.
boot() {
    local line='quiet panic=-1 norandmaps nokaslr mitigations=off cryptomgr.notests'
    line+=" init_on_alloc=0 nowatchdog audit=0 $boot_options"
    machine=(-accel tcg -smp "$cpus" -nodefaults -display none -nic none -no-reboot
        -serial "file:$work/console")
    [ "$cpus" != 1 ] || machine+=(-icount 'shift=1,sleep=off')
    "describe_$architecture"
    mkfifo "$work/serial"
    tee "$work/output" <"$work/serial" &
    # This limit only ends a guest whose kernel hangs.
    timeout --foreground -s KILL $((600 + 20 * limit * ${#tests[@]})) "${qemu_of[$architecture]}" \
        "${machine[@]}" -kernel "$kernel_folder/vmlinuz" -initrd "$kernel_folder/initrd" \
        -append "$line${preempt:+ preempt=$preempt}" </dev/null >"$work/serial" &
    qemu=$!
    wait
    qemu=
}

clean_up() {
    [ -z "$qemu" ] || kill "$qemu"
    rm -rf "$work"
}

read_options "$@"
kernel_folder=$("$here/kernel.sh" "$kernel" "$architecture")
[ -n "$root_folder" ] || root_folder=$("$here/root.sh")
work=$(mktemp -d --tmpdir quorumfs-guest.XXXXXX)
job=$work/job qemu=
trap clean_up EXIT
make_job
boot
last_line=$(tail -1 "$work/output")
if [[ $last_line != 'guest: end, '* ]]; then
    tail -40 "$work/console" >&2
    die "the guest ended before its tests did"
fi
[ "$last_line" = 'guest: end, passed' ]
