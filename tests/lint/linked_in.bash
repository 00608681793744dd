# shellcheck shell=bash
# For portable.sh and static.sh, whose arguments it reads.
export LC_ALL=C
root=$1 main=$2 build=$3 recipe=$1/fs/package/portable.cmake
if ! grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
    echo "1..0 # skip the portable program is made of Debian 12's libraries"
    exit 77
fi
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

mapfile -t ours < <(find "$build"/{fs,replica,store} -name '*.a')
mapfile -t theirs < <(grep -oP '[a-z0-9_-]+(?=:lib[a-z0-9-]+-dev)' "$root/fs/package/libraries.cmake" | sed 's/.*/-l:lib&.a/')
theirs+=(${4:+"-L$4"} ${5:+"-L$5"} -l:libraft.a -l:libllhttp.a)

link_in() { # link_in ARGUMENT of cc...: makes $tmp/program
    cc -D_GNU_SOURCE -I "$root" -o "$tmp/program" "$main" "$root/fs/mount/host/portable.c" \
        "-Wl,--strip-debug,$(grep -oP 'LINKER:\K--wrap[^)]*' "$recipe")" \
        -Wl,--start-group "${ours[@]}" "${theirs[@]}" "$@" -Wl,--end-group
}
