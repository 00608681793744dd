#!/bin/sh
# systemd reads its units anew. What is mounted goes on with the program that it was started with, and data directories stay.
set -e
[ ! -d /run/systemd/system ] || systemctl --system daemon-reload || true

# A stopped unit leaves a placeholder on /mnt/NAME, on which all calls fail. One below a running daemon stays.
{ [ "$1" = remove ] || [ "$1" = purge ]; } && [ -r /proc/self/mounts ] || exit 0
awk '$2 ~ "^/mnt/[^/]+$" { top[$2] = $3 }
    END { for (point in top) if (top[point] == "fuse.quorumfs-down") print point }' /proc/self/mounts |
    while read -r point; do
        umount -l "$point" || echo "quorumfs: cannot unmount the placeholder on $point" >&2
    done
