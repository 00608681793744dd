# shellcheck shell=bash
# Whether this machine and this user can run the tests that mount.

# The file is read at once. `read` would seek after each line, and the kernel then writes the text
# anew, in which earlier lines can have changed their length.
has_capability() { # has_capability NUMBER
    [[ $(</proc/self/status) =~ CapEff:[[:space:]]*([0-9a-f]+) ]] &&
        (((0x${BASH_REMATCH[1]} >> $1) & 1))
}

# A security module can refuse this in spite of the capability.
can_unshare_mounts() { [ -n "${QFS_ALONE:-}" ] || unshare --mount true 2>/dev/null; }

# Prints the reason and its remedy, or nothing if the tests can mount.
why_no_mounts() {
    local advice="in a container add --device /dev/fuse --cap-add SYS_ADMIN --cap-add SYS_PTRACE"
    advice+=" --cap-add NET_ADMIN --cap-add LINUX_IMMUTABLE"
    if [ "$EUID" != 0 ]; then
        echo "the tests that mount also change users and make networks: run them as root"
    elif [ ! -c /dev/fuse ]; then
        echo "there is no /dev/fuse: load the module (modprobe fuse), or $advice"
    elif ! has_capability 21; then
        echo "no right to mount: the capability SYS_ADMIN is missing; $advice"
    elif ! has_capability 12; then
        echo "no right to make networks: the capability NET_ADMIN is missing; $advice"
    elif ! has_capability 9; then
        echo "no right to protect mount points: the capability LINUX_IMMUTABLE is missing; $advice"
    elif ! has_capability 19; then
        echo "no right to inspect processes: the capability SYS_PTRACE is missing; $advice"
    elif ! can_unshare_mounts; then
        echo "\"unshare --mount\" fails: in a container add --security-opt apparmor=unconfined"
    fi
}
