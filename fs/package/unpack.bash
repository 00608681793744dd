# shellcheck shell=bash
# What libraft.sh and libllhttp.sh do: each unpacks a static library of Debian 13, or of another suite,
# with its headers, its licence and a file for pkg-config. apt verifies Debian's signature. This
# needs no root, installs nothing, and leaves apt's sources alone.
# shellcheck source=fs/package/fetch.bash
. "$(dirname "${BASH_SOURCE[0]}")/fetch.bash"

die() {
    echo "$library.sh: the build needs the package $library-dev of Debian $suite, but $*." \
        "Without a network, run \"fs/package/$library.sh FOLDER\" on another machine, and copy" \
        "FOLDER to $folder." >&2
    exit 1
}

unpack_library() { # unpack_library LIBRARY MODULE FOLDER [ARCHITECTURE [SUITE]]
    library=$1 suite=${5:-trixie}
    folder=$(realpath -m "${3:?usage: $library.sh FOLDER [ARCHITECTURE [SUITE]]}")
    [ ! -e "$folder/$library.a" ] || return 0
    stage=$(mktemp -d)
    trap 'rm -rf "$stage"' EXIT
    cd "$stage" || exit
    apt_architecture=${4:-$(dpkg --print-architecture)}
    open_suite "$suite"
    apt_here download "$library-dev" || die "it cannot be downloaded"
    dpkg-deb -x "$library"-dev_*.deb files

    mkdir -p "$folder"
    cp -r files/usr/include "files/usr/share/doc/$library-dev/copyright" "$folder"
    # shellcheck disable=SC2016 # dpkg expands these
    dpkg-deb -W --showformat '${source:Package} ${source:Version}\n' "$library"-dev_*.deb >"$folder/source"
    # shellcheck disable=SC2016 # pkg-config expands these
    sed 's,^libdir=.*,libdir=${pcfiledir},; s,^prefix=.*,prefix=${pcfiledir},' \
        files/usr/lib/*/pkgconfig/"$2.pc" >"$folder/$2.pc"
    # The library gets its name last, since it tells that the folder is complete.
    cp files/usr/lib/*/"$library.a" "$folder/$library.new"
    mv "$folder/$library.new" "$folder/$library.a"
    echo "$library of Debian's $(<"$folder/source") is unpacked in $folder"
}
