#!/usr/bin/env bats
# A write that was accepted near the quota has its room until it is committed, as on ext4.
# shellcheck disable=SC2016,SC2030,SC2031
load ../lib/harness
load ../lib/linger

setup_file() {
    mount_file
    head -c 1M /dev/zero >"$MNT/filler" # no quota is smaller
}
teardown_file() { unmount_file; }

setup() {
    enter_test
    cd /
    echo old >"$T/f"
    head -c 60000 /dev/zero >"$S/large"
    echo $(($(used) + 100000)) >"$MNT/.quorum/config/quota"
    actor_start A
}

teardown() {
    echo 2G >"$MNT/.quorum/config/quota"
    leave_test
}

used() { setting_of "$MNT/.quorum/status" bytes; }
room() { echo $(($(setting_of "$MNT/.quorum/status" quota) - $(used))); }
has_size() { same "the size of $1" "$(stat -c %s "$T/$1")" "$2"; }

# A file that fills the quota to the byte fits only if nothing is reserved any more.
all_room_is_free() {
    local size=$(($(room) - 64 - 4))
    head -c $size /dev/zero | dd of="$T/last" status=none && has_size last $size
}

@test "of two writers, the second fails at its write, and the first keeps what it wrote" {
    local flags
    actor_start B
    for flags in "new wct" "f wt" "f wa" "f w" "exclusive wcx"; do
        A open 3 "$T/${flags% *}" "${flags#* }"
        A fill 3 x 60000
        B open 3 "$T/second" wcx
        B fails ENOSPC fill 3 y 60000
        B close 3 || true
        A close 3
        (($(stat -c %s "$T/${flags% *}") >= 60000))
        rm -f "$T"/*
        echo old >"$T/f"
    done
    all_room_is_free
}

@test "each echo of several shells fails or is stored" {
    local shell name
    local script='for i in $(seq 20); do echo "$2" >"$1-$i" && echo "$1-$i"; done; true'
    local shells=()
    for shell in 1 2 3 4; do
        setsid -w bash -c "exec 4>'$T/slow$shell'; echo \"\$2\" >&4 && echo '$T/slow$shell'; $script" \
            _ "$T/$shell" "$(printf %02999d 0)" >"$S/stored$shell" 2>/dev/null 3>&- &
        shells+=($!)
    done
    wait "${shells[@]}"
    cat "$S"/stored? >"$S/all"
    (($(wc -l <"$S/all") > 20 && $(wc -l <"$S/all") < 34))
    while read -r name; do has_size "${name##*/}" 3000; done <"$S/all"
}

@test "no other change on the mount takes the room" {
    local long
    printf -v long '%0100d' 0
    mkdir "$MNT/.quorum/txn/t"
    echo "$long" >"$MNT/.quorum/txn/t/tree/${T##*/}/by-txn"
    A open 3 "$T/new" wc
    A fill 3 x $(($(room) - 64 - 3 - 10))
    for call in "mkdir $T/d 755" "symlink f $T/l" "open $T/g 101" "open $T/g 301" \
        "mknod $T/g file" "truncate $T/f 100" "setxattr $T/f user.a $long" "rename $T/f $T/$long"; do
        # shellcheck disable=SC2086
        same "$call" "$(setsid -w syscall $call)" ENOSPC
    done
    fails_with 'quota' "$QUORUMFS" put "$T/f" "$long"
    fails_with 'No space' bash -c "echo >'$MNT/.quorum/txn/t/commit'"
    rmdir "$MNT/.quorum/txn/t"
    A close 3
    same room "$(room)" 10
}

@test "changes that need no more room go on meanwhile" {
    mkdir "$S/src"
    cp "$S/large" "$S/src/a"
    "$QUORUMFS" publish "$S/src" "$T/app"
    A open 3 "$T/new" wc
    A fill 3 x $(($(room) - 64 - 3))
    tr '\0' x <"$S/large" | "$QUORUMFS" put "$T/app/a"
    mv "$S/src/a" "$S/src/b"
    "$QUORUMFS" publish "$S/src" "$T/app"
    dd if="$S/large" of="$T/app/b" status=none
    mv "$T/f" "$T/g"
    chmod 600 "$T/g"
    A close 3
    same room "$(room)" 0
}

@test "the room is free again after a killed writer, a truncation, a removal and an fsync" {
    actor_start B
    B open 3 "$T/f" wt
    B fill 3 x 90000
    actor_signal B KILL
    A open 3 "$T/cut" wc
    A fill 3 x 90000
    A ftruncate 3 10
    A open 4 "$T/removed" wc
    A fill 4 x 90000
    A unlink "$T/removed"
    A close 4
    A open 5 "$T/synced" wc
    A fill 5 x 40000
    A fsync 5
    A fill 5 x 40000
    A close 5
    A close 3
    all_room_is_free
}

@test "the room outlasts a restart, and df counts it" {
    A open 3 "$T/new" wc
    A fill 3 x 60000
    restart HUP
    same "free blocks" "$(stat -f -c %a "$MNT")" $((($(room) - 60000 - 64 - 3) / 4096))
    fails_with 'No space' dd if="$S/large" of="$T/second" status=none
    A close 3
    has_size new 60000
    all_room_is_free
}
