#!/bin/bash
# store.sh FOLDER [KIND-VERSION...]: lets earlier releases write the archives of stored/ again, by
# default all of them. It builds those releases from git, and needs root and QFS_TESTBIN.
# Each kind has a function store_KIND below. All keys, tokens and passwords are made for the tests.
# shellcheck disable=SC2034,SC2119,SC2153,SC2154
set -eEuo pipefail
here=$(cd "$(dirname "$0")" && pwd)

if [ "${1:-}" != --alone ]; then
    mkdir -p -- "${1:?usage: store.sh FOLDER [KIND-VERSION...]}"
    folder=$(realpath -- "$1") names=("${@:2}")
    if [ $# = 1 ]; then
        mapfile -t names < <(sed 's/^/data-/; s/ .*//' "$here/stored/versions")
        names+=(power-{0.2.0,0.4.1} raise-0.4.1 sockets-0.5.0 aside-0.8.0)
        names+=(token-0.5.0 modes-0.6.0 preserved-0.7.0 remembered-0.8.0)
    fi
    for name in "${names[@]}"; do
        "$here/../lib/alone.sh" unshare --uts "$0" --alone "$folder" "$name"
        echo "$name: $(stat -c %s "$folder/$name.tar.xz") bytes"
    done
    exit
fi

archive=$2/$3.tar.xz kind=${3%%-*} version=${3#*-}
commit=$(awk -v version="$version" '$1 == version { print $2 }' "$here/stored/versions")
QUORUMFS=$("$here/../lib/release.sh" "${commit:?stored/versions has no $version}")
export QFS_FAILPOINTS=0
hostname host1 # the history has it
umask 022
set +u +o pipefail # as in bats
for library in lib/{harness,cluster,api,commands} power/disks releases/{old,stored}; do
    # shellcheck source=/dev/null
    . "$here/../$library.bash"
done

# pack PATH...: the archive gets these, from the working directory.
pack() {
    mkdir sparse
    cp -a --sparse=always "$@" sparse
    tar --create --directory sparse --sparse --numeric-owner --xattrs --sort name --warning=no-file-ignored \
        --pax-option delete=atime,delete=ctime "$@" | xz >"$archive.new"
    mv "$archive.new" "$archive"
}

find_ports() { # in the place of that of cluster.bash
    CLUSTER_LIST=$(for id in $(members); do echo "$id=$(stored_address "$id")"; done | paste -sd,)
}

cluster_runs() { # cluster_runs SIZE
    CLUSTER_SIZE=$1
    cluster_init
    members_start
    wait_all_serve
}

put_away() { mkdir "$1" && mv d? "$1"; } # put_away FOLDER: the directories of all members

# ---- data.bats ----

fill() { # fill MOUNT
    mkdir -p "$1/old/app" "$1/old/empty" "$1/@"
    echo one >"$1/old/app/conf"
    echo two >"$1/old/app/conf"
    echo bare >"$1/@/bare"
    echo gone >"$1/old/gone"
    mkdir "$1/.quorum/bookmarks/before"
    cat "$1/.quorum/revision" >revision
    rm "$1/old/gone"
    env printf '%3999d\n' {1..175} >"$1/old/app/large" # it compresses, and no two pages are equal
    chown 1234:27 "$1/old/app/large"
    chmod 640 "$1/old/app/large"
    setfattr -n user.note -v kept "$1/old/app/large"
    ln -s conf "$1/old/app/link"
    echo x >"$1/old/app/.hidden"
    echo 3G >"$1/.quorum/config/quota"
}

add_users() {
    allow_log 'etcd: refused'
    ETCD=127.0.0.1:$(api_port)
    DIR=$QFS_ROOT/users/data
    QUORUMFS_ETCD=http://$ETCD daemon_start
    install -d -o 1234 -m 700 "$MNT/app"
    (umask 077 && printf '%s\n' "root:0:0:$(openssl passwd -6 top)" "a:b%20:1234:1234:$(openssl passwd -5 pw)" \
        "ann:1234:1234,27:$(openssl passwd -6 pw)" >"$MNT/.etcd-users")
    ctl --user ann:pw put /app/conf old
    ctl --user root:top put /secret v
    ctl --user root:top put /deleted once
    fact "$MNT/deleted" mod_revision >users/revision
    ctl --user root:top del /deleted
    token_of ann pw | grep . >users/token
    daemon_stop
} >/dev/null

# A cluster with its backup, a lone member that has never served etcd's API, and one with users.
store_data() {
    [ "$version" != 0.1.0 ] || export CLUSTER_KEY='' # it has no TLS
    cluster_runs 3
    fill "$M1"
    tree_listing "$M1" "$(<revision)" >listing
    within 60 cp "$M1/.quorum/snapshot.db" backup.db
    member_end 1
    member_kill 2
    member_kill 3
    put_away cluster
    mv revision listing backup.db cluster

    mkdir lone users
    DIR=$QFS_ROOT/lone/data daemon_start
    fill "$MNT"
    daemon_stop
    ! has_passwords "$version" || add_users
    pack cluster lone users
}

# ---- raise.bats ----

store_raise() {
    cluster_runs 3
    write_on 1 f old
    all_killed
    put_away three

    cluster_runs 1
    write_on 1 f old
    member_end 1
    put_away one

    cluster_runs 1
    write_on 1 f old
    quorumfs init d2 --join "$(quorumfs invite m1 --reader --leaf)"
    members_start 2
    wait_until 30 file_is 2 f old
    member_end 2
    member_end 1
    put_away reader
    pack three one reader
}

# ---- power/releases.bats ----

# swap: counts up by a compare-and-swap. Its condition holds only if each revision before it has
# got the same number as when it was acknowledged.
swap() {
    local txn=$M1/.quorum/txn/swap
    mkdir "$txn"
    env echo "mod_revision /counter = $(fact "$M1/counter" mod_revision)" >"$txn/require"
    env echo $((++count)) >"$txn/tree/counter"
    env echo >"$txn/commit"
    rmdir "$txn"
}

# From level 6 on, a chmod gives a key of etcd a new revision. So this one fails if the log of
# 0.2.0 is applied by today's rules.
swap_key() {
    local seen
    chmod $((count % 2 ? 600 : 644)) "$M1/key"
    seen=$(ctl get /key -w fields | sed -n 's/^"ModRevision" : //p')
    printf 'mod("/key") = "%s"\n\nput /key %s\n\n\n' "$seen" "$count" | ctl txn >answer
    grep -qx SUCCESS answer
}

write_some() { # write_some NAME
    write_on 1 "$1" "$1"
    within 60 flock "$M1/$1" mv "$M1/$1" "$M1/$1.moved"
    swap
    swap_key
}

# Member 3 falls behind, and the database of member 2 is flushed later. So they differ for certain.
# Then the moment after each of three more swaps is noted.
record_writes() {
    local id moment count=0
    for id in $(members); do truncate -s 320M "images/d$id" && mkfs.ext4 -q "images/d$id"; done
    recording_begins
    rmdir d?/lost+found
    chmod 700 d?
    cluster_init
    ETCD=127.0.0.1:$(api_port)
    QUORUMFS_ETCD=http://$ETCD on 1 daemon_launch
    members_start 2 3
    on 1 member_ready
    wait_all_serve
    hand_over 1
    write_on 1 counter 0
    wait_until 60 ctl put /key 0
    write_some first
    member_pause 3
    write_some second
    wait_until 60 file_is 2 counter "$count"
    sync -f d2
    for moment in 1 2 3; do
        write_some "last$moment"
        lengths[moment]=$(stat -c %s record)
        mkdir "$moment"
        fact "$M1/key" mod_revision >"$moment/revision"
        swaps_listing "$M1" >"$moment/listing"
    done
    all_killed
    recording_ends
}

# The directories of three members, as a power failure leaves them at each of three moments.
store_power() {
    local moment lengths=()
    CLUSTER_SIZE=3
    mkdir images shown
    record_writes
    for moment in 1 2 3; do
        rm -rf cut
        disks cut images record cut "$QFS_SEED.$moment" --at "${lengths[moment]}"
        plug_in cut
        cp -a d? "$moment"
        unplug
    done
    pack 1 2 3
}

# ---- cluster/networks.bats ----

store_sockets() {
    local id library
    cleanup "$QFS_ROOT" # the machines come with one of their own
    for library in netns machines hosts; do
        # shellcheck source=/dev/null
        . "$QFS_LIB/$library.bash"
    done
    families_of_upgrade
    cd "$QFS_ROOT"
    first_member
    on 2 init DIR --listen 10.77.0.2
    on 3 init DIR --listen host3
    on 4 init DIR --listen host4 --join "$(on 1 invite MNT --reader)"
    for id in 2 3 4; do on "$id" mount DIR MNT; done
    for id in 1 2 3 4; do listens_at "$id"; done >sockets
    for id in 4 3 2 1; do machine_stop "$id"; done
    rm d?/log
    pack d? sockets
    machines_file_end
} >/dev/null

# ---- etcd/aside.bats ----

store_aside() {
    ETCD=127.0.0.1:$(api_port)
    QUORUMFS_ETCD=http://$ETCD daemon_start
    mkdir "$MNT/old"
    echo value >"$MNT/old/f"
    ctl lock /old/f true
    [ -d "$MNT/old/f" ]
    daemon_stop
    pack data
}

# ---- followers.bats ----

# The tree has app/conf, and the follower's machine has a file etc/conf of its own.
begin_follower() {
    cluster_init
    mkfs.ext4 -q -O ^has_journal,^metadata_csum,^resize_inode -I 256 -N 4096 disk 8M >/dev/null
    enter_disk
    wait_until 30 mkdir m1/app
    echo 1 >m1/app/conf
    mkdir etc
    install -m 640 -g 33 /dev/null etc/conf
}

once() { quorumfs follow --once --state state m1/app "$@" >/dev/null; }

pack_follower() {
    leave_disk
    member_stop 1
    pack d1 disk
}

store_token() {
    begin_follower
    (umask 077 && quorumfs invite m1 --name web7 --only app >token)
    quorumfs follow app live --once --line token >/dev/null
    pack_follower
}

# The file `listing` has what this release delivers after two more changes.
store_modes() {
    begin_follower
    mkdir -m 700 m1/app/closed
    echo 1 | tee m1/app/{a,b} >/dev/null
    echo mine >etc/a
    once etc --plain --mode 640
    mkdir -m 777 m1/app/open
    mv m1/app/{b,closed/b}
    quorumfs follow --once --state other m1/app fresh --plain --mode 640 >/dev/null
    copy_listing fresh >listing
    mv m1/app/{closed/b,b} # the test does that again
    pack_follower
}

store_preserved() {
    begin_follower
    echo 1 | tee etc/equal m1/app/{equal,key} >/dev/null
    chmod 600 etc/equal m1/app/equal
    cp -a etc dropped
    once etc --plain --preserve
    once dropped --plain --preserve
    once dropped --plain
    pack_follower
}

# A local `key` with the mode 644 has vanished with the tree's.
store_remembered() {
    begin_follower
    echo placeholder | tee etc/key >m1/app/key
    once etc --plain --preserve
    rm m1/app/key
    once etc --plain --preserve
    absent etc/key
    pack_follower
}

finish() {
    local status=$?
    [ "$status" != 0 ] || export BATS_TEST_COMPLETED=1
    leave_disk
    leave_own_cluster || status=1
    exit "$status"
}

enter_own_cluster 1
trap finish EXIT
trap 'echo "$kind-$version: line $LINENO of ${BASH_SOURCE[0]##*/} has failed" >&2' ERR
"store_$kind"
