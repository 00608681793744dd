# shellcheck shell=bash
# Fetches Debian's packages into the working directory, and installs nothing. They come from the
# mirror that apt uses on this machine, or from QFS_MIRROR. The caller defines `die`.

apt_architecture=amd64
apt_keyring=/usr/share/keyrings/debian-archive-keyring.gpg
machine_suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)

mirror_of_machine() {
    # shellcheck disable=SC2016 # apt expands these
    apt-get indextargets --no-release-info --format '$(RELEASE) $(COMPONENT) $(REPO_URI)' |
        awk -v ours="^($machine_suite|(old)*stable)\$" '$1 ~ ours && $2 == "main" && !n++ { print $3 }'
}

# apt_here ARGUMENT...: an apt-get that keeps all its state below the working directory.
apt_here() {
    apt-get -qq -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts="$PWD/empty" \
        -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts="$PWD/empty" \
        -o Dir::State="$PWD" -o Dir::State::Lists="$PWD/lists" -o Dir::State::Status=/dev/null \
        -o Dir::Cache="$PWD" -o Dir::Cache::pkgcache=packages.bin -o APT::Default-Release= \
        -o APT::Architecture="$apt_architecture" -o APT::Architectures="$apt_architecture" \
        -o APT::Sandbox::User="$(id -un)" \
        -o Acquire::Languages=none -o Acquire::Retries=3 "$@"
}

open_suite() { # open_suite SUITE [deb|deb-src]
    local mirror=${QFS_MIRROR:-$(mirror_of_machine)}
    [ -n "$mirror" ] || die "apt's sources name no mirror of Debian: set QFS_MIRROR"
    mkdir -p empty lists/partial archives/partial
    echo "${2:-deb} [signed-by=$apt_keyring] $mirror $1 main" >sources.list
    apt_here update --error-on=any ||
        die "$mirror does not give the release $1: set QFS_MIRROR to a mirror that has it"
}

unpack() { # unpack PACKAGE...: into files/
    local package
    apt_here download "$@"
    for package in ./*.deb; do
        dpkg-deb -x "$package" files
        rm "$package"
    done
}
