# shellcheck shell=bash
# Members whose data directories lie on small disks of their own. Loaded behind lib/cluster.bash:
#
#     root_file && small_disk 1 && cluster_init && members_start
#     teardown_file() { disks_cluster_end; }

disk_of() { echo "$QFS_ROOT/disk$1"; }

# small_disk N [SIZE]: before the member's directory is made.
small_disk() {
    local disk
    disk=$(disk_of "$1")
    mkdir "$disk" && mount -t tmpfs -o "size=${2:-400m}" none "$disk" && mkdir -m 700 "$disk/data" &&
        ln -s "$disk/data" "$QFS_ROOT/d$1"
}

# fill_disk N BYTES: leaves so much free.
fill_disk() {
    local disk more
    disk=$(disk_of "$1")
    more=$(($(stat -f -c '%a * %S' "$disk") - $2))
    ((more <= 0)) || fallocate -l "$more" "$(mktemp "$disk/filler.XXXXXX")"
}

make_room() { rm -f "$(disk_of "$1")"/filler.*; }

# refuses_writes N: a write on that machine gets ENOSPC.
refuses_writes() { [[ $(within 60 touch "$QFS_ROOT/m$1" 2>&1) == *"No space left"* ]]; }

allow_full_disks() {
    allow_log 'ballast|emergency reserve|no space left|is nearly full|is filling up|takes no changes until there is disk space'
}

# The disks are taken away lazily, since the members still run on them.
disks_cluster_end() {
    local disk
    for disk in "$QFS_ROOT"/disk*; do umount -l "$disk" || return 1; done
    cluster_file_end
}

database_of() { echo "$QFS_ROOT/d$1/$(sed -n 's/^name //p' "$QFS_ROOT/d$1/CURRENT")"; }

# flip_text N TEXT [NTH]: changes the text in that machine's database, wherever it stands, or there.
flip_text() {
    local at places
    places=$(grep -abo -- "$2" "$(database_of "$1")" | cut -d: -f1 | sed -n "${3:-}p")
    [ -n "$places" ] || { fail "\"$2\" is not in the database"; return 1; }
    for at in $places; do
        printf '#' | dd of="$(database_of "$1")" bs=1 seek="$at" conv=notrunc status=none
    done
}
