#!/bin/bash
# install.sh BUILD: what `cmake --install` puts where, with DESTDIR and a prefix with a space.
set -euo pipefail
build=$1
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
umask 022

# check PREFIX DESTDIR
check() {
    local at=$2$1 helper page
    DESTDIR=$2 cmake --install "$build" --prefix "$1" >"$tmp/log" || { cat "$tmp/log"; exit 1; }
    for f in bin/quorumfs share/man/man5/quorumfs.5 share/man/man7/quorumfs.7 share/man/man8/quorumfs.8 share/doc/quorumfs/README.md share/doc/quorumfs/LICENSE \
        share/doc/quorumfs/examples/quickstart.sh sbin/mount.fuse.quorumfs lib/systemd/system/quorumfs@.service \
        share/man/man7/quorumfs-{etcd,concepts,rare,releases}.7 lib/systemd/system/quorumfs-{join@.timer,users@.target} \
        share/zsh/site-functions/_quorumfs share/fish/vendor_completions.d/quorumfs.fish \
        share/bash-completion/completions/quorumfs share/man/man8/mount.fuse.quorumfs.8; do
        [ -e "$at/$f" ] || { echo "$f was not installed below $1"; exit 1; }
    done
    while IFS=: read -r page f; do
        [ -e "${page%/*}/$f" ] || { echo "the installed $page links to $f, which is missing"; exit 1; }
    done < <(grep -oP '\]\(\K[^):#]+(?=[)#])' "$at"/share/doc/quorumfs/{README.md,fs/manual/*.md})
    helper=$at/sbin/mount.fuse.quorumfs
    [ "$(readlink "$helper")" = ../bin/quorumfs ] || { echo "mount.fuse.quorumfs leads to $(readlink "$helper")"; exit 1; }
    [[ $("$helper" --version) == 'quorumfs '[0-9]* ]] || { echo "the installed program does not run"; exit 1; }
    # The unit runs the program where it was installed.
    local program=$1/bin/quorumfs unit=lib/systemd/system/quorumfs@.service
    [[ $program != *' '* ]] || program="\"$program\""
    grep -qF "ExecStart=$program mount " "$at/$unit" || { grep ExecStart= "$at/$unit"; echo "this is not $program"; exit 1; }
    grep -qF "ExecStart=$program follow " "$at/${unit/@/-follow@}" || { echo "the unit of follow does not start $program"; exit 1; }
    grep -qF "ExecStart=$program join " "$at/${unit/@/-join@}" || { echo "the unit that joins does not start $program"; exit 1; }
    grep -qF "ExecStart=$program status " "$at/${unit/@/-wait@}" || { echo "the unit that waits does not start $program"; exit 1; }
    grep -qF "ExecStart=$program protect " "$at/${unit/@/-protect@}" || { echo "the unit that protects does not start $program"; exit 1; }
    cmp "$at/$unit" "$at/share/doc/quorumfs/examples/systemd/quorumfs@.service"
}

# systemd finds what the unit starts.
verify() {
    local said
    cp "$1/lib/systemd/system/quorumfs@.service" "$tmp/quorumfs@q.service"
    said=$(systemd-analyze verify --man=no --recursive-errors=no "$tmp/quorumfs@q.service" 2>&1 | grep -F 'quorumfs@q.service') || return 0
    echo "systemd does not accept the unit: $said"
    exit 1
}

# uninstall DESTDIR: the manual's recipe leaves only directories.
uninstall() {
    local left
    sed "s|^|$1|" "$build/install_manifest.txt" | xargs -d '\n' rm
    left=$(find "$1" ! -type d)
    [ -z "$left" ] || { echo "install_manifest.txt lacks: $left"; exit 1; }
}

check /usr "$tmp/dest"
uninstall "$tmp/dest"
check "$tmp/a prefix" ''
verify "$tmp/a prefix"
