# shellcheck shell=bash
# The cache of kernels and root images. QFS_GUEST_CACHE names its folder. Several runs may share it.

shopt -s inherit_errexit # an entry whose making has failed must not be kept
PATH=/usr/sbin:/usr/bin:$PATH
source_tree=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cache=$(realpath -m "${QFS_GUEST_CACHE:-$source_tree/build/guest}")

die() {
    echo "$0: $*" >&2
    exit 2
}

# cached NAME RECIPE MAKE: prints the folder of an entry. If there is none for the text RECIPE, the
# command `MAKE FOLDER` fills it first. It runs in an empty directory that is removed afterwards.
cached() (
    folder=$cache/$1-$(sha256sum <<<"$2" | cut -c 1-12)
    mkdir -p "$cache"
    exec {lock}>"$folder.lock"
    flock "$lock"
    if [ ! -d "$folder" ]; then
        rm -rf "$folder.work"
        mkdir -p "$folder.work/entry"
        cd "$folder.work" || exit
        "$3" "$PWD/entry" >&2
        mv entry "$folder"
        rm -rf "$folder.work"
    fi
    echo "$folder"
)
