#!/bin/bash
# The first process of a guest. It runs the tests in /job/tests, and ends the machine.
# run.sh has written them, and /job/settings. The output goes to the second serial line.
# shellcheck disable=SC2154 # the settings are source_tree, build, yama, user, limit

prepare_machine() {
    mount -t proc none /proc
    mount -t sysfs none /sys
    mount -t cgroup2 none /sys/fs/cgroup
    echo +cpu >/sys/fs/cgroup/cgroup.subtree_control
    mkdir /dev/shm /dev/pts
    mount -t tmpfs none /dev/shm
    mount -t devpts none /dev/pts
    ln -s /proc/self/fd /dev/fd
    ln -s fd/0 /dev/stdin
    ln -s fd/1 /dev/stdout
    ln -s fd/2 /dev/stderr
    chmod 666 /dev/fuse
    ip link set lo up
    echo guest >/proc/sys/kernel/hostname
    echo "$yama" >/proc/sys/kernel/yama/ptrace_scope
    stty -F /dev/ttyS1 raw -echo
    # The tests find both trees under the names that they have outside.
    mkdir -p "$source_tree"
    mount --bind /job/source "$source_tree"
    mkdir -p "$build"
    mount --bind /job/build "$build"
    chown -R "$user" "$build"
}

# The test writes to a pipe, as it does below ctest. What it leaves running may keep that pipe open,
# so the copying ends at a mark.
run_test() { # run_test SCRIPT
    local name begun=$SECONDS end="the end of test $1"
    name=$(<"$1.name")
    echo "guest: begin $name"
    {
        timeout -k 10 "$limit" setpriv --reuid "$user" --regid "$user" --clear-groups bash "$1"
        echo $? >/run/status
        echo "$end"
    } 2>&1 | sed -u "\,$end\$,{s,,,;/./p;Q}"
    case $(</run/status) in
    0) echo "guest: passed $name in $((SECONDS - begun)) s" ;;
    124 | 137) echo "guest: FAILED $name, which had not ended after $limit s" ;;
    *) echo "guest: FAILED $name with status $(</run/status)" ;;
    esac
    [ "$(</run/status)" = 0 ]
}

run_tests() {
    local script verdict=passed
    echo "guest: Linux $(uname -r), $(nproc) processors, Yama $yama, user $user"
    for script in /job/tests/*.sh; do run_test "$script" || verdict=FAILED; done
    echo "guest: end, $verdict"
}

export PATH=/usr/sbin:/usr/bin HOME=/tmp LC_ALL=C.UTF-8 TZ=UTC
# shellcheck source=/dev/null
. /job/settings
PATH=$build/fs:$PATH
umask 022
set -e
prepare_machine
set +e
cd /tmp && run_tests </dev/null >/dev/ttyS1 2>&1
stty -F /dev/ttyS1 raw # waits until all is sent
echo b >/proc/sysrq-trigger
