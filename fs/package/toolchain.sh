#!/bin/bash
# toolchain.sh FOLDER [ARCHITECTURE]: fills FOLDER/bin, for the front of PATH, with GCC 16 and CMake 4.4.
#
# It takes those in the PATH if they are new enough. Otherwise it unpacks Debian's from a later
# release, which needs Debian's own gcc, and installs nothing. Programs are still built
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

# write_script FILE COMMAND...: the script runs the command, with its own arguments behind.
write_script() {
    local command=("${@:2}")
    printf '#!/bin/sh\nexec %s "$@"\n' "${command[*]@Q}" >"$stage/script"
    cmp -s "$stage/script" "$1" || install "$stage/script" "$1"
}

# keep NAME: moves what was unpacked to FOLDER/NAME. Its programs need a newer glibc, so scripts in
# their places start them by that one's loader. The libraries go where the linker does not look.
keep() {
    local home=$folder/$1 loader programs program
    cd files/usr
    mv "lib/$native" runtime
    loader=$(echo runtime/ld-linux*)
    mapfile -t programs < <(find . -type f -executable ! -path './runtime/*' -printf '%P\n')
    for program in "${programs[@]}"; do
        "$loader" --verify "./$program" || continue
        mv "$program" "$program.elf"
        write_script "$program" "$home/$loader" --library-path "$home/runtime" \
            --argv0 "$home/$program" "$home/$program.elf"
    done
    rm -rf "$home.new"
    mv "$PWD" "$home.new"
    mv "$home.new" "$home" # it gets its name last, which tells that it is complete
    cd "$stage"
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
    cd "$(mktemp -dp "$stage")"
    "${@:2}"
    echo "Debian's $1 is unpacked in $folder" >&2
}

# A link would not do for a program that finds its parts by the name under which it is called.
offer() { write_script "$folder/bin/$1" "$2"; } # offer NAME PROGRAM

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
offer cc "$gcc"
offer gcc "$gcc"
offer gcov "${gcc%gcc*}gcov${gcc##*gcc}"

if ! cmake=$(new_enough cmake $cmake_version --version); then
    fetch cmake fetch_cmake
    cmake=$folder/cmake/bin/cmake
fi
for name in cmake cpack ctest; do offer $name "${cmake%/*}/$name"; done

# Only a test uses Node.js, as a reader of files. No Debian has 26, so its own is taken otherwise.
rm -f "$folder/bin/node"
if node=$(new_enough node 26 --version); then offer node "$node"; fi

if [ "${2:-}" = arm64 ]; then
    cross=aarch64-linux-gnu
    fetch gcc-$cross fetch_gcc $cross libgcc-$gcc_version-dev-arm64-cross
    offer $cross-gcc "$folder/gcc-$cross/bin/$cross-gcc-$gcc_version"
fi
