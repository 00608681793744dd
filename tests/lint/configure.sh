#!/bin/bash
# configure.sh ROOT: what `cmake -B build` does without a preset; a library that is missing or of a wrong version is refused at configure time,
# by name, with the package to install.
set -euo pipefail
root=$1
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# fake MODULE VERSION: pkg-config finds this instead
fake() {
    mkdir -p "$tmp/pc"
    printf 'Name: %s\nDescription: made up\nVersion: %s\nLibs:\nCflags:\n' "$1" "$2" >"$tmp/pc/$1.pc"
}

# refused WORD... [-- OPTION...]: configuring fails with a message that has all the words
refused() {
    local out words=()
    while [ $# -gt 0 ] && [ "$1" != -- ]; do words+=("$1"); shift; done
    rm -rf "$tmp/build"
    if out=$(PKG_CONFIG_PATH=$tmp/pc cmake -S "$root" -B "$tmp/build" -G Ninja "${@:2}" 2>&1); then
        echo "configured in spite of: ${words[*]}"
        exit 1
    fi
    out=$(tr -s ' \n' ' ' <<<"$out") # cmake breaks lines
    for word in "${words[@]}"; do
        [[ $out == *"$word"* ]] || { echo "\"$word\" is not in: $out"; exit 1; }
    done
    rm -rf "$tmp/pc"
}

printf '#!/bin/sh\nexec gcc -U__GNUC__ -D__GNUC__=15 "$@"\n' | install /dev/stdin "$tmp/gcc-15"
refused 'needs GCC 16' 'is 15.' quickstart.sh -- -DCMAKE_C_COMPILER="$tmp/gcc-15"
fake fuse3 3.10.5
refused 'fuse3 from 3.14' 'found 3.10.5' libfuse3-dev
# Neither the system's libraft nor an unpacked one is taken if it is untested.
fake raft 0.23.0
mkdir -p "$tmp/libraft-0.22/include"
touch "$tmp/libraft-0.22/libraft.a"
cp "$tmp/pc/raft.pc" "$tmp/libraft-0.22"
BUILD_DIR=$tmp refused incomplete "$tmp/libraft-0.22"
touch "$tmp/libraft-0.22/include/raft.h"
fake raft 0.23.0
BUILD_DIR=$tmp refused 'libraft 0.22.0 or 0.22.1' 'found 0.23.0' libraft-dev
# A source tree without an unpacked one, and no mirror.
mkdir "$tmp/source"
ln -s "$root"/{CMakeLists.txt,fs} "$tmp/source"
fake raft 0.15.0
root=$tmp/source BUILD_DIR='' QFS_MIRROR=file:$tmp/none refused 'found 0.15.0' 'Without a network' "$tmp/build/libraft-0.22"
fake sqlite3 3.34.1
refused 'sqlite3 3.40 or newer' 'found 3.34.1' libsqlite3-dev
mkdir "$tmp/old"
echo 'int nghttp2_version;' | cc -shared -x c -o "$tmp/old/libnghttp2.so" -
fake libnghttp2 1.55.0
sed -i "s|^Libs:|Libs: -L$tmp/old -lnghttp2|" "$tmp/pc/libnghttp2.pc"
refused nghttp2_option_set_stream_reset_rate_limit 'libnghttp2 1.55.0 lacks' libnghttp2-dev
mkdir "$tmp/pc"
if out=$(PKG_CONFIG_LIBDIR=$tmp/pc cmake -S "$root" -B "$tmp/build2" -G Ninja 2>&1); then
    echo 'configured without any library'
    exit 1
fi
out=$(tr -s ' \n' ' ' <<<"$out")
[[ $out == *'apt-get install libfuse3-dev'* ]] || { echo "no package is named: $out"; exit 1; }

# A machine with what the program needs, and without what only its tests need.
mkdir "$tmp/without"
IFS=: read -ra folders <<<"$(pkg-config --variable pc_path pkg-config)"
for folder in "${folders[@]}"; do
    find "$folder" -maxdepth 1 -name '*.pc' ! -name 'cmocka*' -exec ln -sft "$tmp/without" {} + 2>/dev/null || true
done
export PKG_CONFIG_LIBDIR=$tmp/without
cmake -S "$root" -B "$tmp/plain" -G Ninja >"$tmp/log" 2>&1 || { cat "$tmp/log"; exit 1; }
for line in CMAKE_BUILD_TYPE:STRING=Release QFS_TESTS:BOOL=OFF; do
    grep -qxF "$line" "$tmp/plain/CMakeCache.txt" || { echo "not $line without a preset"; exit 1; }
done
cmake --build "$tmp/plain" --target test >"$tmp/log" 2>&1 || { cat "$tmp/log"; echo 'there is no target "test" without tests'; exit 1; }
refused libcmocka-dev -DQFS_TESTS=OFF -- -DQFS_TESTS=ON
