# shellcheck shell=bash
# Unpacks the system of container.sh in $QFS_ROOT/root, and names its $CGROUP. One member runs
# outside it. Loaded behind lib/cluster.

container_setup() {
    local cgroups archive
    [ -z "$(ip route)" ] || fail "the container's services need a network of their own: use lib/alone.sh"
    cgroups=$(findmnt -n -t cgroup2 -o TARGET | head -n 1)
    [ -w "$cgroups" ] || skip "systemd needs a cgroup2 that can be written"
    grep -qx VERSION_CODENAME=bookworm /etc/os-release || skip "the container runs only programs of Debian 12"
    archive=$("$BATS_TEST_DIRNAME/container.sh" archive)
    cluster_file 1
    cd "$QFS_ROOT" || return 1
    CGROUP=$cgroups/${QFS_ROOT##*/}
    mkdir root
    mount -t tmpfs -o mode=755 tmpfs root # TMPDIR may be nosuid
    tar -C root --numeric-owner -xf "$archive"
}

container_teardown() {
    [ -n "${CGROUP:-}" ] || return 0
    [ ! -d "$CGROUP" ] || wait_until 60 find "$CGROUP" -depth -type d -delete
    umount "$QFS_ROOT/root"
    cluster_file_end
}
