#!/usr/bin/env bats
# What the mount says to SELinux, and of it and AppArmor. Files in a private /sys stand in for both.
load ../lib/harness
setup_file() { root_file; }
teardown_file() { nothing_left; }

setup() {
    [ -n "${QFS_ALONE:-}" ] || skip "lib/alone.sh does not run this test"
    DIR=$QFS_ROOT/data$BATS_TEST_NUMBER LABEL=system_u:object_r:etc_t:s0:c1,c2
    mkdir -p "$MNT"
    mount -t tmpfs none /sys
    mkdir -p /sys/fs/selinux /sys/module/apparmor/parameters
}

teardown() {
    [ -n "${QFS_ALONE:-}" ] || return 0
    umount /sys
    log_check
}

refused_mount() { # refused_mount ERRNO OPTION...
    within 60 strace -f --seccomp-bpf -o "$QFS_ROOT/calls" -s 500 -e mount -e inject=mount:error="$1" \
        env ASAN_OPTIONS="$ASAN_OPTIONS:detect_leaks=0" "$QUORUMFS" mount "$DIR" "$MNT" -f "${@:2}"
}

gets_label() {
    fails_with "policy allows context = $LABEL" refused_mount EINVAL "$@"
    grep -F ",context=\\\"$LABEL\\\"\"" "$QFS_ROOT/calls"
}

@test "the kernel gets the label of a mount option, a flag or a setting" {
    gets_label -o "noatime,context=\"$LABEL\",noexec"
    grep 'MS_NOEXEC|MS_NOATIME' "$QFS_ROOT/calls"
    gets_label --context "$LABEL"
    mkdir -p "$DIR"
    echo "context = $LABEL" >>"$DIR/quorumfs.conf"
    gets_label
}

@test "what is no label is refused" {
    local value
    for value in etc_t '"a:b:c' 'a:b:c",suid,"' 'a:b:c d' '"'; do
        fails_with 'a label like' refused_mount EINVAL --context "$value"
    done
}

@test "the daemon warns of a missing label only if SELinux enforces" {
    printf 0 >/sys/fs/selinux/enforce
    daemon_start
    daemon_stop
    log_check
    printf 1 >/sys/fs/selinux/enforce
    daemon_start
    expect_log 'warning: .*SELinux is enforcing'
    daemon_stop
}

@test "a refused mount names AppArmor if that is on" {
    run refused_mount EACCES
    [[ $output == *'Permission denied'* && $output != *AppArmor* ]]
    echo Y >/sys/module/apparmor/parameters/enabled
    fails_with AppArmor refused_mount EACCES
}

@test "so does a refusal by fusermount3, and a user is told that only root sets a label" {
    local home=$QFS_ROOT/home
    local mount=(within 60 setpriv --reuid 65534 --regid 65534 --clear-groups
        "$home/quorumfs" mount "$home/data" "$home/mnt" -f)
    let_users_mount
    install -d -o 65534 "$home" "$home/mnt"
    cp "$QUORUMFS" "$home/quorumfs"
    echo Y >/sys/module/apparmor/parameters/enabled
    mount --bind /bin/false "$(command -v fusermount3)"
    fails_with AppArmor "${mount[@]}"
    umount "$(command -v fusermount3)"
    fails_with 'only by root' "${mount[@]}" --context "$LABEL"
}
