#!/bin/bash
# root.sh: makes the root disk of the guests, unless the cache has it, and prints the folder with
# its root.img. The disk has copies of the files of packages that are installed on this machine.
set -euo pipefail
# shellcheck source=tests/guest/cache.bash
. "$(dirname "$0")/cache.bash"
# shellcheck source=tests/guest/root.bash
. "$(dirname "$0")/root.bash"

# What the program and the tests use. What these packages depend on comes with them.
wanted=(bash dash coreutils diffutils findutils grep sed mawk gzip xz-utils tar hostname debianutils
    bsdutils libc-bin ncurses-base netbase util-linux mount procps iproute2 e2fsprogs attr fuse3 bats busybox
    inotify-tools git make patch rsync vim strace perl openssl curl sqlite3 cpio libarchive-tools
    systemd python3 python3-yaml python3-etcd3 python3-hpack python3-lmdb etcd-client etcd-server
    libraft0 libraft2 libuv1 libprotobuf-c1 libxxhash0 libinih1 libjson-c5 libhttp-parser2.9 libcmocka0
    libuv1t64 libllhttp9.2 liblz4-1 base-files libasan8 libubsan1 gcc libc6-dev nginx)

# Prints name and version of each installed package that is wanted or that one of them needs.
packages() {
    # shellcheck disable=SC2016 # dpkg expands these
    local line='${db:Status-Status} ${Architecture} ${Package} ${Version} ${Pre-Depends},${Depends}'
    dpkg-query -W -f "$line\n" | sed 's/([^)]*)//g; s/:any//g; s/[,|]/ /g' |
        awk -v wanted="${wanted[*]}" '
            function take(name,  word, n, i) {
                if (!(name in line) || taken[name]++) return
                n = split(line[name], word, " ")
                print name ":" word[2], word[4]
                for (i = 5; i <= n; i++) take(word[i])
            }
            $1 == "installed" && $2 ~ /^(amd64|all)$/ { line[$3] = $0 }
            END { n = split(wanted, names, " "); for (i = 1; i <= n; i++) take(names[i]) }' | sort
}

files() {
    packages | cut -d ' ' -f 1 | xargs dpkg -L | sed -E 's,^/(bin|sbin|lib|lib64)/,/usr/\1/,' |
        grep -E '^/(usr|etc)/' | grep -vE '^/usr/share/(doc|man|locale|info|vim/vim[0-9]+/doc)/'
    # Python would compile its modules again in each guest.
    find /usr/lib/python3* -name '*.pyc'
}

make_root() { # make_root FOLDER
    make_folders root
    files | sort -u | cut -c 2- |
        tar c -C / --no-recursion --ignore-failed-read --warning=no-failed-read -T - | tar x -C root
    write_settings root
    ldconfig -r root
    mkfs.ext4 -q -L root -b 4096 -N 100000 -E lazy_itable_init=0 -d root "$1/root.img" 4G >/dev/null
}

cached root "$(<"$0") $(declare -f) $(packages)" make_root
