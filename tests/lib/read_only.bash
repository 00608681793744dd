# shellcheck shell=bash
# What a mount with the option `ro` has to refuse. Loaded behind the harness.

# refuses_changes MOUNT DIRECTORY [COMMAND that runs the calls...]: the directory, which is named
# from the root, has a file f and an empty directory d.
refuses_changes() {
    local d=$1/$2 q=$1/.quorum as=("${@:3}") before call
    before=$("${as[@]}" cat "$q/hash")
    for call in "open $d/f 1" "open $d/f 2" "open $d/f 1000" "open $d/f 2001" "open $d/new 101" \
        "open $d/new 301" "truncate $d/f 0" "chmod $d/f 600" "utimes $d/f 1" \
        "unlink $d/f" "rmdir $d/d" "mkdir $d/new 755" "mknod $d/new file" "symlink f $d/new" \
        "link $d/f $d/new" "rename $d/f $d/new" "exchange $d/f $d/d" "setxattr $d/f user.a b" \
        "removexattr $d/f user.a" "open $q/config/quota 1" "open $q/compact 1" \
        "open $q/request 2" "mkdir $q/txn/new 755" "mkdir $q/leases/new 755" \
        "mkdir $q/bookmarks/new 755"; do
        # shellcheck disable=SC2086
        same "$call" "$("${as[@]}" syscall $call)" EROFS || return 1
    done
    if linux_is_at_least 6.1; then # before, FUSE has no O_TMPFILE
        same O_TMPFILE "$("${as[@]}" syscall open "$d" 20200001)" EROFS || return 1
    fi
    for call in "put $d/f new" "put --ttl 1m $d/new v" "rm $d/f" "put --mount $1 $2/f new" \
        "config set quota 3G --mount $1"; do
        # shellcheck disable=SC2086
        fails_with 'Read-only file system' "${as[@]}" "$QUORUMFS" $call || return 1
    done
    same "the state" "$("${as[@]}" cat "$q/hash")" "$before"
}

# looks_read_only MOUNT FILE: to those who ask before they write.
looks_read_only() {
    same access "$(syscall access "$2" 2)" EROFS &&
        same flag "$(grep " $1 " /proc/mounts | cut -d ' ' -f 4 | cut -d , -f 1)" ro &&
        python3 -c 'import os, sys; assert os.statvfs(sys.argv[1]).f_flag & os.ST_RDONLY' "$1"
}
