#!/bin/bash
# toolchain.sh FOLDER [ARCHITECTURE]: fills FOLDER/bin, for the front of PATH, with GCC 16 and CMake 4.4.
#
# It takes those in the PATH if they are new enough. Otherwise it unpacks Debian's from a later
# release, which needs patchelf and Debian's own gcc, and installs nothing. Programs are still built
# with this machine's C library. For arm64, it adds a cross compiler, aarch64-linux-gnu-gcc.
set -euo pipefail
# shellcheck source=fs/package/fetch.bash
. "$(dirname "$0")/fetch.bash"
gcc_version=16 gcc_suite=forky
cmake_version=4.4 cmake_suite=trixie

die() {
    echo "toolchain.sh: the build needs GCC $gcc_version and CMake $cmake_version." \
        "The PATH lacks one of them, and $*." >&2
    exit 1
}

# new_enough PROGRAM VERSION OPTION: prints the first in the PATH whose OPTION shows no older version.
new_enough() {
    local path
    while read -r path; do
        [ ! "${path%/*}" -ef "$folder/bin" ] || continue # an earlier call has written it
        [[ $("$path" "$3" </dev/null) =~ [0-9][0-9.]* ]] || continue
        printf '%s\n' "$2" "${BASH_REMATCH[0]}" | sort -CV && echo "$path" && return
    done < <(type -aP "$1")
    return 1
}

# with_libraries PACKAGE...: unpacks them and the shared libraries that they depend on.
with_libraries() {
    local libraries
    mapfile -t libraries < <(apt_here install -s --no-install-recommends "$@" |
        awk '$1 == "Inst" && $2 ~ /^(lib|zlib)/ && $2 !~ /-(dev|cross)$/ { print $2 }')
    unpack "$@" "${libraries[@]}"
}

# keep NAME: moves what was unpacked to FOLDER/NAME. Its programs need a newer glibc, so they get a
# loader of their own. Their libraries go where the linker does not look.
keep() {
    local home=$folder/$1 loader program
    mv "files/usr/lib/$native" files/usr/runtime
    loader=$(basename files/usr/runtime/ld-linux*)
    while read -r program; do
        patchelf --print-interpreter "$program" &>/dev/null || continue
        patchelf --set-interpreter "$home/runtime/$loader" "$program"
        patchelf --force-rpath --set-rpath "$home/runtime" "$program"
    done < <(find files/usr -type f -executable ! -path '*/runtime/*')
    rm -rf "$home.new"
    mv files/usr "$home.new"
    mv "$home.new" "$home" # it gets its name last, which tells that it is complete
}

fetch_cmake() {
    open_suite $cmake_suite
    add_backports $cmake_suite
    with_libraries {cmake,cmake-data}/$cmake_suite-backports
    keep cmake
}

fetch_gcc() { # fetch_gcc TRIPLET PACKAGE with its libgcc
    local suffix=${1//_/-} own helpers theirs
    open_suite $gcc_suite
    with_libraries {gcc,cpp}-$gcc_version-"$suffix" "binutils-$suffix" "$2"
    own=$(echo files/usr/lib/gcc*/"$1"/$gcc_version)
    helpers=${own/lib/libexec}
    ln -s "../../../../bin/$1-as" "$helpers/as" # an older assembler lacks directives
    # Its runtime libraries and its plugin for the linker need the newer glibc, too. Those of this
    # machine's gcc have the same interface.
    theirs=$(dirname "$("/usr/bin/$1-gcc" -print-libgcc-file-name)")
    ln -sft "$own" "$theirs"/lib{*san*,atomic.so}
    ln -sft "$helpers" "$("/usr/bin/$1-gcc" -print-file-name=liblto_plugin.so)"
    keep "gcc-$1"
}

fetch() { # fetch NAME COMMAND...: unless FOLDER/NAME is there
    [ ! -d "$folder/$1" ] || return 0
    command -v patchelf >/dev/null || die "to unpack it needs patchelf: apt-get install patchelf"
    cd "$(mktemp -dp "$stage")"
    "${@:2}"
    echo "Debian's $1 is unpacked in $folder" >&2
}

# offer PROGRAM NAME...: puts it into FOLDER/bin. A link would not do for a program that finds its
# parts by the name under which it is called.
offer() {
    local name
    for name in "${@:2}"; do
        printf '#!/bin/sh\nexec %s "$@"\n' "${1@Q}" >"$stage/script"
        cmp -s "$stage/script" "$folder/bin/$name" || install "$stage/script" "$folder/bin/$name"
    done
}

folder=$(realpath -m -- "${1:?usage: toolchain.sh FOLDER [ARCHITECTURE]}")
native=$(uname -m)-linux-gnu
apt_architecture=$(dpkg --print-architecture)
mkdir -p "$folder/bin"
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

if ! gcc=$(new_enough gcc $gcc_version -dumpfullversion); then
    fetch "gcc-$native" fetch_gcc "$native" libgcc-$gcc_version-dev
    gcc=$folder/gcc-$native/bin/$native-gcc-$gcc_version
fi
offer "$gcc" cc gcc
offer "${gcc%gcc*}gcov${gcc##*gcc}" gcov

if ! cmake=$(new_enough cmake $cmake_version --version); then
    fetch cmake fetch_cmake
    cmake=$folder/cmake/bin/cmake
fi
for name in cmake cpack ctest; do offer "${cmake%/*}/$name" $name; done

# Only a test uses Node.js, as a reader of files. No Debian has 26, so its own is taken otherwise.
rm -f "$folder/bin/node"
if node=$(new_enough node 26 --version); then offer "$node" node; fi

if [ "${2:-}" = arm64 ]; then
    cross=aarch64-linux-gnu
    fetch gcc-$cross fetch_gcc $cross libgcc-$gcc_version-dev-arm64-cross
    offer "$folder/gcc-$cross/bin/$cross-gcc-$gcc_version" $cross-gcc
fi
