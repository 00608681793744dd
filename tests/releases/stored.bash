# shellcheck shell=bash disable=SC2034
# What store.sh shares with the tests that open its archives. Loaded behind the harness.
# QFS_STORED names another folder of archives than stored/.

# unpack NAME [FOLDER]: puts that archive, or one folder of it, into the working directory.
unpack() {
    tar --extract --xz --file "${QFS_STORED:-$QFS_LIB/../releases/stored}/$1.tar.xz" \
        --numeric-owner --xattrs --warning=no-timestamp ${2:+--strip-components 1 "$2"}
}

# The members of a stored cluster have these addresses, so its tests need a network of their own.
stored_address() { echo "127.0.0.1:$((7400 + $1))"; } # stored_address N

# unpack_cluster NAME [FOLDER]: in the place of cluster_init.
unpack_cluster() {
    local id
    unpack "$@"
    for id in $(members); do export "M$id=$QFS_ROOT/m$id"; done
}

# The state of a follower has absolute paths, and the inode numbers of its files. So it is
# on the image `disk`, which this mounts at a fixed place and enters. The tree is at m1 there.
DISK=/var/lib/quorumfs-stored
enter_disk() {
    [ -n "${QFS_ALONE:-}" ] || skip "it needs the /var/lib of lib/alone.sh"
    mount --mkdir -o loop "$QFS_ROOT/disk" "$DISK"
    on 1 daemon_start
    mount --mkdir --bind "$QFS_ROOT/m1" "$DISK/m1"
    cd "$DISK" || return 1
}
leave_disk() { cd / && { ! mounted "$DISK" || wait_until 30 umount --recursive "$DISK"; }; }

has_passwords() { [[ $1 != @(0.1.0|0.2.0-dev?) ]]; } # has_passwords VERSION

# tree_listing MOUNT REVISION: the tree of data-VERSION, its history and a setting.
tree_listing() {
    (
        cd "$1" || exit 1
        find old @ -printf '%p %y %m %U %G %l %T@\n' | LC_ALL=C sort
        find old @ -type f -exec cksum {} + | LC_ALL=C sort
        getfattr --only-values -n user.note old/app/large
        fact old/app/conf version
        cat .quorum/history/old/app/conf/* ".quorum/at/$2/old/gone" .quorum/config/quota
    )
}

# swaps_listing MOUNT: the tree of power-VERSION, and its history.
swaps_listing() {
    (cd "$1" && cat .quorum/history/counter/* key && fact counter mod_revision && grep '' ./*.moved)
}

# copy_listing FOLDER: what a follower has delivered, except for the folder `many`.
copy_listing() {
    (cd "$1" && find . -name many -prune -o -printf '%p %y %m %l\n' -type f -exec cksum {} + | LC_ALL=C sort)
}

# in_database COLUMN DIR: from the table meta of a member, without its log. DIR stays as it is.
in_database() {
    rm -rf copy && mkdir copy && cp "$2"/state-*.db* copy/
    sqlite3 copy/state-*.db "SELECT $1 FROM meta"
}
