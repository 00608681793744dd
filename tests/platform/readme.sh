#!/bin/bash
# readme.sh TESTS: what tests/distros.sh runs in a chroot. It follows the README's quick start and
# the guide's ways to install. It changes /etc/apt and /usr, so do not run it elsewhere.
set -euo pipefail
trap 'echo "readme.sh: line $LINENO has failed: $BASH_COMMAND" >&2' ERR
[ "$PWD" = /source ]
PATH=$PWD/build/toolchain/bin:$PATH
suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)

apt_settings() { find /etc/apt/{sources.list,preferences}* -type f -exec sha256sum {} + | sort; }

# A vendor's source has a release "stable" too, and comes before Debian's.
add_vendor() {
    local index release=/srv/vendor/dists/stable
    index=main/binary-$(dpkg --print-architecture)/Packages
    mkdir -p "$release/${index%/*}"
    printf 'Package: vendor\nVersion: 1\nArchitecture: all\n' >"$release/$index"
    printf 'Suite: stable\nLabel: Vendor\nDate: %s\nSHA256:\n %.64s %s %s\n' "$(date -Ru)" \
        "$(sha256sum <"$release/$index")" "$(wc -c <"$release/$index")" "$index" >"$release/Release"
    echo 'deb [trusted=yes] file:/srv/vendor stable main' >/etc/apt/sources.list.d/a-vendor.list
    [ ! -e /etc/apt/sources.list ] || mv /etc/apt/sources.list /etc/apt/sources.list.d/debian.list
}

quick_start() {
    examples/quickstart.sh build
    unshare --net examples/quickstart.sh
    echo hello >/var/lib/quorumfs-quickstart/mnt/greeting
    [ -e /var/lib/quorumfs-quickstart/mnt/.quorum/status ]
    examples/quickstart.sh stop
    rm -r /var/lib/quorumfs-quickstart
    cmake --install build/release >/dev/null
    unshare --net tests/platform/installed.sh
    [[ $suite == bookworm || $(ldd /usr/bin/quorumfs) == *libllhttp* ]]
    [[ $suite == bookworm || $(ldd /usr/bin/quorumfs) == *libraft.so.0* ]]
    xargs -d '\n' rm <build/release/install_manifest.txt
}

package() {
    apt-get -qq install --no-install-recommends dpkg-dev file
    rm -f build/release/quorumfs_*.deb
    cmake --build build/release --target package
    apt-get -qq install --reinstall --no-install-recommends ./build/release/quorumfs_*.deb
    unshare --net tests/platform/installed.sh
    apt-get -qq remove quorumfs
}

# The guide has users of other systems type this in a container.
portable() {
    cmake --preset portable >/dev/null
    cmake --build --preset portable
}

rm -rf build/lib{raft,llhttp}-* # of an earlier run
add_vendor
before=$(apt_settings)
quick_start
[ "$suite" != bookworm ] || portable
package
TESTS=$1 tests/run.sh
diff <(echo "$before") <(apt_settings)
apt-get -qq update --error-on=any
