# shellcheck shell=bash
# Fetches Debian's packages into the working directory, and installs nothing. They come from the
# mirror that apt uses on this machine, or from QFS_MIRROR. The caller defines `die`.

apt_architecture=amd64
apt_keyring=/usr/share/keyrings/debian-archive-keyring.gpg

# mirror_labelled LABEL: the first of apt's sources whose release file has that label.
mirror_labelled() {
    # shellcheck disable=SC2016 # apt expands it
    apt-get indextargets --format '$(REPO_URI)' "Label: $1" | sed -n 1p
}

# Vendors also call their releases "stable" or "bookworm", so only the label tells which source is
# Debian's. Container images come without release files; then these are fetched first.
debian_mirror() { # debian_mirror LABEL
    local mirror lists
    mirror=$(mirror_labelled "$1")
    if [ -z "$mirror" ]; then
        lists=$(mktemp -d)
        printf '%s "%s";\n' Dir::State::Lists "$lists" Dir::Cache "$lists" \
            APT::Sandbox::User "$(id -un)" APT::Get::List-Cleanup false >"$lists/settings"
        APT_CONFIG=$lists/settings apt-get -qq update >&2 || true # another source may be broken
        mirror=$(APT_CONFIG=$lists/settings mirror_labelled "$1")
        rm -rf "$lists"
    fi
    echo "$mirror"
}

main_mirror() {
    grep . <<<"${QFS_MIRROR:-$(debian_mirror Debian)}" ||
        die "apt's sources name no mirror of Debian: set QFS_MIRROR"
}

security_mirror() {
    grep . <<<"${QFS_SECURITY_MIRROR:-$(debian_mirror Debian-Security)}" ||
        die "apt's sources name no mirror of Debian's security updates: set QFS_SECURITY_MIRROR"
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
    local mirror
    mirror=$(main_mirror) || exit
    mkdir -p empty lists/partial archives/partial
    echo "${2:-deb} [signed-by=$apt_keyring] $mirror $1 main" >sources.list
    apt_here update --error-on=any ||
        die "$mirror does not give the release $1: set QFS_MIRROR to a mirror that has it"
}

add_security_updates() { # add_security_updates SUITE [deb|deb-src]: after open_suite
    local mirror
    mirror=$(security_mirror) || exit
    echo "${2:-deb} [signed-by=$apt_keyring] $mirror $1-security main" >>sources.list
    apt_here update --error-on=any || die "$mirror does not give the release $1-security"
}

add_backports() { # add_backports SUITE: after open_suite
    local mirror
    mirror=$(main_mirror) || exit
    echo "deb [signed-by=$apt_keyring] $mirror $1-backports main" >>sources.list
    apt_here update --error-on=any || die "$mirror does not give the release $1-backports"
}

unpack() { # unpack PACKAGE...: into files/
    local package
    apt_here download "$@"
    for package in ./*.deb; do
        dpkg-deb -x "$package" files
        rm "$package"
    done
}
