#!/usr/bin/env bats
# Transcripts of the task pages that take the advice of a message. cluster/remedies.bats has the
# advice that the manual does not show.
# bats file_tags=slow
load ../lib/harness
load ../lib/netns
load ../lib/machines
load ../lib/manual

@test "a file in the protected mount point is moved away" {
    local mount='host1# systemctl stop quorumfs@q && umount /mnt/q && quorumfs mount /var/lib/quorumfs/q /mnt/q -o protect 2>said'
    types 'host1# mkdir /mnt/q && touch /mnt/q/old.conf' guide.md#create-a-cluster \
        "$mount" 'host1# grep "old.conf.*run chattr -i on the mount point, and move it away" said' \
        'host1# quorumfs stop /mnt/q && systemctl start quorumfs@q' guide.md#start-at-boot "$mount"
    holds "$QFS_ROOT/home/host1/said" ''
}
