#!/usr/bin/env bats
# Path units of real systemd, on the writer's own machine: path_units_judge.py.
# Run `tests/services/container.sh archive` once before, which needs the network.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
load container

setup() {
    container_setup
    DISK=$QFS_ROOT/root/var/lib/quorumfs IMAGE=$QFS_ROOT/image
    mkdir "$DISK"
}

teardown() {
    if [ -e "${IMAGE:-}" ]; then
        ! mounted "$DISK" || unmount "$DISK"
        ! mounted "$IMAGE" || unmount "$IMAGE"
    fi
    container_teardown
}

# slow_disk MILLISECONDS: the members in the container get an ext4 whose flushes take so long.
slow_disk() {
    touch "$IMAGE"
    ln -s "$1" "$IMAGE.state"
    slowdisk "$IMAGE.state" "$IMAGE" 3>&-
    mkfs.ext4 -q -b 4096 -E nodiscard,assume_storage_prezeroed=1 "$IMAGE"
    mount -o loop "$IMAGE" "$DISK"
}

judge() { # judge MILLISECONDS that a commit has to take at least
    within 300 python3 -B "$BATS_TEST_DIRNAME/path_units_judge.py" "$QFS_ROOT/root" "$CGROUP" "$1" 3>&-
}

@test "each path unit hears of a new file, and none stays deaf" { judge 0; }

@test "so it is on a slow disk" {
    slow_disk 5 # a commit then takes about 12 ms
    judge 5
}
