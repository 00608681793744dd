#!/bin/bash
# unpacked.sh NAME...: prints a folder for each NAME, with the files of some packages of Debian.
# They are fetched once, into the cache of the guests, and nothing is installed. Tests have no
# network, so the hunt runs this before them.
set -euo pipefail
# shellcheck source=tests/guest/cache.bash
. "$(dirname "$0")/../guest/cache.bash"
# shellcheck source=fs/package/fetch.bash
. "$source_tree/fs/package/fetch.bash"

declare -A recipes=( # the suite, and the packages
    [fips]='trixie openssl-provider-fips openssl libssl3t64 libc6'
    [fsnotify]='trixie golang-github-fsnotify-fsnotify-dev golang-golang-x-sys-dev'
    [myhostname]='bookworm libnss-myhostname'
    [old-libraft]='bookworm libraft2'
    [recipes]='bookworm sudo cron openssh-server openssh-client libwrap0 libnsl2 postfix libicu72'
    [servers]='bookworm lighttpd webfs mini-httpd prometheus-node-exporter'
    [watchdog]='trixie python3-pytest python3-pytest-timeout python3-pluggy python3-iniconfig python3-packaging'
)
declare -A sources=([watchdog]=python-watchdog) # a source package of that suite, which goes to source/
apt_architecture=$(dpkg --print-architecture)

fill() { # fill FOLDER
    open_suite "${recipe[0]}"
    unpack "${recipe[@]:1}"
    mv files/* "$1"
    [ -n "$source" ] || return 0
    open_suite "${recipe[0]}" deb-src
    apt_here source --download-only "$source"
    dpkg-source --no-copy -x ./*.dsc "$1/source"
}

for name; do
    read -ra recipe <<<"${recipes[$name]}"
    source=${sources[$name]:-}
    cached "$name" "${recipe[*]}${source:+ $source}" fill
done
