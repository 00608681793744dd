#!/bin/bash
# Makes images without a registry, and prints the path of an archive that podman and containerd load.
#
#   image.sh base                  Debian 12, made of its packages
#   image.sh pause                 what Kubernetes runs in each pod, on that base
#   image.sh with PROGRAM FOLDER   the Containerfile's image, with a program that is built already
#                                  A third word names the source tree of its scripts, a fourth its tag.
#   image.sh of PACKAGE FOLDER     the Containerfile's image, with the program of that .deb
#   image.sh prepare               fills the guests' cache, so that the first three need no network
#   image.sh whole                 a test: builds the Containerfile, runs it, and prints its size
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/guest/chroot.bash
. "$here/../guest/chroot.bash"
examples=$source_tree/examples/container

engine() { buildah --root "$PWD/storage" --runroot "$PWD/run" --storage-driver vfs "$@"; }

make_base() {
    local archive container
    archive=$(bare_archive bookworm)
    container=$(engine from scratch)
    engine add "$container" "$archive" /
    engine config --env PATH=/usr/sbin:/usr/bin "$container"
    engine commit --rm "$container" "docker-archive:$1/image.tar:docker.io/library/debian:12"
}

base() { echo "$(cached base "$(declare -f make_base make_bare)" make_base)/image.tar"; }

make_pause() {
    local container
    container=$(engine from -q "docker-archive:$(base)")
    engine config --entrypoint '["sh", "-c", "trap exit TERM; sleep infinity & wait"]' "$container"
    engine commit -q --rm "$container" "docker-archive:$1/image.tar:localhost/pause:1"
}

pause() {
    echo "$(cached pause "$(declare -f make_pause make_base make_bare)" make_pause)/image.tar"
}

build() { # build FOLDER [OPTION...]
    engine bud --isolation chroot --format docker --build-arg "BASE=docker-archive:$(base)" \
        -f "$examples/Containerfile" -t "docker-archive:$1/image.tar:localhost/quorumfs:${tag:-latest}" \
        "${@:2}" "$source_tree"
}

make_libraries() { build "$1" --target libraries; }
libraries() { echo "$(cached libraries "$(<"$examples/Containerfile")" make_libraries)/image.tar"; }

with() {
    local container from version library
    from=$(libraries) version=${4:-$("$1" --version | awk '{ print $2; exit }')}
    examples=${3:-$source_tree}/examples/container
    mkdir "$2/build" && cd "$2/build"
    container=$(engine from -q "docker-archive:$from")
    engine copy -q "$container" "$1" /usr/bin/quorumfs
    for library in $(ldd "$1" | awk '/libraft|libhttp_parser/ { print $3 }'); do # of earlier releases
        engine copy -q "$container" "$(realpath "$library")" "/usr/lib/${library##*/}"
    done
    engine copy -q "$container" "$examples"/{entrypoint,supervise,member}.sh /
    [ ! -e "$examples/kubernetes" ] || engine copy -q "$container" "$examples/kubernetes" /kubernetes
    engine config --entrypoint '["/entrypoint.sh"]' "$container"
    engine commit -q --rm "$container" "docker-archive:$2/image.tar:registry.example/quorumfs:$version"
    cd "$2"
    rm -rf build
}

# The package's files take the place of the stage that compiles.
of() {
    local tag
    tag=$(dpkg-deb -f "$1" Version)
    mkdir "$2/build" && cd "$2/build"
    dpkg-deb -x "$1" files
    build "$2" --build-context "build=$PWD/files" --build-arg LIBRARIES= \
        --label "org.quorumfs.static-built-using=$(dpkg-deb -f "$1" Static-Built-Using)"
    cd "$2"
    rm -rf build
}

whole() {
    local container
    command -v buildah mmdebstrap >/dev/null || { echo "1..0 # skip this machine lacks buildah" && exit 77; }
    folder=$(mktemp -d /var/tmp/quorumfs-image.XXXXXX)
    trap 'rm -rf "$folder"' EXIT
    cd "$folder"
    build "$folder"
    container=$(engine from -q docker-archive:image.tar)
    engine run --isolation chroot "$container" /member.sh state | grep -x empty
    engine run --isolation chroot "$container" quorumfs init /tmp/data
    echo "the image has $(($(stat -c %s image.tar) / 1000000)) MB," \
        "and $(($(gzip <image.tar | wc -c) / 1000000)) MB when it is compressed"
}

case ${1:-} in
    base | pause) "$1" ;;
    prepare) pause && libraries ;;
    whole) whole ;;
    with | of)
        "$@" >&2
        echo "$3/image.tar"
        ;;
    *) die "usage: image.sh base | pause | prepare | whole | with PROGRAM FOLDER | of PACKAGE FOLDER" ;;
esac
