#!/bin/sh
# systemd reads its units anew. What is mounted goes on with the program that it was started with, and data directories stay.
set -e
[ ! -d /run/systemd/system ] || systemctl --system daemon-reload || true

# A stopped unit leaves a placeholder on /mnt/NAME, on which all calls fail. One below a running daemon stays.
{ [ "$1" = remove ] || [ "$1" = purge ]; } && [ -r /proc/self/mounts ] || exit 0
top_types() {
    awk '$2 ~ "^/mnt/[^/]+$" { top[$2] = $3 } END { for (point in top) print top[point], point }' /proc/self/mounts
}

# The directory beneath is immutable. A bind mount of /mnt shows it also while a daemon runs there.
# It may have no such flag, or a file system without flags.
release_directory() {
    if unshare --mount true; then
        # shellcheck disable=SC2016
        unshare --mount sh -c 'mount --bind /mnt /mnt && chattr -i "$0"' "$1"
    else
        chattr -i "$1"
    fi 2>/dev/null || true
}

top_types | while read -r type point; do
    [ "$type" != fuse.quorumfs-down ] || umount -l "$point" ||
        echo "quorumfs: cannot unmount the placeholder on $point" >&2
    [ "${type%-down}" != fuse.quorumfs ] || release_directory "$point"
done
# After a boot without its unit, nothing is mounted on the directory of a member.
for data in /var/lib/quorumfs/*; do
    [ ! -d "$data" ] || release_directory "/mnt/${data##*/}"
done
